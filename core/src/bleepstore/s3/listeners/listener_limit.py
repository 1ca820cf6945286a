"""Limits the number of listeners in a process, and shares it between accounts and users."""

from __future__ import annotations

from bleepstore.access import Identity
from bleepstore.errors import S3Error
from bleepstore.s3.listeners.event_feed import Listener

MAX_LISTENERS = 500


class ListenerLimit:
    """At the limit, a new listener replaces the newest one of the account or user that has the most."""

    def __init__(self) -> None:
        self._holders: dict[Listener, str] = {}
        self._by_holder: dict[str, list[Listener]] = {}

    def add(self, listener: Listener, identity: Identity) -> None:
        """Raises S3Error SlowDown."""
        who = identity.user or identity.account
        holder = "" if who is None else who.id
        if len(self._holders) >= MAX_LISTENERS:
            largest = max(self._by_holder.values(), key=len)
            if len(largest) <= len(self._by_holder.get(holder, ())) + 1:
                raise S3Error("SlowDown", "Too many clients listen for events. Close a listener first.")
            largest[-1].end("the server has too many listeners, and its user has the most")
        self._holders[listener] = holder
        self._by_holder.setdefault(holder, []).append(listener)

    def remove(self, listener: Listener) -> None:
        if (holder := self._holders.pop(listener, None)) is not None:
            self._by_holder[holder].remove(listener)
            if not self._by_holder[holder]:
                del self._by_holder[holder]
