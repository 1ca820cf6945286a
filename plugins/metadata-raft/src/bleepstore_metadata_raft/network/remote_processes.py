"""Finds out whether a process of another node is alive."""

from __future__ import annotations

from collections.abc import Iterable
from time import monotonic

from bleepstore.storage import StorageFault

from bleepstore_metadata_raft.membership.members import Membership
from bleepstore_metadata_raft.network.internal_http.client import Client

SILENCE = 60.0
"""If a node is out of service and does not answer for these seconds, its processes count as dead."""


class RemoteProcesses:
    def __init__(self, client: Client, membership: Membership) -> None:
        self._client = client
        self._membership = membership
        self._silent: dict[str, float] = {}
        """For the address of each node that is out of service, the time since which it has not answered."""

    def set_out_of_service(self, addresses: Iterable[str]) -> None:
        """The silence of a node begins when it leaves service. An earlier outage does not count."""
        self._silent = {address: self._silent.get(address, monotonic()) for address in addresses}

    async def is_alive(self, address: str, process: str) -> bool:
        """Ask the node at an address.

        If it does not answer, the process counts as alive until the node has been out of service for a while.
        """
        member = next((member for member in self._membership.members if member.address == address), None)
        if member is None:
            return False

        try:
            alive = bool(await self._client.ask(member, "GET", f"/alive/{process}"))
        except StorageFault:
            if self._membership.in_service(member.id):
                return True
            now = monotonic()
            silent_since = self._silent.setdefault(address, now)
            return now - silent_since < SILENCE

        self._silent.pop(address, None)
        return alive
