"""Reads ``notifications.targets``: the settings of each target depend on its type.

Plugins add types with the hook ``bleepstore_notification_targets``. MinIO's variables for webhooks are read
too.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import fields
from typing import Any

from bleepstore.config.parsing.file import KeyPath
from bleepstore.config.parsing.mistakes import AlreadyReported
from bleepstore.config.parsing.setting_values import (
    Place,
    check_keys,
    convert,
    named_entries,
    nearest,
    read_section,
)
from bleepstore.notifications import TargetSpec
from bleepstore.optional.parts import PARTS
from bleepstore.settings import ConfigError, TargetSettings, settable

TARGETS: KeyPath = ("notifications", "targets")
COMMON = tuple(item.name for item in settable(TargetSettings))
"""Settings that all types have."""
_NAME = re.compile(r"[A-Za-z0-9_-]{1,64}", re.ASCII)  # a part of ARNs, and of variables
_ENABLE = re.compile(r"MINIO_NOTIFY_WEBHOOK_ENABLE(?:_(\w+))?", re.ASCII)
_MINIO = {
    "ENDPOINT": "url",
    "AUTH_TOKEN": "token",
    "CLIENT_CERT": "client_certificate",
    "CLIENT_KEY": "client_key",
}
"""Parts of the names of MinIO's variables, and the settings of a webhook."""


def read_targets(
    value: Any, place: Place, kinds: Mapping[str, TargetSpec], *, complete: bool = True
) -> Mapping[str, TargetSettings]:
    """All targets by name. ``kinds``: by type. Raises ConfigError.

    Targets of a feature that is not installed are left out. Without ``complete``, so are all of unknown
    types: their plugin may not have been loaded.
    """

    def read(options: Any, inside: Place) -> TargetSettings | None:
        name = inside.at[-1]
        if not _NAME.fullmatch(name):
            raise inside.error("a target name can contain up to 64 letters, digits, hyphens and underscores")
        if not isinstance(options, dict):
            raise inside.error("expected a section with keys, such as {type: webhook, url: URL}")
        return _target(name, options, inside, kinds, complete=complete)

    targets = place.read_entries(named_entries(value, place, "the name of each target"), read)
    found = {target.name: target for target in targets.values() if target is not None}
    _check_arns(found.values(), place)
    return found


def _target(
    name: str, options: dict[str, Any], place: Place, kinds: Mapping[str, TargetSpec], *, complete: bool
) -> TargetSettings | None:
    known = sorted({*kinds, *PARTS["notifications"].targets})
    types = f"valid types are {', '.join(known)}"
    if "type" not in options:
        raise place.inside("type").error(f"must be set; {types}")
    if place.mistakes.has_failed((*place.at, "type")):
        raise AlreadyReported
    kind = convert(options["type"], str, place.inside("type"))
    spec = kinds.get(kind)
    if spec is None:
        if not complete or kind in known:
            return None
        hint = nearest(kind, known) or f"; {types}"
        raise place.inside("type").error(f"no plugin provides {kind!r}{hint}")
    own_names = [item.name for item in fields(spec.section)]
    if clashes := [name for name in own_names if name in COMMON]:
        raise place.inside("type").error(
            f"the plugin for {kind!r} defines the setting {clashes[0]}, which all targets have already: "
            "rename it in the plugin"
        )
    check_keys(options, [*COMMON, *own_names], place)
    common = {key: value for key, value in options.items() if key in COMMON}
    own = {key: value for key, value in options.items() if key in own_names}
    section = None
    with place.mistakes.recording():  # the common settings can have errors too
        section = read_section(own, spec.section, place)
    target: TargetSettings = read_section(
        common, TargetSettings, place, name=name, options=section, spec=spec
    )
    if target.arn and not re.fullmatch(r"arn:[^\s:]*:[^\s:]*:[^\s:]*:[^\s:]*:\S+", target.arn):
        place.inside("arn").report(f"{target.arn!r} is not an ARN, such as arn:aws:sqs:us-east-1:1:jobs")
    if section is None:
        raise AlreadyReported
    return target


def _check_arns(targets: Iterable[TargetSettings], place: Place) -> None:
    """Check that no ARN names two targets. Raises ConfigError."""
    owners: dict[str, str] = {}
    for target in targets:
        for arn in target.arns:
            other = owners.setdefault(arn, target.name)
            if other != target.name:
                place.inside(target.name).inside("arn").report(f"{arn} already refers to the target {other}")


def minio_switches(environ: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Each variable of MinIO that enables a webhook, and the name of the webhook, which can be empty."""
    for variable, value in sorted(environ.items()):
        if (match := _ENABLE.fullmatch(variable)) and value.lower() in ("on", "true", "1", "yes"):
            yield variable, match[1] or ""


def minio_targets(
    environ: Mapping[str, str], kinds: Mapping[str, TargetSpec], warnings: list[str]
) -> Mapping[str, TargetSettings]:
    """The webhooks in MinIO's variables by name. Adds to ``warnings``. Raises ConfigError.

    ``MINIO_NOTIFY_WEBHOOK_ENABLE_NAME=on`` enables a webhook with this name. The default name is ``_``.
    """
    found: dict[str, TargetSettings] = {}
    for variable, given in minio_switches(environ) if "webhook" in kinds else ():
        suffix = f"_{given}" if given else ""
        variables = {
            setting: f"MINIO_NOTIFY_WEBHOOK_{part}{suffix}"
            for part, setting in _MINIO.items()
            if environ.get(f"MINIO_NOTIFY_WEBHOOK_{part}{suffix}")
        }
        if "url" not in variables:
            raise ConfigError(f"{variable}: set MINIO_NOTIFY_WEBHOOK_ENDPOINT{suffix} too")

        def source(at: KeyPath, variables: Mapping[str, str] = variables, other: str = variable) -> str:
            return variables.get(at[-1], other)

        options = {setting: environ[name] for setting, name in variables.items()}
        name = given or "_"
        place = Place((*TARGETS, name), source, warnings=warnings)
        options |= {"type": "webhook", "format": "minio"}
        target = _target(name, options, place, kinds, complete=True)
        assert target is not None
        found[name] = target
    return found
