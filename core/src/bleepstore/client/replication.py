"""Changes the replication rules of a bucket. Elements that a change does not concern stay as they are.

Read the document with GetBucketReplication. Write it with PutBucketReplication, or call
DeleteBucketReplication if no rule is left. The server checks the rules and the permissions.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/replication-add-config.html
"""

from __future__ import annotations

from itertools import count
from typing import NamedTuple
from xml.etree.ElementTree import Element, SubElement, tostring

__all__ = ["NO_RULES", "ReplicationRule", "ReplicationRules"]

NO_RULES = "ReplicationConfigurationNotFoundError"
"""The error of GetBucketReplication for a bucket without rules."""
_ROLE = "arn:aws:iam::000000000000:role/replication"
"""S3 requires a role. BleepStore does not use it."""
_MAX_ID_START = 240
"""Leaves room for a number in the 255 characters of a rule's id."""
_MARKERS = "DeleteMarkerReplication/Status"
_EXISTING = "ExistingObjectReplication/Status"


class ReplicationRule(NamedTuple):
    """The main parts of a rule."""

    id: str
    target: str
    """A name in ``replication.targets``, or a bucket of the same server."""
    prefix: str = ""
    is_enabled: bool = True
    copies_existing: bool = True
    copies_markers: bool = True
    """Whether delete markers are copied."""
    tags: tuple[tuple[str, str], ...] = ()
    """The tags of the filter. They are only read."""


class ReplicationRules:
    """A replication configuration."""

    def __init__(self, root: Element | None = None) -> None:
        """Edit the reply of GetBucketReplication in place. Without ``root``, begin with no rules."""
        if root is None:
            root = Element("ReplicationConfiguration")
            _set(root, "Role", _ROLE)
        for element in root.iter():
            element.tag = element.tag.rpartition("}")[2]
        self._root = root

    def rules(self) -> list[ReplicationRule]:
        """All rules, in the order of the document."""
        return [_rule(element) for element in self._elements()]

    def find(self, target: str, prefix: str) -> ReplicationRule | None:
        """The rule with this target and prefix and no tags. Of several, the one that takes effect."""
        ranked = [
            (rule.is_enabled, _priority(element), rule)
            for element in self._elements()
            if (rule := _rule(element)).target == target and rule.prefix == prefix and not rule.tags
        ]
        return max(ranked)[2] if ranked else None

    def add(self, target: str, prefix: str = "") -> ReplicationRule:
        """Add a rule with a new id and the highest priority. It copies existing objects and markers."""
        self.convert()
        taken = {rule.id for rule in self.rules()}
        start = f"to-{target}"[:_MAX_ID_START]
        ids = (start if number == 1 else f"{start}-{number}" for number in count(1))
        element = Element("Rule")
        for path, text in (
            ("ID", next(name for name in ids if name not in taken)),
            ("Priority", self._next_priority()),
            ("Filter/Prefix", prefix),
            *((path, "Enabled") for path in ("Status", _EXISTING, _MARKERS)),
            ("Destination/Bucket", f"arn:aws:s3:::{target}"),
        ):
            _set(element, path, text)
        self._root.append(element)
        return _rule(element)

    def replace(self, rule: ReplicationRule) -> None:
        """Change the rule with the same id. Raises KeyError if it is missing."""
        element = self._element(rule.id)
        stored = _rule(element)
        for path, before, after in (
            ("Status", stored.is_enabled, rule.is_enabled),
            (_EXISTING, stored.copies_existing, rule.copies_existing),
            (_MARKERS, stored.copies_markers, rule.copies_markers),
        ):
            if before != after:
                _set(element, path, "Enabled" if after else "Disabled")
        if rule.prefix != stored.prefix:
            _set_prefix(element, rule.prefix)
        if rule.target != stored.target:
            ranks = [_priority(other) for other in self._elements() if _rule(other).target == rule.target]
            if element.find("Filter") is not None and _priority(element) in ranks:
                _set(element, "Priority", self._next_priority())
            _set(element, "Destination/Bucket", f"arn:aws:s3:::{rule.target}")

    def remove(self, id: str) -> None:
        """Remove a rule. Raises KeyError if it is missing."""
        self._root.remove(self._element(id))

    def convert(self) -> None:
        """Give rules of the first schema a filter. S3 refuses a configuration that mixes both schemas."""
        for priority, element in enumerate(self._elements(), 1):
            if element.find("Filter") is None:
                rule = _rule(element)
                element[:] = [child for child in element if child.tag != "Prefix"]
                _set(element, "Filter/Prefix", rule.prefix)
                _set(element, "Priority", str(priority))
                _set(element, _MARKERS, "Enabled" if rule.copies_markers else "Disabled")

    def document(self) -> bytes:
        """The body of PutBucketReplication."""
        # A parser would read a literal carriage return as a line feed.
        return tostring(self._root, encoding="unicode").replace("\r", "&#13;").encode()

    def _elements(self) -> list[Element]:
        return self._root.findall("Rule")

    def _element(self, id: str) -> Element:
        return {element.findtext("ID") or "": element for element in self._elements()}[id]

    def _next_priority(self) -> str:
        return str(max(map(_priority, self._elements()), default=0) + 1)


def _rule(element: Element) -> ReplicationRule:
    prefixes = (element.findtext(path) for path in ("Prefix", "Filter/Prefix", "Filter/And/Prefix"))
    markers = element.findtext(_MARKERS, "Enabled" if element.find("Filter") is None else "Disabled")
    return ReplicationRule(
        id=element.findtext("ID", ""),
        target=element.findtext("Destination/Bucket", "").rpartition(":")[2],
        prefix="".join(filter(None, prefixes)),
        is_enabled=element.findtext("Status") == "Enabled",
        copies_existing=element.findtext(_EXISTING) != "Disabled",
        copies_markers=markers == "Enabled",
        tags=tuple((tag.findtext("Key", ""), tag.findtext("Value", "")) for tag in element.iter("Tag")),
    )


def _priority(element: Element) -> int:
    return int(element.findtext("Priority") or 0)


def _set(element: Element, path: str, text: str) -> None:
    for name in path.split("/"):
        child = element.find(name)
        element = SubElement(element, name) if child is None else child
    element.text = text


def _set_prefix(element: Element, prefix: str) -> None:
    conditions = element.find("Filter")
    if conditions is None:
        _set(element, "Prefix", prefix)
        return
    if (tag := conditions.find("Tag")) is not None:  # several conditions must be inside And
        conditions.remove(tag)
        SubElement(conditions, "And").append(tag)
    _set(conditions, "Prefix" if conditions.find("And") is None else "And/Prefix", prefix)
