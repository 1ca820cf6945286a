#!/usr/bin/env python3
"""Measures what notifications cost a PUT, and the delay of a target while another one does not work.

    python tests/performance/notifications.py [--puts 5000] [--rounds 9] [--seconds 20] [--rate 200]

It prints JSON. ``cpu_us`` is the server's CPU time for a PUT of 1 KB with 32 clients, in
microseconds. ``more_percent`` compares it with ``no_targets`` in the same round. Both are medians of rounds.

- ``no_targets``: the server has no targets,
- ``not_followed``: it has a target, but the bucket has no rules,
- ``stored``: each PUT stores an event, which waits because the target does not work,
- ``delivered``: each event is also sent to a webhook.

``delay_ms`` is the time from the reply to a PUT until its event arrives at a webhook, at ``--rate`` PUTs a
second. As many PUTs go to a bucket whose target accepts connections and never answers. Needs wrk.
"""

from __future__ import annotations

import argparse
import json
import os
import socket
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2]))

import wrk
from presigned import Presigner
from processes import cpu_seconds

from tests.faults.durability.event_consumer import Consumer
from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE
from tests.support.wire.s3_client import S3Client

CLIENTS = 32
WRITERS = 4
"""Threads that write to each bucket while the delay is measured."""
RULES = """<NotificationConfiguration><QueueConfiguration><Queue>arn:bleepstore:sqs::{}:webhook</Queue>
<Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>"""


class TimedConsumer(Consumer):
    """Records when the first event of each key arrives."""

    def __init__(self) -> None:
        self.arrivals: dict[str, float] = {}
        super().__init__()

    def take(self, message: dict[str, Any]) -> None:
        for record in message.get("Records", ()):
            self.arrivals.setdefault(record["s3"]["object"]["key"], time.monotonic())

    def wait_for(self, keys: int) -> None:
        """Wait until the events of this number of keys have arrived."""
        end = time.monotonic() + PATIENCE
        while len(self.arrivals) < keys:
            if time.monotonic() > end:
                raise SystemExit(f"only {len(self.arrivals)} of {keys} events arrived")
            time.sleep(0.02)


@contextmanager
def serving(urls: Mapping[str, str], buckets: Mapping[str, str | None]) -> Iterator[ServerProcess]:
    """A server with a webhook for each URL. ``buckets``: the name of the target that follows each one."""
    targets = {name: {"type": "webhook", "url": url} for name, url in urls.items()}
    with tempfile.TemporaryDirectory(prefix="bleepstore-notifications-") as folder:
        server = ServerProcess(Path(folder), settings={"notifications": {"targets": targets}}, forked=False)
        try:
            with S3Client(server.start().port) as client:
                for bucket, target in buckets.items():
                    assert client.ask("PUT", f"/{bucket}").status == 200
                    if target is not None:
                        rules = RULES.format(target)
                        skip = {"x-amz-skip-destination-validation": "true"}
                        assert (
                            client.ask("PUT", f"/{bucket}?notification", rules.encode(), skip).status == 200
                        )
            yield server
        finally:
            server.kill()


def cpu_of_put(server: ServerProcess, prefix: str, puts: int, consumer: TimedConsumer | None) -> float:
    """Microseconds for each PUT, including the delivery to ``consumer``."""
    assert server.process is not None
    signer = Presigner(server.url, FIRST.access_key, FIRST.secret_key)
    requests = [signer.request("PUT", f"photos/{prefix}/{n:08}") for n in range(puts)]
    arrived = 0 if consumer is None else len(consumer.arrivals)
    before = cpu_seconds([server.process.pid])
    load = wrk.run(server.url, requests, connections=CLIENTS, seconds=600, body=os.urandom(1024), once=True)
    assert not load.errors
    if consumer is not None:
        consumer.wait_for(arrived + load.requests)
    return 1e6 * (cpu_seconds([server.process.pid]) - before) / load.requests


def measure_cpu(consumer: TimedConsumer, dead: str, puts: int, rounds: int) -> dict[str, Any]:
    cases = {
        "no_targets": serving({}, {"photos": None}),
        "not_followed": serving({"live": consumer.url}, {"photos": None}),
        "stored": serving({"dead": dead}, {"photos": "dead"}),
        "delivered": serving({"live": consumer.url}, {"photos": "live"}),
    }
    costs: dict[str, list[float]] = {name: [] for name in cases}
    with ExitStack() as stack:
        servers = {name: stack.enter_context(case) for name, case in cases.items()}
        for number in range(rounds + 1):
            for name, server in servers.items():
                cost = cpu_of_put(server, str(number), puts, consumer if name == "delivered" else None)
                if number:  # the first round fills caches, and the window of the dead target
                    costs[name].append(cost)
    return {
        name: {
            "cpu_us": round(median(values)),
            "more_percent": round(
                median(
                    100 * (cost / plain - 1) for cost, plain in zip(values, costs["no_targets"], strict=True)
                )
            ),
        }
        for name, values in costs.items()
    }


def write(port: int, bucket: str, prefix: str, rate: float, seconds: float) -> dict[str, float]:
    """Write ``rate`` objects a second. Returns the time of the reply for each key."""
    replies = {}
    begun = time.monotonic()
    with S3Client(port) as client:
        for n in range(round(rate * seconds)):
            time.sleep(max(0, begun + n / rate - time.monotonic()))
            assert client.ask("PUT", f"/{bucket}/{prefix}-{n}", b"x").status == 200
            replies[f"{prefix}-{n}"] = time.monotonic()
    return replies


def measure_delay(consumer: TimedConsumer, dead: str, rate: float, seconds: float) -> dict[str, int]:
    consumer.arrivals.clear()
    with (
        serving({"live": consumer.url, "dead": dead}, {"live": "live", "dead": "dead"}) as server,
        ThreadPoolExecutor(2 * WRITERS) as pool,
    ):
        writers = {
            bucket: [
                pool.submit(write, server.port, bucket, f"{bucket}{n}", rate / WRITERS, seconds)
                for n in range(WRITERS)
            ]
            for bucket in ("live", "dead")
        }
        replies = {key: at for writer in writers["live"] for key, at in writer.result().items()}
        for writer in writers["dead"]:
            writer.result()
        consumer.wait_for(len(replies))
    delays = sorted(1000 * (consumer.arrivals[key] - at) for key, at in replies.items())
    shares = {"p50": 0.5, "p99": 0.99, "max": 1}
    return {name: round(delays[int(share * (len(delays) - 1))]) for name, share in shares.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--puts", type=int, default=5000)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--seconds", type=float, default=20)
    parser.add_argument("--rate", type=float, default=200)
    options = parser.parse_args()
    consumer = TimedConsumer()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        dead = f"http://127.0.0.1:{silent.getsockname()[1]}/"
        result = {
            "put": measure_cpu(consumer, dead, options.puts, options.rounds),
            "delay_ms": measure_delay(consumer, dead, options.rate, options.seconds),
        }
    consumer.close()
    print(json.dumps(result, indent=2))


if __name__ == "__main__":
    main()
