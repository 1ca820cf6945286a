"""Lifecycle rules: a sentence for each, a form for new ones, and what they would remove."""

from __future__ import annotations

from time import monotonic
from typing import NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client, ClientError
from bleepstore.http.dates import parse_iso_time
from bleepstore.terminal import counted, format_time
from starlette.datastructures import FormData

from bleepstore_console.sections.documents import (
    LIFECYCLE,
    VERSIONING,
    new_element,
    read_element,
    texts,
    write_element,
)
from bleepstore_console.sections.form_values import invalid, number, text
from bleepstore_console.sections.present_value import PresentValue, or_unknown
from bleepstore_console.sections.store_facts import StoreFacts, server_setting

CHECK_TIMEOUT = 2.0
"""Seconds after which the check of a bucket stops. It says then how far it came."""
SHOWN = 3
"""Keys that are named for each action."""
REMOVE_ALL_VERSIONS = (
    "Expiration[ExpiredObjectAllVersions='true']",
    "DelMarkerExpiration",
    "AllVersionsExpiration",
)
"""MinIO's actions that remove an object with all its versions."""


class ShownLifecycleRule(NamedTuple):
    """A rule of the list."""

    id: str
    is_enabled: bool
    filter: str
    actions: list[str]
    deletes_objects: bool
    version_days: int | None
    """The fewest days after which it can remove an older version. ``None``: it removes none."""

    @property
    def effect(self) -> str:
        selection = f"only objects {self.filter}" if self.filter else "whole bucket"
        return f"{', '.join(self.actions) or 'has actions that only the XML shows'}: {selection}"

    def removes_versions_before(self, days: float) -> bool:
        return self.is_enabled and self.version_days is not None and self.version_days < days


class Removal(NamedTuple):
    """What one rule would do."""

    rule: str
    action: str
    total: int
    size: int
    first: list[str]


class Check(NamedTuple):
    """What all rules would do within some days."""

    days: int
    removals: list[Removal]
    checked: int
    """Number of versions that were looked at."""
    is_whole: bool


async def read(client: Client, bucket: str) -> list[ShownLifecycleRule]:
    """All rules."""
    root = await read_element(client, bucket, LIFECYCLE)
    rules = [] if root is None else root.findall("Rule")
    return [
        ShownLifecycleRule(
            rule.findtext("ID") or "",
            rule.findtext("Status") == "Enabled",
            _filter(rule),
            _actions(rule),
            deletes_objects=bool(texts(rule, "Expiration/Days") or texts(rule, "Expiration/Date")),
            version_days=_version_days(rule),
        )
        for rule in rules
    ]


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    rules = await read(client, bucket)
    enabled = [rule for rule in rules if rule.is_enabled]
    notes = await _time_limit_notes(client, bucket, store)
    if not rules:
        return PresentValue("off", "No rules", notes)
    if not enabled:
        return PresentValue("off", f"{counted(len(rules), 'rule')}, turned off", notes)
    headline = counted(len(enabled), "enabled rule")
    if len(enabled) < len(rules):
        headline += f", {len(rules) - len(enabled):,} turned off"
    if any(rule.deletes_objects for rule in enabled):
        versioning = await or_unknown(read_element(client, bucket, VERSIONING))
        if store.serves_folder:
            notes.append("Expiry deletes the real files in the served folder.")
        elif versioning is not None and versioning.findtext("Status") != "Enabled":
            notes.append("Without versioning, expired objects are deleted permanently.")
    entries = [rule.effect[0].upper() + rule.effect[1:] for rule in enabled]
    return PresentValue("on", headline, notes, await day_length_warnings(client, store), entries)


async def day_length_warnings(client: Client, store: StoreFacts) -> list[str]:
    """A warning if the days of rules and time limits are not real days, as on a server that tests rules."""
    day = await server_setting(client, "lifecycle.day") if store.is_bleepstore else None
    if day in (None, "1d"):
        return []
    return [f"On this server, a day of expiry lasts {day} (lifecycle.day)."]


