"""Reads ``lifecycle``, ``notifications`` and ``policy`` of an entry of ``buckets``.

Each becomes the JSON of ``aws s3api``. The checks of the S3 operations need the engines, so they run later.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import quote

from bleepstore._time_units import DAY
from bleepstore.config.notification_targets import TARGETS
from bleepstore.config.parsing.file import KeyPath, read_value, read_yaml
from bleepstore.config.parsing.mistakes import AlreadyReported
from bleepstore.config.parsing.setting_values import Place, convert, nearest, read_section
from bleepstore.settings import BucketDocument, ConfigError, Duration
from bleepstore.xml.json_form import InvalidJson, from_json
from bleepstore.xml.shapes import LifecycleConfiguration, NotificationConfiguration

MINIMUM_SIZE = "TransitionDefaultMinimumObjectSize"
"""A key in the output of ``get-bucket-lifecycle-configuration``, which is a header of the request."""
EVENTS = {"created": "s3:ObjectCreated:*", "removed": "s3:ObjectRemoved:*"}


class ConfiguredDocument(BucketDocument):
    """A document that knows where it was written."""

    path: Path | None
    """Its file, if it has its own. Clients of a served folder must not be able to replace that."""
    places: dict[KeyPath, str]
    """The beginning of a message about the document, at ``()``, and about each rule or statement."""


@dataclass(kw_only=True)
class _Expiry:
    expire: Duration
    prefix: str = ""


@dataclass(kw_only=True)
class _Notification:
    target: str
    events: tuple[str, ...]
    prefix: str = ""
    suffix: str = ""


def read_document(value: Any, place: Place) -> ConfiguredDocument:
    """Read a section, a list of short rules, a text in JSON, or the name of a file. Raises ConfigError."""
    setting = place.at[-1]
    path = None
    if isinstance(value, str):
        is_json = value.lstrip().startswith(("{", "["))
        path = None if is_json else convert(value, Path, place)
        value, place = _parsed(value, path, place)

    places: dict[KeyPath, Place] = {(): place}
    if setting == "policy":
        value = _policy(value, place)
    if isinstance(value, list):
        key, read_rule = _SHORT_FORMS[setting]
        value = {key: _rules(value, place, key, read_rule, places)}
    elif isinstance(value, dict):
        members = place.read_entries(value, partial(_member, setting, places))
        if len(members) < len(value):
            raise AlreadyReported
        value = members
    else:
        raise place.error("expected a list of rules, the JSON of `aws s3api`, or the name of its file")

    document = ConfiguredDocument(_as_json(value))
    document.path = path
    document.places = {at: inner.with_file() for at, inner in places.items()}
    return document


def _as_json(value: Any) -> str:
    # YAML reads the version of a policy, and the date of a rule, as dates.
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"), default=str)


def _member(setting: str, places: dict[KeyPath, Place], value: Any, place: Place) -> Any:
    """Read a key at the top of a document in the JSON of ``aws s3api``."""
    key = place.at[-1]
    whole = replace(place, at=place.at[:-1])

    def checked(part: Any, inside: Place) -> Any:
        if place.mistakes.lie_in(inside.at):
            raise AlreadyReported  # a variable in it is missing
        if inside is place:
            _check_shape(setting, {key: part}, whole)
        else:
            _check_shape(setting, {key: [part]}, whole, index=inside.at[-1])
        return part

    if not isinstance(value, list):
        return checked(value, place)
    _check_shape(setting, {key: []}, whole)
    return _rules(value, place, key, checked, places)


def _rules(
    items: list[Any], place: Place, key: str, read: Callable[[Any, Place], Any], places: dict[KeyPath, Place]
) -> list[Any]:
    """Read the rules or statements of the list ``key``, and add their ``places``."""
    rules: list[Any] = []

    def add(item: Any, inside: Place) -> None:
        rule = read(item, inside)
        if _has_failed_target(rule, inside):
            raise AlreadyReported
        places[key, f"[{len(rules)}]"] = inside
        rules.append(rule)

    place.read_items(items, add)
    if items and not rules:
        raise AlreadyReported  # an empty list could be another error
    return rules


def _has_failed_target(rule: Any, place: Place) -> bool:
    target = rule.get("QueueArn") if isinstance(rule, dict) else None
    if not isinstance(target, str):
        return False
    if target.startswith("arn:"):  # any target can have this ARN
        return place.mistakes.affect(TARGETS)
    return place.mistakes.may_hide((*TARGETS, target))


def _parsed(text: str, path: Path | None, place: Place) -> tuple[Any, Place]:
    try:
        value, lines = read_value(text, "the text") if path is None else read_yaml(path)
    except ConfigError as error:
        raise place.error(str(error)) from None
    if value is None and path is not None:
        raise place.error(f"{path}: is empty; remove the option if the bucket has no such rules")
    return value, place if path is None else place.with_lines(lines, path)


def _policy(value: Any, place: Place) -> dict[str, Any]:
    is_cli_output = isinstance(value, dict) and list(value) == ["Policy"] and isinstance(value["Policy"], str)
    if is_cli_output:
        value, _ = _parsed(value["Policy"], None, place)
    if not isinstance(value, dict):
        raise place.error("expected a policy document, or the name of its file")
    return value


def _check_shape(setting: str, part: dict[str, Any], place: Place, index: str = "") -> None:
    """Check a part of the document at ``place``. ``index``: of the only rule in the part."""
    document = json.loads(_as_json(part))
    try:
        if setting == "lifecycle":
            document.pop(MINIMUM_SIZE, None)
            from_json(LifecycleConfiguration, document)
        elif setting == "notifications":
            from_json(NotificationConfiguration, document)
    except InvalidJson as error:
        at = (*error.at[:1], index, *error.at[2:]) if index else error.at
        raise replace(place, at=(*place.at, *at)).error(str(error)) from None


def _expiry_rule(value: Any, place: Place) -> dict[str, Any]:
    rule: _Expiry = read_section(value, _Expiry, place)
    days, rest = divmod(rule.expire, DAY)
    if rest or not days:
        raise place.inside("expire").wrong("whole days, such as 7d", value["expire"])
    _warn_of_wildcards({"prefix": rule.prefix}, place)
    return {"Status": "Enabled", "Filter": {"Prefix": rule.prefix}, "Expiration": {"Days": days}}


def _notification_rule(value: Any, place: Place) -> dict[str, Any]:
    rule: _Notification = read_section(value, _Notification, place)
    expected = f"expected {', '.join(EVENTS)}, or the name of an S3 event such as s3:ObjectCreated:Put"
    if not rule.events:
        place.inside("events").report(expected, (*place.at, "events"))
        raise AlreadyReported
    for event in rule.events:
        if event not in EVENTS and not event.startswith("s3:"):
            raise place.inside("events").error(expected + nearest(event, EVENTS))

    # The feature replaces the name of the target with its ARN.
    queue: dict[str, Any] = {"QueueArn": rule.target, "Events": [EVENTS.get(e, e) for e in rule.events]}
    # S3 reads the values of a filter as URL-encoded.
    filters = {"prefix": rule.prefix, "suffix": rule.suffix}
    _warn_of_wildcards(filters, place)
    filter_rules = [{"Name": name, "Value": quote(text)} for name, text in filters.items() if text]
    if filter_rules:
        queue["Filter"] = {"Key": {"FilterRules": filter_rules}}
    return queue


def _warn_of_wildcards(filters: dict[str, str], place: Place) -> None:
    for name, text in filters.items():
        if "*" in text:
            place.inside(name).warn("the * is not a wildcard, and matches only keys that contain it")


_SHORT_FORMS: dict[str, tuple[str, Callable[[Any, Place], dict[str, Any]]]] = {
    "lifecycle": ("Rules", _expiry_rule),
    "notifications": ("QueueConfigurations", _notification_rule),
}
