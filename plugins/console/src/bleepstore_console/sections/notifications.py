"""Notifications: which events go to which target, and the last answer of the target."""

from __future__ import annotations

from datetime import datetime
from typing import Any, NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client, ClientError
from starlette.datastructures import FormData

from bleepstore_console.sections.documents import (
    NOTIFICATIONS,
    new_element,
    read_element,
    texts,
    write_element,
)
from bleepstore_console.sections.form_values import invalid, text

KINDS = {
    "QueueConfiguration": "Queue",
    "TopicConfiguration": "Topic",
    "CloudFunctionConfiguration": "CloudFunction",
}
"""Elements of rules, with the child that has the ARN."""
EVENTS = {
    "s3:ObjectCreated:*": "created",
    "s3:ObjectRemoved:*": "deleted",
    "s3:LifecycleExpiration:*": "removed by a lifecycle rule",
}
"""Events that the form offers."""


class Target(NamedTuple):
    """A target of the configuration, and its last delivery."""

    name: str
    arn: str
    answer: str
    """``""``: nothing was delivered yet."""
    answered: datetime | None
    waiting: int


class ShownNotificationRule(NamedTuple):
    """A rule of the list."""

    id: str
    arn: str
    events: list[str]
    prefix: str
    suffix: str
    target: Target | None


class Notifications(NamedTuple):
    """The state of the section."""

    rules: list[ShownNotificationRule]
    targets: list[Target]
    event_kinds: dict[str, str]


async def read(client: Client, bucket: str) -> Notifications:
    """All rules, and the targets that the visitor may see."""
    root = await read_element(client, bucket, NOTIFICATIONS)
    targets = await _targets(client)
    rules = []
    for element in _rules(root):
        arn = element.findtext(KINDS[element.tag]) or ""
        filters = {
            (rule.findtext("Name") or "").lower(): rule.findtext("Value") or ""
            for rule in element.iterfind("Filter/S3Key/FilterRule")
        }
        target = next((one for one in targets if one.arn.split(":")[4:] == arn.split(":")[4:]), None)
        events = [EVENTS.get(event, event) for event in texts(element, "Event")]
        prefix = filters.get("prefix", "")
        suffix = filters.get("suffix", "")
        rules.append(ShownNotificationRule(element.findtext("Id") or "", arn, events, prefix, suffix, target))
    return Notifications(rules, targets, EVENTS)


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Add a rule, or delete the one with an id."""
    root = await read_element(client, bucket, NOTIFICATIONS)
    if root is None:
        root = Element("NotificationConfiguration")
    if text(form, "do") == "delete":
        for element in _rules(root):
            if element.findtext("Id") == text(form, "id"):
                root.remove(element)
    else:
        root.append(_new_rule(form))
    await write_element(client, bucket, NOTIFICATIONS, root)
    return "Deleted the notification." if text(form, "do") == "delete" else "Added the notification."


async def _targets(client: Client) -> list[Target]:
    try:
        found: list[dict[str, Any]] = (await client.admin("GET", "events", "targets"))["targets"]
    except ClientError:  # only administrators see them
        return []
    return [
        Target(
            target["name"],
            target["arn"],
            target["answer"] or "",
            datetime.fromisoformat(target["answered"]) if target["answered"] else None,
            target["waiting_events"],
        )
        for target in found
    ]


def _rules(root: Element | None) -> list[Element]:
    return [] if root is None else [element for element in root if element.tag in KINDS]


def _new_rule(form: FormData) -> Element:
    events = [event for event in EVENTS if event in form.getlist("event")]
    if not text(form, "arn") or not events:
        raise invalid("Select a target and at least one kind of event.")
    filters = [
        new_element("FilterRule", new_element("Name", name), new_element("Value", text(form, name)))
        for name in ("prefix", "suffix")
        if text(form, name)
    ]
    return new_element(
        "QueueConfiguration",
        new_element("Queue", text(form, "arn")),
        *(new_element("Event", event) for event in events),
        new_element("Filter", new_element("S3Key", *filters)) if filters else None,
    )