async def _time_limit_notes(client: Client, bucket: str, store: StoreFacts) -> list[str]:
    """The time limit for deleted objects acts like a rule, but S3 does not list it."""
    if not store.is_bleepstore or not store.keeps_versions or store.why_inactive("lifecycle"):
        return []
    limit = await or_unknown(client.admin("GET", "buckets", bucket, "keep-deleted"))
    if limit is None:
        return ["Whether a time limit removes older versions is unknown."]
    if limit["days"]:
        return [
            f"The time limit under Versioning removes older versions after {counted(limit['days'], 'day')}."
        ]
    if limit["versioning"] == "Suspended":
        # A limit that was turned off still applies to the existing versions, and the call does not report it.
        return ["If the bucket had a time limit for deleted objects, it still removes older versions."]
    return []


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Apply the button that was pressed: ``add``, or ``enable``, ``disable`` and ``delete`` with an id."""
    root = await read_element(client, bucket, LIFECYCLE)
    if root is None:
        root = Element("LifecycleConfiguration")
    button = text(form, "do")
    id = text(form, "id")
    if button == "add":
        root.append(_new_rule(form))
    else:
        rule = next((rule for rule in root.findall("Rule") if rule.findtext("ID") == id), None)
        if rule is None:
            raise invalid(f"The rule {id} does not exist any more.")
        if button == "delete":
            root.remove(rule)
        else:
            status = rule.find("Status")
            assert status is not None
            status.text = "Enabled" if button == "enable" else "Disabled"
    await write_element(client, bucket, LIFECYCLE, root)
    if button == "add":
        return "Added the rule, turned off." if text(form, "disabled") == "on" else "Added the rule."
    verb = {"delete": "Deleted", "enable": "Turned on"}.get(button, "Turned off")
    return f"{verb} the rule {id}."


async def check(client: Client, bucket: str, days: int, *, disabled: bool = False) -> Check | None:
    """What the rules and the setting for deleted objects would remove. ``None``: there are none."""
    found: dict[tuple[str, str], Removal] = {}
    checked = 0
    after = None
    begun = monotonic()
    while True:
        try:
            page = await client.admin(
                "GET", "buckets", bucket, "lifecycle", days=days, after=after, disabled=int(disabled)
            )
        except ClientError as error:
            if error.code == "NoSuchBucket":
                raise
            return None
        checked, after = checked + page["looked_at"], page["after"]
        for due in page["due"]:
            name = due["rule"], due["action"]
            before = found.get(name, Removal(*name, 0, 0, []))
            first = [*before.first, due["key"]][:SHOWN]
            found[name] = Removal(*name, before.total + 1, before.size + due["bytes"], first)
        if after is None or monotonic() - begun > CHECK_TIMEOUT:
            return Check(days, list(found.values()), checked, after is None)


def _new_rule(form: FormData) -> Element:
    days = number(form, "days", "Delete objects after")
    old_days = number(form, "old_days", "Remove older versions after")
    abort_days = number(form, "abort_days", "Remove unfinished uploads after")
    if days is old_days is abort_days is None:
        raise invalid("Enter a number of days for at least one of the three actions.")
    return new_element(
        "Rule",
        new_element("ID", text(form, "id")) if text(form, "id") else None,
        new_element("Filter", new_element("Prefix", text(form, "prefix"))),
        new_element("Status", "Disabled" if text(form, "disabled") == "on" else "Enabled"),
        _action("Expiration", "Days", days),
        _action("NoncurrentVersionExpiration", "NoncurrentDays", old_days),
        _action("AbortIncompleteMultipartUpload", "DaysAfterInitiation", abort_days),
    )


def _action(name: str, unit: str, days: int | None) -> Element | None:
    return None if days is None else new_element(name, new_element(unit, str(days)))


def _filter(rule: Element) -> str:
    """The condition of a rule, in words."""
    prefix = "".join(
        [*texts(rule, "Prefix"), *texts(rule, "Filter/Prefix"), *texts(rule, "Filter/And/Prefix")]
    )
    parts = (
        [f"below {prefix}" if prefix.endswith("/") else f"whose names begin with {prefix}"] if prefix else []
    )
    for path in ("Filter/Tag", "Filter/And/Tag"):
        parts += [
            f"with the tag {tag.findtext('Key')}={tag.findtext('Value')}" for tag in rule.iterfind(path)
        ]
    for name, words in (("ObjectSizeGreaterThan", "larger than"), ("ObjectSizeLessThan", "smaller than")):
        sizes = [*texts(rule, f"Filter/{name}"), *texts(rule, f"Filter/And/{name}")]
        parts += [f"{words} {int(size):,} bytes" for size in sizes]
    return " and ".join(parts)


def _actions(rule: Element) -> list[str]:
    """What a rule does, in words."""
    actions = []
    for path, words in (
        ("Expiration/Days", "deletes objects {} days after their arrival"),
        ("Expiration/Date", "deletes objects, even new ones, from {} on"),
        ("NoncurrentVersionExpiration/NoncurrentDays", "removes older versions after {} days"),
        ("NoncurrentVersionExpiration/NewerNoncurrentVersions", "keeps the newest {} older versions"),
        ("AbortIncompleteMultipartUpload/DaysAfterInitiation", "removes unfinished uploads after {} days"),
        ("Transition/StorageClass", "changes the storage class to {}"),
        ("NoncurrentVersionTransition/StorageClass", "changes the storage class of older versions to {}"),
    ):
        actions += [
            words.format(_date(text) if path.endswith("/Date") else text) for text in texts(rule, path)
        ]
    if "true" in texts(rule, "Expiration/ExpiredObjectDeleteMarker"):
        actions.append("removes delete markers without older versions")
    if _removes_all_versions(rule):
        actions.append("removes all versions of expired objects")
    return [action.replace(" 1 days", " 1 day") for action in actions]


def _version_days(rule: Element) -> int | None:
    if _removes_all_versions(rule):
        return 0
    expiration = rule.find("NoncurrentVersionExpiration")
    if expiration is None:
        return None
    return int(expiration.findtext("NoncurrentDays") or 0)


def _removes_all_versions(rule: Element) -> bool:
    return any(rule.find(path) is not None for path in REMOVE_ALL_VERSIONS)


def _date(text: str) -> str:
    at = parse_iso_time(text)
    return text if at is None else format_time(at)
