"""Notifications: which events go to which target, and the last answer of the target."""

from __future__ import annotations

from datetime import datetime
from typing import NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client
from bleepstore.terminal import counted
from starlette.datastructures import FormData

from bleepstore_console.sections.documents import (
    NOTIFICATIONS,
    new_element,
    read_element,
    texts,
    write_element,
)
from bleepstore_console.sections.form_values import invalid, text
from bleepstore_console.sections.present_value import PresentValue, or_unknown
from bleepstore_console.sections.store_facts import StoreFacts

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
    is_failing: bool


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
    targets: list[Target] | None
    """``None``: they could not be read. Only administrators see them."""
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
        target = next((one for one in targets or () if one.arn.split(":")[4:] == arn.split(":")[4:]), None)
        events = [EVENTS.get(event, event) for event in texts(element, "Event")]
        prefix = filters.get("prefix", "")
        suffix = filters.get("suffix", "")
        rules.append(ShownNotificationRule(element.findtext("Id") or "", arn, events, prefix, suffix, target))
    return Notifications(rules, targets, EVENTS)


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    state = await read(client, bucket)
    entries = []
    warnings = set()
    for rule in state.rules:
        name = rule.target.name if rule.target else rule.arn
        selection = f" named {rule.prefix}*{rule.suffix}" if rule.prefix or rule.suffix else ""
        entries.append(f"To {name}, for objects{selection}: {', '.join(rule.events)}")
        if rule.target is None and state.targets is not None:
            warnings.add(f"The target {name} is not configured, so it gets no events.")
        elif rule.target is not None and rule.target.is_failing:
            warnings.add(f"Deliveries to {name} are failing.")
    if texts(await read_element(client, bucket, NOTIFICATIONS), "EventBridgeConfiguration"):
        entries.append("To Amazon EventBridge")
    if not entries:
        return PresentValue("off", "No rules")
    notes = ["Whether the events are delivered is unknown."] if state.targets is None else []
    return PresentValue("on", counted(len(entries), "rule"), notes, sorted(warnings), entries)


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


async def _targets(client: Client) -> list[Target] | None:
    reply = await or_unknown(client.admin("GET", "events", "targets"))
    if reply is None:
        return None
    return [
        Target(
            target["name"],
            target["arn"],
            target["answer"] or "",
            datetime.fromisoformat(target["answered"]) if target["answered"] else None,
            target["waiting_events"],
            is_failing=bool(target.get("failing_since")),
        )
        for target in reply["targets"]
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
