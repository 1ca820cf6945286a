"""Kill a server again and again while it writes objects and delivers their events to a webhook.

    python -m tests.faults.durability.event_kills [--kills N] [--rate N] [--workers 1 2] [--seed TEXT]

``--rate``: writes per second. The event of each acknowledged write must arrive at least once, the events of
one key in order, and none for a write that failed. A write whose reply was lost has an event exactly if its
object exists.
"""

from __future__ import annotations

import argparse
import random
import tempfile
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from tests.faults.durability.event_consumer import BUCKET, Consumer, Writer
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client

WRITERS = 8
RULES = """<NotificationConfiguration><QueueConfiguration><Queue>arn:bleepstore:sqs::jobs:webhook</Queue>
<Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>"""


class Violation(Exception):
    """An event is missing, wrong, or too early."""


@dataclass(frozen=True)
class Report:
    """What was checked."""

    acknowledged: int
    refused: int
    repeated: int
    """Events that arrived more than once."""


def run(
    directory: Path, *, kills: int, rate: float, seed: str, workers: int = 1, life: float = 1.0
) -> Report:
    """``life``: seconds until the next kill, at most. Raises Violation."""
    consumer = Consumer()
    chance = random.Random(seed)
    settings = {"notifications": {"targets": {"jobs": {"type": "webhook", "url": consumer.url}}}}
    server = ServerProcess(directory, workers=workers, settings=settings)
    writers = [Writer(f"w{n}", rate / WRITERS, seed) for n in range(WRITERS)]
    try:
        with S3Client(server.start().port) as client:
            assert client.ask("PUT", f"/{BUCKET}").status == 200
            assert client.ask("PUT", f"/{BUCKET}?notification", RULES.encode()).status == 200
        for _ in range(kills):
            ended = threading.Event()
            with ThreadPoolExecutor(WRITERS) as pool:
                running = [pool.submit(writer.run, server.port, ended) for writer in writers]
                planned = chance.uniform(0.05, life)
                writes = sum(one.count for one in writers) + planned * rate
                latest = time.monotonic() + 20
                ended.wait(planned)
                while sum(one.count for one in writers) < writes and time.monotonic() < latest:
                    ended.wait(0.002)
                server.kill()
                ended.set()
            for one in running:
                one.result()
            server.start()
        return _check(server.port, consumer, writers)
    finally:
        server.kill()
        consumer.close()


def _check(port: int, consumer: Consumer, writers: Sequence[Writer]) -> Report:
    acknowledged = {write for writer in writers for write in writer.acknowledged}
    never = {key for writer in writers for key in writer.refused}
    refused = len(never)
    with S3Client(port) as client:
        for key in {key for writer in writers for key in writer.unknown}:
            answer = client.ask("HEAD", f"/{BUCKET}/{key}")
            if answer.status == 200:
                acknowledged.add((key, answer.etag))
            else:
                never.add(key)
    with suppress(TimeoutError):
        wait_for(lambda: acknowledged <= consumer.arrived())
    if missing := acknowledged - consumer.arrived():
        raise Violation(f"{len(missing)} of {len(acknowledged)} events are missing: {sorted(missing)[:5]}")
    if wrong := never & {key for key, _ in consumer.arrived()}:
        raise Violation(f"events arrived for objects that were never stored: {sorted(wrong)[:5]}")
    consumer.close()
    for key, sequencers in consumer.order.items():
        if sequencers != sorted(sequencers):
            raise Violation(f"the events of {key} arrived in the order {sequencers}")
    repeated = sum(count > 1 for count in consumer.writes.values())
    return Report(acknowledged=len(acknowledged), refused=refused, repeated=repeated)


def main(arguments: Sequence[str] | None = None) -> None:
    """The command."""
    parser = argparse.ArgumentParser(
        description="Kill a server that delivers events, and look for each event."
    )
    parser.add_argument("--kills", type=int, default=50)
    parser.add_argument("--rate", type=float, default=200)
    parser.add_argument("--workers", type=int, nargs="+", default=[1, 2])
    parser.add_argument("--seed", default=str(time.time_ns()))
    options = parser.parse_args(arguments)
    print(f"seed {options.seed}", flush=True)
    for workers in options.workers:
        with tempfile.TemporaryDirectory(prefix="bleepstore-events-") as folder:
            began = time.monotonic()
            seed = f"{options.seed} {workers}"
            report = run(Path(folder), kills=options.kills, rate=options.rate, seed=seed, workers=workers)
            seconds = time.monotonic() - began
            print(f"workers={workers}: {options.kills} kills, {report}, {seconds:.0f} s", flush=True)


if __name__ == "__main__":
    main()
