"""Lifecycle rules: a sentence for each, a form for new ones, and what they would remove."""

from __future__ import annotations

from time import monotonic
from typing import NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client, ClientError
from bleepstore.http.dates import parse_iso_time
from bleepstore.terminal import format_time
from starlette.datastructures import FormData

from bleepstore_console.sections.documents import LIFECYCLE, new_element, read_element, texts, write_element
from bleepstore_console.sections.form_values import invalid, number, text

CHECK_TIMEOUT = 2.0
"""Seconds after which the check of a bucket stops. It says then how far it came."""
SHOWN = 3
"""Keys that are named for each action."""


class ShownLifecycleRule(NamedTuple):
    """A rule of the list."""

    id: str
    is_enabled: bool
    filter: str
    actions: list[str]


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
            rule.findtext("ID") or "", rule.findtext("Status") == "Enabled", _filter(rule), _actions(rule)
        )
        for rule in rules
    ]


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
        ("Expiration/Days", "deletes objects {} days after their last change"),
        ("Expiration/Date", "deletes objects at {}"),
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
    return [action.replace(" 1 days", " 1 day") for action in actions]


def _date(text: str) -> str:
    at = parse_iso_time(text)
    return text if at is None else format_time(at)
