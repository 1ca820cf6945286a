"""Exchanges the problems of nodes over the internal HTTP.

| request | effect |
|---|---|
| `GET /problems` | run the checks of the node, and return its status |
| `POST /acknowledge` | remove the losses of the node with this name |
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from time import monotonic
from typing import Any

from bleepstore.problems import FileState, NodeStatus, OtherNodes, Problem, Problems
from bleepstore.storage import StorageFault, Unavailable

from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.old_nodes import is_too_old, old_node_problem
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.server import Answer, Incoming, Routes, as_json
from bleepstore_metadata_raft.status.cluster_status import ask_status

ANSWER_TIMEOUT = 9.0
"""Seconds in which a node must run its checks and answer."""
START_WAIT = 5.0
"""Seconds for which a node in service is asked again. A starting node enters service before it listens."""
RETRY_DELAY = 0.2
"""Seconds between two of these attempts."""
FILES_TIMEOUT = 3.0
"""Seconds. The probe of the Helm chart has 5."""


class OtherMembers(OtherNodes):
    """Asks the members that the log names."""

    def __init__(self, client: Client) -> None:
        self._client = client

    async def statuses(self) -> Sequence[NodeStatus]:
        others = self._client.membership.others
        return await asyncio.gather(*(ask_problems(self._client, member) for member in others))

    async def acknowledge(self, name: str) -> Sequence[str]:
        """Acknowledge losses on each other member that answers."""

        async def ask(member: Member) -> list[str]:
            try:
                async with asyncio.timeout(ANSWER_TIMEOUT):
                    return list(await self._client.ask(member, "POST", "/acknowledge", name))
            except (StorageFault, TimeoutError):
                return []

        answers = await asyncio.gather(*map(ask, self._client.membership.others))
        return [id for ids in answers for id in ids]

    async def own_files(self) -> FileState:
        """Ask the process of this node that repairs its files."""
        try:
            async with asyncio.timeout(FILES_TIMEOUT):
                state: FileState = await self._client.ask(self._client.membership.me, "GET", "/files")
        except (StorageFault, TimeoutError):
            return "counting"
        return state


async def ask_problems(client: Client, member: Member) -> NodeStatus:
    """The status of a member. If the member is too old, that is its only problem."""
    is_old, status = await asyncio.gather(_is_too_old(client, member), _ask_problems(client, member))
    if is_old:
        return NodeStatus(node=member.id, problems=(old_node_problem(member.id),))
    return status


async def _is_too_old(client: Client, member: Member) -> bool:
    try:
        return is_too_old(await ask_status(client, member))
    except StorageFault:
        return False


async def _ask_problems(client: Client, member: Member) -> NodeStatus:
    try:
        async with asyncio.timeout(ANSWER_TIMEOUT):
            answer = await _ask_while_in_service(client, member)
    except (StorageFault, TimeoutError) as fault:
        return silent(member, str(fault).removeprefix(f"{member}: ") or "timeout")
    return replace(NodeStatus.from_json(answer), node=member.id)


async def _ask_while_in_service(client: Client, member: Member) -> Any:
    end = monotonic() + START_WAIT
    while True:
        try:
            return await client.ask(member, "GET", "/problems")
        except Unavailable:
            if not client.membership.in_service(member.id) or monotonic() > end:
                raise
        await asyncio.sleep(RETRY_DELAY)


def silent(member: Member, reason: str = "") -> NodeStatus:
    """The status of a member that does not answer."""
    problem = Problem(
        kind="node-silent",
        subject=member.id,
        severity="warning",
        text=(
            f"The {member} does not answer{f' ({reason})' if reason else ''}. Its problems are unknown, and "
            "its copies of files cannot be read."
        ),
        remedy=(
            "Start the node, or check the network and its server log. If it will not return, run "
            f"`bleepstore cluster remove {member.id}`."
        ),
    )
    return NodeStatus(node=member.id, answers=False, problems=(problem,))


def problem_routes(problems: Problems) -> Routes:
    """The handlers for the requests of other nodes and of ``bleepstore cluster status``."""

    async def status(_: Incoming) -> Answer:
        if problems.own_status is None:
            return as_json(NodeStatus(problems=problems.recorded()).to_json())
        return as_json((await problems.own_status()).to_json())

    async def acknowledge(incoming: Incoming) -> Answer:
        return as_json(list(problems.acknowledge(str(await incoming.question()))))

    return {("GET", "/problems"): status, ("POST", "/acknowledge"): acknowledge}
