"""The state of the encryption keys, and the objects that still need ``bleepstore rekey``."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from time import monotonic
from typing import Any, NamedTuple

from starlette.responses import RedirectResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.sections.default_encryption import algorithm_names
from bleepstore_console.server.verdict import Verdict
from bleepstore_console.visitor import Visitor, screen

PATH = "/encryption"
COUNT_SECONDS = 15.0
"""How long the button counts. The page itself counts with one call, which is enough for a small store."""
COUNTED = "counted versions"
"""The note of a session with a :class:`Count` that the button continues."""
SHOW_COUNTED = "show counted versions"
"""The note of a session that the next page shows that count, and does not begin another."""


class Count(NamedTuple):
    """The sum of replies of CountOutdatedVersions."""

    versions: Counter[str]
    after: Mapping[str, Any] | None
    """``None``: the whole store is counted."""


async def show(visitor: Visitor) -> Response:
    """Show the keys. In a cluster, they are the keys of the node that answers."""
    keys, notes = await visitor.client.admin("GET", "encryption", check=1), visitor.session.notes
    if not notes.pop(SHOW_COUNTED, False):
        notes.pop(COUNTED, None)
        if keys["encrypts_all"] or keys["data_keys"]:
            with suppress_error(403):
                notes[COUNTED] = await _count(visitor, Count(Counter(), {}), 0)
    counted = notes.get(COUNTED)
    return await visitor.page(
        "server/encryption_keys.html",
        keys=keys,
        counted=counted,
        new_objects=_new_objects(keys),
        key_verdict=_key_verdict(keys),
        objects_verdict=_objects_verdict(keys, counted) if isinstance(counted, Count) else None,
    )


def _new_objects(keys: Mapping[str, Any]) -> str:
    if keys["encrypts_all"]:
        return "are all encrypted"
    if keys["encrypted_at_rest"]:
        return "are encrypted by the server only with SSE-KMS or SSE-C"
    if refused := keys.get("refused_algorithms"):
        return f"are refused if they ask for {algorithm_names(refused)}, because there is no root key"
    return "are encrypted only if the request or the bucket asks for it"


def _key_verdict(keys: Mapping[str, Any]) -> Verdict:
    if keys["check"]["fault"]:
        return Verdict("not usable", "bad")
    if keys["check"]["under_missing_root_key"]:
        return Verdict("earlier key missing", "bad")
    if not keys["root_key"]:
        return Verdict("not set", "warning" if keys["unwrapped_data_keys"] else "")
    return Verdict("reachable" if keys["root_key"] == "provider" else "usable", "good")


def _objects_verdict(keys: Mapping[str, Any], counted: Count) -> Verdict:
    if counted.versions["earlier_key"] or counted.versions["to_encrypt"]:
        return Verdict("rekey needed", "warning")
    if counted.versions["plain"]:
        return Verdict("not all encrypted", "" if keys["encrypted_at_rest"] else "warning")
    if keys["unwrapped_data_keys"]:
        return Verdict("keys not protected", "warning")
    if counted.after is not None:
        return Verdict("partly counted")
    has_usable_key = _key_verdict(keys).style == "good"
    return Verdict("no rekey needed", "good" if has_usable_key else "")


async def continue_count(visitor: Visitor) -> Response:
    notes = visitor.session.notes
    if isinstance(counted := notes.get(COUNTED), Count):
        notes[COUNTED], notes[SHOW_COUNTED] = await _count(visitor, counted, COUNT_SECONDS), True
    return RedirectResponse(PATH, 303)


async def _count(visitor: Visitor, counted: Count, seconds: float) -> Count:
    versions = counted.versions.copy()
    after = counted.after
    end = monotonic() + seconds
    while after is not None:
        reply = await visitor.client.admin("GET", "encryption", "outdated", **after)
        versions.update(reply["counts"])
        after = reply["after"]
        if monotonic() >= end:
            break
    return Count(versions, after)


routes = [screen(PATH, show), screen(f"{PATH}/count", continue_count, ["POST"])]
