"""Power cuts under the files of the log's servers: every entry that was acknowledged must be there after it.

    python -m tests.modes.cluster.log_power_cuts [--program NATS_SERVER] [--members 1|3] [--cuts N] [--strict]

The servers run once, with all that they do to their files. Then, for many moments, servers are started on
what a power cut at all of them would have left.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import random
import re
import shutil
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from bleepstore_metadata_raft.log.log_contract import LogTruncated, LogUnavailable
from bleepstore_metadata_raft.log.nats import nats_server
from bleepstore_metadata_raft.log.nats.nats_log import NatsLog

from tests.faults.durability.disk_log import Entry, Kind
from tests.faults.durability.power_cut import Chance, Disk, Journal
from tests.faults.durability.system_calls import entries, traced
from tests.support.cluster.loopback import loopback_network
from tests.support.waiting import PATIENCE

PORT = 4222
PASSWORD = "power"
WRITERS = 4
SIZES = (10, 200, 2000, 30_000)
AT_ONCE = 5
"""Cuts that are looked at together: servers spend most of their start waiting for each other."""
_ACKNOWLEDGED = re.compile(rb'"stream": ?"[^"]+", ?"seq": ?(\d+)')


@dataclass
class Recording:
    """What the servers did."""

    disks: list[list[tuple[float, Entry]]]
    """The entries of each server, ordered by time."""
    entries: dict[int, bytes]
    """What the log held in the end."""

    def acknowledged(self, at: float) -> dict[int, bytes]:
        """What the first server had told a client by then that the log holds."""
        sent = b"".join(entry.data for when, entry in self.disks[0] if entry.kind is Kind.REPLY and when < at)
        indexes = {int(index) for index in _ACKNOWLEDGED.findall(sent)}
        return {index: self.entries[index] for index in indexes & self.entries.keys()}


@asynccontextmanager
async def serving(folders: Sequence[Path], programs: Sequence[Path]) -> AsyncIterator[NatsLog]:
    """The log on servers in these folders, until the block ends; their names are the same each time."""
    net = loopback_network()
    hosts = [f"{net}.{number}" for number in range(1, len(folders) + 1)]

    async def routes() -> list[str]:
        return [f"{host}:{PORT + 1}" for host in hosts]

    servers = []
    for folder, host, program in zip(folders, hosts, programs, strict=True):
        cluster = nats_server.NatsCluster(advertise=f"{host}:{PORT + 1}", routes=routes, keeps=lambda: True)
        server = nats_server.NatsServer(
            folder,
            name=f"member-{len(servers)}",
            host=host,
            port=PORT,
            password=PASSWORD,
            cluster=cluster if len(hosts) > 1 else None,
        )
        server._program = str(program)
        servers.append(server)
    log = NatsLog([f"{host}:{PORT}" for host in hosts], password=PASSWORD, copies=len(hosts))
    try:
        await asyncio.gather(*(server.start() for server in servers))
        await log.start()
        yield log
    finally:
        await log.stop()
        await asyncio.gather(*(server.stop() for server in servers))


async def record(folder: Path, program: Path, members: int, messages: int) -> Recording:
    """Let clients write, drop the oldest third, and write again in a second life of the servers."""
    roots = [folder / f"member-{number}" for number in range(members)]
    for root in roots:
        (root / "log").mkdir(parents=True)
    programs = [traced(root, program) for root in roots]
    chance = random.Random(members)
    for life in range(2):
        async with serving([root / "log" for root in roots], [script for script, _ in programs]) as log:
            await read(log)  # it makes the stream

            async def write(writer: int, log: NatsLog = log, life: int = life) -> None:
                for number in range(messages):
                    name = f"{life}-{writer}-{number}"
                    data = name.encode() * (chance.choice(SIZES) // len(name) + 1)
                    while not await _proposed(log, name, data):
                        await asyncio.sleep(0.1)

            await asyncio.gather(*(write(writer) for writer in range(WRITERS)))
            if life == 0:
                await log.truncate(WRITERS * messages // 3)
            held = await read(log)
    disks = [list(entries(file, root / "log")) for root, (_, file) in zip(roots, programs, strict=True)]
    return Recording(disks, held)


async def _proposed(log: NatsLog, name: str, data: bytes) -> bool:
    try:
        await log.propose(name, data)
    except LogUnavailable:
        return False
    return True


async def read(log: NatsLog) -> dict[int, bytes]:
    """All that the log holds, by index."""
    found: dict[int, bytes] = {}
    async with asyncio.timeout(PATIENCE):
        while True:
            try:
                status = await log.status()
                break
            except LogUnavailable:  # who follows makes the stream, where there is none
                with contextlib.suppress(TimeoutError, LogTruncated):
                    await asyncio.wait_for(anext(log.follow(0)), 5)
        if 0 < status.first <= status.last:
            async for batch in log.follow(status.first - 1):
                found.update(batch)
                if status.last in found:
                    break
    return found


async def check(
    recording: Recording, folder: Path, program: Path, at: float, seed: str, *, strict: bool
) -> None:
    """Start servers on what is left of a power cut. Raises AssertionError for what is lost."""
    folders = []
    for number, done in enumerate(recording.disks):
        disk = Disk(journal=not strict)
        happened = [entry for when, entry in done if when < at]
        disk.play(happened)
        folders.append(folder / f"member-{number}")
        luck = f"{seed} {number}"
        disk.cut(folders[-1], Chance(luck) if strict else Journal(luck, len(happened)))
    async with serving(folders, [program] * len(folders)) as log:
        held = await read(log)
    promised = recording.acknowledged(at)
    lost = sorted(index for index in promised if held.get(index) != promised[index])
    assert not lost, (
        f"{len(lost)} of {len(promised)} acknowledged entries are lost or wrong, such as {lost[:5]}"
    )


async def cut(
    program: Path, folder: Path, *, members: int, cuts: int, seed: str, strict: bool, messages: int = 60
) -> list[str]:
    """Record, and cut so many times; returns what was found wrong.

    ``messages``: of each writer, in each life of the servers.
    """
    recording = await record(folder / "recorded", program, members, messages)
    chance = random.Random(seed)
    faults = []
    times = [when for when, entry in recording.disks[0] if entry.kind is Kind.REPLY]
    at_once = asyncio.Semaphore(AT_ONCE)

    async def one(number: int, at: float) -> None:
        state = folder / f"cut-{number}"
        async with at_once:
            state.mkdir()
            try:
                await check(recording, state, program, at, f"{seed} {number}", strict=strict)
            except (AssertionError, TimeoutError) as error:
                faults.append(f"{state}: {str(error) or 'the log does not answer'}")
                print(faults[-1], flush=True)
            else:
                shutil.rmtree(state)

    # Just after something was said.
    await asyncio.gather(*(one(number, chance.choice(times) + 0.000_001) for number in range(cuts)))
    return faults


def main() -> int:
    """The command."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--program", type=Path, default=nats_server._program())
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--cuts", type=int, default=100)
    parser.add_argument("--seed", default=str(time.time_ns()))
    parser.add_argument("--strict", action="store_true", help="a file system that promises what POSIX does")
    options = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="log-power-"))
    print(f"seed {options.seed}, in {folder}", flush=True)
    faults = asyncio.run(
        cut(
            options.program.resolve(),
            folder,
            members=options.members,
            cuts=options.cuts,
            seed=options.seed,
            strict=options.strict,
        )
    )
    print(f"{options.members} members, {options.cuts} power cuts, after {len(faults)} something was lost")
    return bool(faults)


if __name__ == "__main__":
    sys.exit(main())
