"""Who caused an event: the field ``origin`` of commands that change objects."""

from __future__ import annotations

from bleepstore.auth.refusal_reasons import session_suffix
from bleepstore.events import NOTIFICATION, Origin
from bleepstore.exchange import Exchange
from bleepstore.metadata.watch_commands import WATCHED

MAX_USER_AGENT = 512
"""Characters that are stored."""


def event_origin(x: Exchange) -> str | None:
    """The origin of the event that this request causes; ``None`` if no target or listener needs it."""
    documents = x.loaded_bucket.documents
    if NOTIFICATION not in documents and WATCHED not in documents:
        return None
    return request_origin(x)


def request_origin(x: Exchange) -> str:
    """The origin for the events of a bucket that sends notifications."""
    who = x.identity.user or x.identity.account
    session = session_suffix(x.identity)
    requester = "Anonymous" if who is None else who.id + session
    names_client = (x.bucket is not None and WATCHED in x.bucket.documents) or any(
        target.format == "minio" for target in x.services.settings.notifications.targets.values()
    )
    return Origin(
        requester=requester,
        address=x.client,
        request_id=x.request_id,
        access_key=x.identity.access_key + session if names_client else None,
        user_agent=x.headers.get("user-agent", "")[:MAX_USER_AGENT],
    ).dump()
