"""What every page has at its left: buckets, and links to the other screens."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from bleepstore.client import Bucket, Client, ClientError
from bleepstore.client.jobs import JobCalls

from bleepstore_console.client_calls import SIGNED_OUT, suppress_error, with_region_advice
from bleepstore_console.console_server import NEED_VERSIONS, ConsoleServer

MAX_SHOWN = 200
"""Buckets at the left of a page. Others are found by a part of their name."""


class SidebarLink(NamedTuple):
    """A link at the left."""

    name: str
    path: str
    icon: str
    for_administrators: bool = False
    """Whether it needs GetServer. A link without this and without ``check`` needs ListAccessKeys or that."""
    feature: str = ""
    """The link is missing if this feature is disabled."""
    check: Callable[[Client], Awaitable[object]] | None = None
    """A cheap call that needs the permission of the page. It is made once a session, and decides alone."""
    is_on_top: bool = False
    """Whether it stands above the buckets."""


def admin_call(*path: str, **query: str) -> Callable[[Client], Awaitable[object]]:
    """The ``check`` of a page that needs a GET of the admin API."""
    return lambda client: client.admin("GET", *path, **query)


async def _may_create_jobs(client: Client) -> None:
    await JobCalls(client).check_may_create()


OVERVIEW = SidebarLink("Overview", "/overview", "overview", for_administrators=True, is_on_top=True)
PLACES: tuple[SidebarLink, ...] = (
    OVERVIEW,
    SidebarLink("Jobs", "/jobs", "jobs", feature="jobs", check=_may_create_jobs),
    SidebarLink("Users", "/users", "people"),
    SidebarLink("Activity", "/activity", "activity", check=admin_call("requests")),
    SidebarLink(
        "Notifications",
        "/notifications",
        "bell",
        feature="notifications",
        check=admin_call("events", "targets"),
    ),
    SidebarLink("Encryption", "/encryption", "key", check=admin_call("encryption")),
    SidebarLink("Backups", "/backups", "history", check=admin_call("status", cached="true")),
    SidebarLink("Server", "/server", "server", for_administrators=True),
)
MAY_ADMINISTER = "may administer"
"""The note of a session whether this person may call the admin API."""

MAY_SEE_KEYS = "may see keys"
"""The note of a session whether this person may at least see their own keys."""


async def places(server: ConsoleServer, client: Client, notes: dict[str, object]) -> Sequence[SidebarLink]:
    """The links that a person may use. The session's ``notes`` keep them, so the server is asked once."""
    if not server.is_bleepstore:
        return ()
    await _may_administer(server, client, notes)
    if MAY_SEE_KEYS not in notes:
        notes[MAY_SEE_KEYS] = await _is_allowed(client.iam("ListAccessKeys"))
    enabled = [place for place in PLACES if not place.feature or server.has_feature(place.feature)]
    return [place for place in enabled if await may_open(place, client, notes)]


async def first_page(server: ConsoleServer, client: Client, notes: dict[str, object]) -> str:
    """The page after the sign-in: the overview for administrators, the buckets for others."""
    with suppress(ClientError):  # the page reports the fault
        if server.is_bleepstore and await _may_administer(server, client, notes):
            return OVERVIEW.path
    return "/"


async def _may_administer(server: ConsoleServer, client: Client, notes: dict[str, object]) -> bool:
    if MAY_ADMINISTER not in notes:
        notes[MAY_ADMINISTER] = await _is_allowed(_learn_features(server, client))
    return bool(notes[MAY_ADMINISTER])


async def _learn_features(server: ConsoleServer, client: Client) -> None:
    node = await client.admin("GET", "server")
    server.disabled_features = frozenset(node["disabled_features"])
    if node["encryption"] is None:  # a gateway
        server.disabled_features |= NEED_VERSIONS


async def may_open(place: SidebarLink, client: Client, notes: dict[str, object]) -> bool:
    if place.check is None:
        return bool(notes[MAY_ADMINISTER] or (notes[MAY_SEE_KEYS] and not place.for_administrators))
    note = f"may open {place.path}"
    if note not in notes:
        try:
            await place.check(client)
            notes[note] = True
        except ClientError as error:
            if error.status >= 500 and error.status != 501:
                return True  # the page reports the fault, and the next page asks again
            notes[note] = False
    return bool(notes[note])


async def _is_allowed(call: Awaitable[object]) -> bool:
    # A server without the plugin admin answers 404, and one without the plugin iam 501.
    with suppress_error(403, 404, 501):
        await call
        return True
    return False


async def frame(server: ConsoleServer, client: Client, notes: dict[str, object], part: str) -> dict[str, Any]:
    """The values for the templates. Only buckets with ``part`` in their names are shown.

    Raises ClientError only if the session has ended, because people need the pages most during an outage.
    """
    links: Sequence[SidebarLink] = (OVERVIEW,) if notes.get(MAY_ADMINISTER) else ()
    found = list[Bucket]()
    listed = False
    fault = None
    try:
        links = await places(server, client, notes)
        with suppress_error(403):
            found, listed = await client.list_buckets(), True
    except ClientError as error:
        if error.code in SIGNED_OUT:
            raise
        fault = with_region_advice(error)
    matching = [bucket for bucket in found if part.lower() in bucket.name.lower()]
    return {
        "all_buckets": found,
        "shown_buckets": matching[:MAX_SHOWN],
        "hidden_buckets": len(matching) - len(matching[:MAX_SHOWN]),
        "may_list": listed,
        "bucket_part": part,
        "bucket": None,
        "places": links,
        "sidebar_fault": fault,
    }
