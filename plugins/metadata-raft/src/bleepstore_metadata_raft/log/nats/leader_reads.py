"""Reads entries from the leader of a NATS stream, and never from another server.

If a disk was rolled back, the servers can have different entries at the same index. Only those of the leader
belong to the log. This module relies on three documented properties of NATS:

- The stream's leader answers a regular get. A *direct* get goes to a queue group of all servers that keep the
  stream, and one of them answers from its own files: https://docs.nats.io/learn/jetstream/get-direct
- One direct get can return a batch, which ends with the status 204:
  https://github.com/nats-io/nats-architecture-and-design/blob/main/adr/ADR-31.md
- Each server on the path of a traced message reports its name, and ``hops`` if it forwards the message:
  https://github.com/nats-io/nats-architecture-and-design/blob/main/adr/ADR-41.md

NATS refuses a regular get while all servers have no common leader. That needs most of all servers, and the
stream needs only most of its copies. A direct get is then repeated until its trace ends at the leader.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
from base64 import b64decode

from nats.aio.client import Client
from nats.js.errors import APIError, NotFoundError, ServiceUnavailableError

from bleepstore_metadata_raft.log.log_contract import LogUnavailable
from bleepstore_metadata_raft.log.nats.nats_connection import FAULTS

ATTEMPTS = 30
"""Maximum number of direct gets for one read. With five copies, 1 read in 800 needs more."""
BATCH_BYTES = 4 * 1024 * 1024
"""Size at which a server ends the answer to a direct get."""


async def read_from_leader(client: Client, stream: str, indexes: range, seconds: float) -> list[bytes]:
    """The first of these entries, without a gap. The list is empty if the leader lacks the very first.

    ``seconds``: the timeout of each request. Raises LogUnavailable.
    """
    try:
        try:
            return await _get_all(client, stream, indexes, seconds)
        except ServiceUnavailableError:
            return await _get_without_common_leader(client, stream, indexes, seconds)
    except FAULTS as error:
        raise LogUnavailable(repr(error)) from error


async def _get_all(client: Client, stream: str, indexes: range, seconds: float) -> list[bytes]:
    """Read entries concurrently, and return those before the first failure.

    Only an error for the first entry is raised, so a reader advances even if a whole batch is too slow.
    """
    requests = (_get(client, stream, index, seconds) for index in indexes)
    entries: list[bytes] = []
    for answer in await asyncio.gather(*requests, return_exceptions=True):
        if isinstance(answer, bytes):
            entries.append(answer)
        elif entries or isinstance(answer, NotFoundError):
            break
        elif isinstance(answer, asyncio.CancelledError):
            raise LogUnavailable("the connection was closed")
        else:
            raise answer
    return entries


async def _get(client: Client, stream: str, index: int, seconds: float) -> bytes:
    """Read one entry.

    Unlike ``get_msg`` of the client, this does not parse the headers, which takes most of its time.
    """
    reply = await client.request(f"$JS.API.STREAM.MSG.GET.{stream}", b'{"seq":%d}' % index, seconds)
    answer = json.loads(reply.data)
    if "error" in answer:
        APIError.from_error(answer["error"])  # raises the class for the code
    return b64decode(answer["message"].get("data", ""))


async def _get_without_common_leader(
    client: Client, stream: str, indexes: range, seconds: float
) -> list[bytes]:
    cluster = (await client.jetstream(timeout=seconds).stream_info(stream)).cluster
    if cluster is None or not cluster.leader:
        raise LogUnavailable("the log has no leader")
    for _ in range(ATTEMPTS):
        server, entries = await _get_directly(client, stream, indexes, seconds)
        if server == cluster.leader:
            return entries
    raise LogUnavailable("the Raft leader is not responding")


async def _get_directly(
    client: Client, stream: str, indexes: range, seconds: float
) -> tuple[str, list[bytes]]:
    """The name of the server that has answered, and its entries."""
    inbox = client.new_inbox()
    reply = f"{inbox}.entries"
    trace = f"{inbox}.trace"
    question = {"seq": indexes.start, "batch": len(indexes), "next_by_subj": ">", "max_bytes": BATCH_BYTES}
    server = ""
    status = ""
    entries: list[bytes] = []
    subscription = await client.subscribe(f"{inbox}.*")
    try:
        await client.publish(
            f"$JS.API.DIRECT.GET.{stream}", json.dumps(question).encode(), reply, {"Nats-Trace-Dest": trace}
        )
        while not (server and status):
            message = await subscription.next_msg(seconds)
            headers = message.headers or {}
            if message.subject == trace:
                event = json.loads(message.data)
                if not event.get("hops"):
                    server = event["server"]["name"]
            elif "Status" in headers:
                status = headers["Status"]
                if status not in ("204", "404"):
                    raise LogUnavailable(f"a direct get returned status {status}")
            elif int(headers["Nats-Sequence"]) == indexes.start + len(entries):  # a batch skips lost entries
                entries.append(message.data)
    finally:
        with contextlib.suppress(*FAULTS):
            await subscription.unsubscribe()
    return server, entries
