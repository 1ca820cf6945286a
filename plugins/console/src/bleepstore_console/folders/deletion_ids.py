"""The id of a deletion in the console. On BleepStore, the version ids of its delete markers end with it."""

from __future__ import annotations

import secrets

from bleepstore.client import Object

HEADER = "x-bleepstore-deletion-id"
PREFIX = "de1e7e"
"""Tells the ids of the console from the random digits of other version ids."""
DIGITS = 12


def new_deletion() -> dict[str, str]:
    """The headers for all requests of one deletion."""
    return {HEADER: PREFIX + secrets.token_hex((DIGITS - len(PREFIX)) // 2)}


def deletion_id_of(marker: Object) -> str:
    """The id of the console's deletion that made a delete marker, or ``""`` for any other marker."""
    digits = (marker.version or "")[-DIGITS:]
    return digits if digits.startswith(PREFIX) else ""
