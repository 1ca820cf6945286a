"""Reads the part of an application's configuration file that a test server applies.

This is ``buckets``, ``users``, ``groups`` and ``policies``, and of each notification target the settings that
all types have. Nothing else is expanded or checked, so its variables and files need not exist.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from difflib import get_close_matches
from pathlib import Path
from secrets import token_urlsafe
from typing import Any

from bleepstore.auth.policies.named_buckets import NamedBucket
from bleepstore.config.loader import load
from bleepstore.config.notification_targets import COMMON, TARGETS, read_targets
from bleepstore.config.parsing.expansion import REFERENCE, Expansion
from bleepstore.config.parsing.file import ConfigFile, read_file
from bleepstore.config.parsing.setting_values import convert, named_entries
from bleepstore.config.tree import DECLARATIONS
from bleepstore.notifications import Notification, NotificationTarget, TargetSpec
from bleepstore.settings import AuthSettings, ConfigError, Settings, TargetSettings

_APPLIED = [name for (name,) in DECLARATIONS]


@dataclass
class _NoOptions:
    """The address and the credentials of a target are not read."""


class _SilentTarget(NotificationTarget):
    async def deliver(self, notification: Notification) -> None:
        """Drop the message."""

    async def check(self) -> None:
        """Succeed without a connection."""


def read_declared(path: Path, environ: Mapping[str, str], own: Settings) -> Settings:
    """The declarations and targets in a file, for a server with the settings ``own``. Raises ConfigError."""
    file = read_file(path)
    # A misspelled section stays, so that the loader reports it.
    tree = {key: value for key, value in file.tree.items() if get_close_matches(key, _APPLIED, cutoff=0.8)}
    _replace_missing_keys(tree.get("users"), file, environ)
    roots = _root_names(file, environ)
    if isinstance(tree.get("buckets"), list):
        tree["buckets"] = list(_root_buckets(tree["buckets"], roots, file))

    root = {"auth.access_key": own.auth.access_key, "auth.secret_key": own.auth.secret_key.reveal()}
    settings = load(replace(file, tree=tree), environ=environ, overrides=root).settings
    targets = {}
    for name, target in _silent_targets(file, environ).items():
        if name in own.notifications.targets:
            where = file.where((*TARGETS, name))
            raise ConfigError(f"{where}: the server's settings also have the target {name}: remove it there")
        sources = tuple(_with_root(entry, roots, own.auth.access_key) for entry in target.sources)
        targets[name] = replace(target, sources=sources)
    return replace(settings, notifications=replace(settings.notifications, targets=targets))


def _unset_variable(value: Any, environ: Mapping[str, str]) -> str:
    """The name in a value ``${NAME}`` that would be expanded to nothing; otherwise ``""``."""
    match = re.fullmatch(REFERENCE, value) if isinstance(value, str) else None
    if match is None or environ.get(match[1]) or match[2]:
        return ""
    return match[1]


def _replace_missing_keys(entries: Any, file: ConfigFile, environ: Mapping[str, str]) -> None:
    """Make up the keys whose variable or file is missing, in ``users`` or in the ``keys`` of a user."""
    for entry in entries if isinstance(entries, list) else ():
        if not isinstance(entry, dict):
            continue
        if variable := _unset_variable(entry.get("access_key"), environ):
            entry["access_key"] = variable
        if _unset_variable(entry.get("secret_key"), environ):
            entry["secret_key"] = token_urlsafe()
        if "secret_key" not in entry and _is_missing_file(entry.get("secret_key_file"), file, environ):
            del entry["secret_key_file"]
            entry["secret_key"] = token_urlsafe()
        _replace_missing_keys(entry.get("keys"), file, environ)


def _is_missing_file(value: Any, file: ConfigFile, environ: Mapping[str, str]) -> bool:
    if not isinstance(value, str):
        return False
    if _unset_variable(value, environ):
        return True
    expansion = Expansion(file, environ)
    place = expansion.place.inside("users")
    path: Path = convert(expansion.expand(value, place), Path, place)
    try:
        path.open("rb").close()
    except OSError:  # also the secret of a server on this machine, which only its user may read
        return True
    return False


def _root_names(file: ConfigFile, environ: Mapping[str, str]) -> set[str]:
    """The names by which the file can refer to its root account."""
    section = file.tree.get("auth")
    auth = {"access_key": AuthSettings().access_key, **(section if isinstance(section, dict) else {})}
    values = [auth[key] for key in ("access_key", "user_id") if key in auth]
    expansion = Expansion(file, environ)
    place = expansion.place.inside("auth")
    return {str(expansion.expand(value, place)) for value in values if not _unset_variable(value, environ)}


def _with_root(entry: str, roots: set[str], own_root: str) -> str:
    """``OWNER/BUCKET`` with the root account of the test server in place of the file's."""
    bucket = NamedBucket.parse(entry)
    return f"{own_root}/{bucket.name}" if bucket.owner in roots else entry


def _root_buckets(entries: list[Any], roots: set[str], file: ConfigFile) -> Iterator[Any]:
    """The entries without owners. Raises ConfigError if an owner is not the root account."""
    for n, entry in enumerate(entries):

        def without_owner(text: Any, n: int = n) -> Any:
            if not isinstance(text, str) or "/" not in text:
                return text
            bucket = NamedBucket.parse(text)
            if bucket.owner not in roots:
                where = file.where(("buckets", f"[{n}]"))
                raise ConfigError(
                    f"{where}: buckets[{n}]: tests do not apply the accounts in `auth`, so {bucket.owner!r} "
                    "cannot own a bucket: declare it without an owner, or in the settings of the test server"
                )
            return bucket.name

        if not isinstance(entry, dict):
            yield without_owner(entry)
        elif isinstance(entry.get("name"), str):
            yield {**entry, "name": without_owner(entry["name"])}
        else:
            names = {name: without_owner(name) for name in entry}
            _copy_lines(file, ("buckets", f"[{n}]"), names)
            yield {names[name]: options for name, options in entry.items()}


def _copy_lines(file: ConfigFile, at: tuple[str, ...], names: Mapping[str, str]) -> None:
    """Let errors find the lines below the renamed keys of a section."""
    for old, new in names.items():
        if old != new:
            below = [path for path in file.lines if path[: len(at) + 1] == (*at, old)]
            file.lines.update({(*at, new, *path[len(at) + 1 :]): file.lines[path] for path in below})


def _silent_targets(file: ConfigFile, environ: Mapping[str, str]) -> Mapping[str, TargetSettings]:
    section = file.tree.get("notifications")
    if not isinstance(section, dict) or not section.get("targets"):
        return {}
    expansion = Expansion(file, environ)
    place = replace(expansion.place, at=TARGETS)
    targets = {}
    for name, options in named_entries(section["targets"], place, "the name of each target").items():
        if not isinstance(options, dict):
            raise place.inside(name).error("expected a section with keys, such as {type: webhook, url: URL}")
        common = {key: value for key, value in options.items() if key in COMMON}
        if _unset_variable(common.get("arn"), environ):
            del common["arn"]
        targets[name] = expansion.expand(common, place.inside(name))

    # The plugin of a type need not be installed.
    types = {str(options["type"]) for options in targets.values() if "type" in options}
    kinds = {
        name: TargetSpec(name=name, section=_NoOptions, build=lambda _: _SilentTarget()) for name in types
    }
    return read_targets(targets, place, kinds)
