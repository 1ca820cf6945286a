"""Finds and repairs a group of NATS servers that can never elect a common leader again.

All servers form the *meta group*, whose leader decides which of them keep the log
(https://docs.nats.io/learn/topologies/jetstream-in-a-cluster). The log has its own leader, and works without
that one. A lost server counts for the majority of the meta group until its leader removes it, and only this
leader admits a new server. So after half of the servers are lost, no copy of the log is ever replaced.

NATS 2.15 has a request for this case, which lowers the quorum of the meta group for up to five minutes
(https://docs.nats.io/reference/jetstream/api/meta/rescue). It is unsafe if the lost servers return, so only
an operator's command sends it.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import AsyncGenerator, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from bleepstore_metadata_raft.log.log_contract import LogUnavailable
from bleepstore_metadata_raft.log.nats.nats_connection import FAULTS, close, connect
from bleepstore_metadata_raft.log.nats.nats_log import SERVERS, peer_id
from bleepstore_metadata_raft.log.nats.nats_server import SYSTEM_USER
from bleepstore_metadata_raft.log.nats.nats_tls import NatsTls

RESCUE = "$JS.API.META.RESCUE"
TIMEOUT = 2.0
"""Seconds after the last answer at which all other servers count as silent."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Quorum:
    """The state of the meta group."""

    has_leader: bool = False
    former: int = 0
    """The number of servers that count for the majority, do not answer, and belong to no member."""
    size: int = 0
    """The number of all servers that count for the majority."""
    voters: Sequence[str] = ()
    """The names of the servers that answer and know the group. A new server does not."""
    silent: Sequence[str] = ()
    """The names of the members' servers that do not answer."""
    is_lost: bool = False
    """Whether the servers cannot elect a leader even if all members run."""


def judge(views: Mapping[str, Mapping[str, Any]], members: Collection[str]) -> Quorum:
    """Decide whether the servers can still elect a leader.

    ``views``: ``meta_cluster`` of the answering servers, by name. ``members``: see ``Identity.full``.
    """
    known = {name: {one["peer"] for one in view.get("replicas", ())} for name, view in views.items()}
    voters = sorted(name for name, peers in known.items() if peers - {peer_id(name)})
    peers = set(map(peer_id, voters)).union(*(known[name] for name in voters))
    former = peers - set(map(peer_id, (*members, *views)))
    silent = sorted(set(members) - views.keys())
    possible = len(voters) + sum(peer_id(name) in peers for name in silent)
    has_leader = any(view.get("leader") for view in views.values())
    return Quorum(
        has_leader=has_leader,
        former=len(former),
        size=len(peers),
        voters=voters,
        silent=silent,
        is_lost=not has_leader and bool(former) and 2 * possible <= len(peers),
    )


class MetaGroup:
    """The meta group, as one server reaches it. All methods raise LogUnavailable."""

    def __init__(self, server: str, password: str, tls: NatsTls | None) -> None:
        """Reach the group through ``server``, given as ``host:port``."""
        self._server = server
        self._password = password
        self._tls = tls

    async def quorum(self, members: Collection[str]) -> Quorum:
        """Ask all servers, until the leader answers. ``members``: see ``Identity.full``."""
        views: dict[str, Mapping[str, Any]] = {}
        async with contextlib.aclosing(self._broadcast(SERVERS, {})) as answers:
            async for answer in answers:
                name = answer["server"]["name"]
                views[name] = answer.get("data", {}).get("meta_cluster", {})
                if views[name].get("leader") == name:
                    break
        return judge(views, members)

    async def rescue(self, voters: Collection[str]) -> None:
        """Lower the quorum to these servers. They must be all voters, so that they elect only one leader."""
        errors = dict.fromkeys(voters, "it is not responding, or is older than NATS 2.15")
        async for answer in self._broadcast(RESCUE, {"quorum_needed": len(voters)}):
            if "error" not in answer:
                errors.pop(answer["server"], None)
            elif answer.get("server") in errors:  # new servers refuse, because they have no vote
                errors[answer["server"]] = answer["error"]["description"]
        if errors:
            raise LogUnavailable("; ".join(f"log server {name}: {error}" for name, error in errors.items()))

    async def _broadcast(self, subject: str, question: Mapping[str, Any]) -> AsyncGenerator[Any]:
        client = await connect((self._server,), user=SYSTEM_USER, password=self._password, tls=self._tls)
        try:
            inbox = client.new_inbox()
            subscription = await client.subscribe(inbox)
            await client.publish(subject, json.dumps(question).encode(), reply=inbox)
            with contextlib.suppress(TimeoutError):
                while data := (await subscription.next_msg(TIMEOUT)).data:  # empty: no server listens
                    yield json.loads(data)
        except FAULTS as error:
            raise LogUnavailable(repr(error)) from error
        finally:
            await close(client)
