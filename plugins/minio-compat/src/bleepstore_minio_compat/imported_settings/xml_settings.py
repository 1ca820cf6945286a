"""MinIO's additions to versioning, lifecycle rules and notifications.

Each function changes a document whose elements have no namespace, and yields the differences.
"""

from __future__ import annotations

from collections.abc import Iterator
from xml.etree.ElementTree import Element, SubElement

MAX_NEWER_VERSIONS = 100
_RULE_WITHOUT_ACTIONS = {"ID", "Status", "Filter", "Prefix"}


def versioning(root: Element) -> Iterator[str]:
    excluded = [one.findtext("Prefix", "") for one in _take(root, "ExcludedPrefixes")]
    excluded += ["folders" for one in _take(root, "ExcludeFolders") if one.text == "true"]
    if excluded:
        yield (
            f"keys that MinIO excludes from versioning are versioned here ({', '.join(excluded)[:500]}): add "
            "a lifecycle rule that expires their older versions"
        )


def lifecycle(root: Element) -> Iterator[str]:
    _take(root, "ExpiryUpdatedAt")
    for rule in root.findall("Rule"):
        _complete_filter(rule)
        differences = list(_remove_actions(rule))
        if differences and {child.tag for child in rule} <= _RULE_WITHOUT_ACTIONS:
            root.remove(rule)
        yield from (f"rule {rule.findtext('ID', '')[:255]}: {text}" for text in differences)


def _complete_filter(rule: Element) -> None:
    """Give a lifecycle rule the filter that S3 requires.

    At MinIO, a rule can have no filter, or both a filter and a prefix. A tag can have no value.
    """
    for tag in rule.iterfind("Filter//Tag"):
        if tag.find("Value") is None:
            SubElement(tag, "Value")
    conditions = rule.find("Filter")
    prefix = rule.find("Prefix")
    if conditions is None and prefix is None:
        SubElement(rule, "Filter")
    elif conditions is not None and prefix is not None and conditions.find(".//Prefix") is None:
        rule.remove(prefix)
        if len(conditions) and conditions.find("And") is None:
            both = Element("And")
            both[:], conditions[:] = list(conditions), [both]
        (conditions[0] if len(conditions) else conditions).append(prefix)


def _remove_actions(rule: Element) -> Iterator[str]:
    """Remove the actions that are not supported, and yield notes. The rule then deletes less."""
    for transition in _take(rule, "Transition") + _take(rule, "NoncurrentVersionTransition"):
        tier = transition.findtext("StorageClass", "")[:80]
        yield f"{transition.tag} to {tier} is omitted, because this server has no remote tiers"
    if _take(rule, "DelMarkerExpiration"):
        yield "DelMarkerExpiration is omitted: add NoncurrentVersionExpiration and ExpiredObjectDeleteMarker"
    for expiration in rule.findall("Expiration"):
        if any(one.text == "true" for one in _take(expiration, "ExpiredObjectAllVersions")):
            yield "ExpiredObjectAllVersions is omitted, so versions are kept: add NoncurrentVersionExpiration"
        conditions = {one.tag for one in rule.iterfind("Filter//*")} - {"And", "Prefix"}
        if conditions and expiration.findtext("ExpiredObjectDeleteMarker") == "true":
            rule.remove(expiration)
            yield "ExpiredObjectDeleteMarker is omitted: it needs a rule without tag or size filters"
    for expiration in rule.findall("NoncurrentVersionExpiration"):
        newer = expiration.findtext("NewerNoncurrentVersions", "")[:20]
        if newer.isdecimal() and int(newer) > MAX_NEWER_VERSIONS:
            rule.remove(expiration)
            yield (
                f"NoncurrentVersionExpiration is omitted: it keeps {newer} versions, and the maximum is "
                f"{MAX_NEWER_VERSIONS}"
            )


def notification(root: Element) -> Iterator[str]:
    for rule in list(root):
        for condition in rule.iterfind("Filter/S3Key/FilterRule"):
            name = condition.findtext("Name", "")
            value = condition.find("Value")
            if value is None or not value.text:
                continue
            text = value.text.rstrip("*") if name == "prefix" else value.text.lstrip("*")
            value.text = text.replace("%", "%25").replace("+", "%2B")  # S3 decodes it, and MinIO does not
            if "*" in text or "?" in text:
                yield (
                    f"wildcards in the {name} {text[:255]} are not supported here: write a rule for each "
                    f"{name}"
                )
        reads = [one for one in rule.findall("Event") if (one.text or "").startswith("s3:ObjectAccessed:")]
        if reads:
            yield "read events (s3:ObjectAccessed) are not sent: use the access log to see reads"
            if len(reads) == len(rule.findall("Event")):
                root.remove(rule)


def _take(parent: Element, name: str) -> list[Element]:
    """Remove the children with this name, and return them."""
    children = parent.findall(name)
    parent[:] = [child for child in parent if child.tag != name]
    return children
