"""Lists the names that BleepStore has taken. As a program, it prints those of the code on ``PYTHONPATH``."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import fields
from importlib.metadata import entry_points
from inspect import signature
from pathlib import Path
from types import SimpleNamespace
from typing import Any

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


def current_names() -> dict[str, Any]:
    """The version of the plugin API, and the names by kind. It uses only what all releases have."""
    from bleepstore import plugin, settings

    names = defaultdict[str, set[str]](set)
    for kind, section in HOOKS.values():
        if hasattr(settings, section):
            keys = fields(getattr(settings, section))
            names[kind] |= {key.name for key in keys if not key.metadata.get("internal")}
    context = SimpleNamespace(settings=settings.Settings())
    ours = {path.name for path in ROOT.glob("plugins/*/src/*")} | {"bleepstore"}
    for point in entry_points(group="bleepstore"):
        if point.module.partition(".")[0] not in ours:
            continue
        names["plugin"].add(point.name)
        loaded = point.load()
        for hook, (kind, _) in HOOKS.items():
            specs = getattr(loaded, f"bleepstore_{hook}", tuple)()
            names[kind] |= {spec.name for spec in specs if not getattr(spec, "parent", "")}
        operations = getattr(loaded, "bleepstore_operations", lambda: ())
        for row in operations(context) if "context" in signature(operations).parameters else operations():
            names["operation" if row.handler else "unimplemented operation"].add(row.name)
        calls = getattr(loaded, "bleepstore_admin_calls", tuple)()
        for call in calls:
            service, _, action = call.permission.action.partition(":") if call.permission else ("", "", "")
            names["admin call"] |= {call.name, action} if service == "bleepstore" else {call.name}
    return {"version": list(plugin.API_VERSION), "names": {kind: sorted(names[kind]) for kind in names}}


def names_of_code(code: Mapping[str, str]) -> Any:
    """:func:`current_names` of a release. ``code``: from ``release_code.environment_of``."""
    return json.loads(subprocess.check_output([sys.executable, __file__], env={**os.environ, **code}))


def record_names(release: str, code: Mapping[str, str]) -> None:
    """Write the file of a release."""
    text = json.dumps(names_of_code(code), indent=1, sort_keys=True)
    (FOLDER / f"{release}.json").write_text(text + "\n")


if __name__ == "__main__":
    print(json.dumps(current_names()))
