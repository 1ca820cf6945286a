"""Warns if a lifecycle rule can delete objects at the place to which they are moved.

The age of a moved object begins again. The files of a served folder keep theirs, so the server checks those.
"""

from __future__ import annotations

from collections.abc import AsyncIterable
from xml.etree.ElementTree import Element

from bleepstore.client import Client
from bleepstore.client.pages import in_turns
from bleepstore.terminal import counted

from bleepstore_console.sections.documents import LIFECYCLE, read_element
from bleepstore_console.sections.present_value import or_unknown


async def check_expiry(
    client: Client, bucket: str, target_bucket: str, pages: AsyncIterable[list[tuple[str, str]]]
) -> list[str]:
    """Warnings about the first object that comes under further rules. There are none for unreadable rules.

    ``pages``: old and new keys. Only prefixes are compared, so filters by tag or size count as matching.
    """
    lifecycle = await or_unknown(read_element(client, target_bucket, LIFECYCLE))
    rules = [] if lifecycle is None else lifecycle.findall("Rule[Status='Enabled']")
    expiries = [(rule.findtext(".//Prefix", ""), when) for rule in rules if (when := _expiry(rule))]
    if not expiries:
        return []

    async for page in pages:
        async for old, new in in_turns(page):
            warnings = set()
            for prefix, when in expiries:
                applied_before = bucket == target_bucket and old.startswith(prefix)
                if new.startswith(prefix) and not applied_before:
                    warnings.add(f"A lifecycle rule of {target_bucket} can delete {new} {when}.")
            if warnings:
                return [*sorted(warnings), "Other objects that you move there can expire too."]
    return []


def _expiry(rule: Element) -> str:
    """When the rule deletes current objects, in words. Empty if it deletes none."""
    if date := rule.findtext("Expiration/Date"):
        return f"at any time from {date.partition('T')[0]} on"
    if days := rule.findtext("Expiration/Days"):
        return f"after {counted(int(days), 'day')}"
    return ""
