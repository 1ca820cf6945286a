"""Lists the names that BleepStore has taken. As a program, it prints those of the code on ``PYTHONPATH``."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from argparse import ArgumentParser
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import fields
from importlib.metadata import entry_points
from importlib.util import find_spec
from inspect import signature
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock

ROOT = (
    Path(__file__).resolve().parents[3]
)  # not from `tests.support`, because this file also runs as a script

FOLDER = Path(__file__).parent / "names"
HOOKS = {
    "storage_backends": ("storage backend", "StorageSettings"),
    "metadata_engines": ("metadata engine", "MetadataSettings"),
    "key_providers": ("key provider", "EncryptionSettings"),
    "sections": ("configuration section", "Settings"),
    "commands": ("command", ""),
    "notification_targets": ("kind of notification target", ""),
}
"""The kind of each hook's names, and the class of settings whose keys are also taken."""
CLOSED_KINDS = {
    "URL scheme",
    "dialect",
    "event sink",
    "fixture",
    "import source",
    "listing",
    "option of all commands on a store",
    "setting of all targets",
    "signed API",
}
"""The server has no rule that leaves a new name of these kinds to an earlier plugin, so none may be added."""


def current_names() -> dict[str, Any]:
    """The version of the plugin API, and the names by kind. It uses only what all releases have."""
    from bleepstore import plugin, settings

    names = defaultdict[str, set[str]](set)
    for kind, section in HOOKS.values():
        if hasattr(settings, section):
            keys = fields(getattr(settings, section))
            names[kind] |= {key.name for key in keys if not key.metadata.get("internal")}
    for kind, name in _names_of_kernel():
        names[kind].add(name)
    ours = {path.name for path in ROOT.glob("plugins/*/src/*")} | {"bleepstore"}
    for point in entry_points(group="bleepstore"):
        if point.module.partition(".")[0] not in ours:
            continue
        names["plugin"].add(point.name)
        loaded = point.load()
        for hook, (kind, _) in HOOKS.items():
            specs = getattr(loaded, f"bleepstore_{hook}", tuple)()
            names[kind] |= {spec.name for spec in specs if not getattr(spec, "parent", "")}
        for kind, name in _further_names(loaded):
            names[kind].add(name)
        for row in results(loaded, "operations"):
            names["operation" if row.handler else "unimplemented operation"].add(row.name)
        calls = getattr(loaded, "bleepstore_admin_calls", tuple)()
        for call in calls:
            service, _, action = call.permission.action.partition(":") if call.permission else ("", "", "")
            names["admin call"] |= {call.name, action} if service == "bleepstore" else {call.name}
    return {"version": list(plugin.API_VERSION), "names": {kind: sorted(names[kind]) for kind in names}}


def results(plugin: object, hook: str) -> list[Any]:
    """The objects that a plugin returns from a hook with the default settings, without a server."""
    from bleepstore.settings import Settings

    function = getattr(plugin, f"bleepstore_{hook}", None)
    if function is None:
        return []
    services = MagicMock(settings=Settings())
    services.shared.__contains__.return_value = True
    if find_spec("bleepstore.admin.endpoints"):
        from bleepstore.admin.endpoints import Endpoints

        services.shared.__getitem__.return_value = Endpoints(services)
    # Releases 0.2 and 0.3 keep the state of a server in the plugin.
    for state in ("_batches", "_counters", "_processes"):
        if hasattr(plugin, state):
            setattr(plugin, state, MagicMock())
    arguments = {"context": SimpleNamespace(settings=services.settings), "services": services}
    return [*function(*(arguments[name] for name in signature(function).parameters))]


def _further_names(plugin: object) -> Iterator[tuple[str, str]]:
    for command in results(plugin, "commands"):
        if getattr(command, "parent", ""):
            yield f"action of {command.parent}", command.name
        for action in getattr(command, "actions", ()):
            yield f"action of {command.name}", action.name
    for backend in results(plugin, "storage_backends"):
        if getattr(backend, "url", None):
            yield "URL scheme", backend.url.scheme
    for hook, kind, attribute in (
        ("dialects", "dialect", "name"),
        ("event_sinks", "event sink", "name"),
        ("import_sources", "import source", "name"),
        ("listings", "listing", "name"),
        ("routes", "route", "path"),
        ("signed_apis", "signed API", "prefix"),
    ):
        for spec in results(plugin, hook):
            yield kind, getattr(spec, attribute)


def _names_of_kernel() -> Iterator[tuple[str, str]]:
    """The names that no hook returns, and that stand next to those of a plugin."""
    from bleepstore import settings

    if hasattr(settings, "TargetSettings"):
        for key in fields(settings.TargetSettings):
            if not key.metadata.get("internal"):
                yield "setting of all targets", key.name
    with suppress(ImportError):  # the first releases lack this list
        from bleepstore.auth.policies.action_names import NAMES

        # Some actions belong to no call. ChangeAnyJob is older than the hook for admin calls.
        for action in set(NAMES["bleepstore"].values()) - {"ChangeAnyJob"}:
            yield "admin call", action
    if find_spec("bleepstore.pytest_plugin"):
        from bleepstore import pytest_plugin

        for name, value in vars(pytest_plugin).items():
            is_fixture = type(value) is type(pytest_plugin.s3_server)
            if is_fixture and "bleepstore" not in name:
                yield "fixture", name
    with suppress(ImportError):  # the first releases lack this function
        from bleepstore.cli.options import add_store_options

        parser = ArgumentParser(add_help=False)
        add_store_options(parser)
        for name in vars(parser.parse_args([])):
            yield "option of all commands on a store", name


def names_of_code(code: Mapping[str, str]) -> Any:
    """:func:`current_names` of a release. ``code``: from ``release_code.environment_of``."""
    return json.loads(subprocess.check_output([sys.executable, __file__], env={**os.environ, **code}))


def record_names(release: str, code: Mapping[str, str]) -> None:
    """Write the file of a release."""
    text = json.dumps(names_of_code(code), indent=1, sort_keys=True)
    (FOLDER / f"{release}.json").write_text(text + "\n")


if __name__ == "__main__":
    print(json.dumps(current_names()))
