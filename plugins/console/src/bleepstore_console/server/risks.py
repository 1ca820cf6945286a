"""Risks that ``bleepstore status`` or the start of the server mention, but that are not listed as problems.

``status`` and ``node`` are the replies of GetStatus and GetServer. A refused reply is empty.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.server.protection import Json, lacks_protection
from bleepstore_console.visitor import Visitor


class Risk(NamedTuple):
    text: str
    link: str = ""
    page: str = ""
    """The page of the manual that ``link`` opens, below ``docs/``."""
    is_reminder: bool = False
    """Whether the operator may have dealt with it in a way that the server cannot see."""


async def all_risks(visitor: Visitor, status: Json, node: Json) -> list[Risk]:
    settings = await _settings(visitor)
    return [
        *_missing_protection(status),
        *_root_key_not_in_backup(status, node, settings),
        *_cluster_risks(status),
        *_access_risks(visitor, node, settings),
    ]


async def backup_risks(visitor: Visitor, status: Json, node: Json) -> list[Risk]:
    settings = await _settings(visitor)
    return [
        *_missing_protection(status),
        *_root_key_not_in_backup(status, node, settings),
    ]


async def _settings(visitor: Visitor) -> Json:
    """The value and the source of each setting. Empty if the visitor may not read them."""
    with suppress_error(403, 404, 503):
        settings: Json = (await visitor.client.admin("GET", "configuration"))["settings"]
        return settings
    return {}


def _value(settings: Json, name: str) -> Any:
    return settings.get(name, {}).get("value")


def _missing_protection(status: Json) -> Iterator[Risk]:
    if lacks_protection(status):
        text = f"The store may not survive the loss of a disk: {status['protection']['lack']}."
        yield Risk(text, "Protect the store", "operate/status.md#what-protects-the-store")


def _root_key_not_in_backup(status: Json, node: Json, settings: Json) -> Iterator[Risk]:
    protection = status.get("protection", {})
    backup = protection.get("backup_elsewhere") or protection.get("backup")
    root_key = (node.get("encryption") or {}).get("root_key")
    if not backup or not root_key:
        return
    is_at_url = "://" in (backup["place"] or "")
    if root_key != "provider" and is_at_url and _value(settings, "backup.include_keys"):
        return
    # The record does not say which keys a backup has, and a command can have its own settings.
    text = "The backup may lack the root key. Without a copy of it, encrypted objects cannot be restored."
    yield Risk(text, "Files to save", "operate/backup.md#files-that-are-not-in-the-backup", is_reminder=True)


def _cluster_risks(status: Json) -> Iterator[Risk]:
    nodes = status.get("nodes", ())
    zone_sizes = Counter(node["zone"] for node in nodes if node["zone"])
    for zone, size in sorted(zone_sizes.items()):
        is_needed_for_majority = 1 < size < len(nodes) <= 2 * size
        if is_needed_for_majority:
            yield Risk(f"Zone {zone} has {size} of {len(nodes)} nodes, so its failure leaves no majority.")

    copies = status.get("protection", {}).get("copies")
    log_survives_two_failures = len(nodes) >= 5
    if log_survives_two_failures and copies in (1, 2):
        yield Risk("If two nodes fail, some files may be unreadable. Set storage.replicas to 3 on all nodes.")


def _access_risks(visitor: Visitor, node: Json, settings: Json) -> Iterator[Risk]:
    # Only the console of the server's own process knows the root credentials.
    has_default_secret = settings.get("auth.secret_key", {}).get("source") == "default"
    if has_default_secret or visitor.server.default_keys():
        text = "The root credentials are the public defaults."
        yield Risk(text, "Set your own keys", "start/quickstart.md#allow-access-from-other-machines")
    if _value(settings, "server.for_tests"):
        yield Risk("This store is for tests: requests can be made to fail, and buckets can be aged.")
    if _value(settings, "server.lenient"):
        yield Risk("This server is lenient: any unknown access key acts as the root account.")
    if warning := node.get("folder", {}).get("warning"):
        yield Risk(warning)
