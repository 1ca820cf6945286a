"""The processor time that the label of a file adds to a PUT. Linux only.

    python tests/performance/labels.py

Two servers with ``storage.local.labels`` and two without get the same requests in turns, so that other load
on the machine affects all alike. The default is the worst case: the smallest object that has a file, an
unsigned body, and a label that does not fit into the inode.
"""

from __future__ import annotations

import argparse
import contextlib
import http.client
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
from botocore.config import Config

sys.path.append(str(Path(__file__).resolve().parents[2]))

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

CONNECTIONS, PUTS = 2, 4
"""Each connection sends ``PUTS`` requests in a turn."""


class Measured:
    """A server, and the microseconds for a PUT in each of its turns."""

    def __init__(self, server: ServerProcess, key_bytes: int) -> None:
        assert server.process is not None
        self._threads = Path(f"/proc/{server.process.pid}/task")
        self._port = server.port
        self.turns: list[float] = []
        s3 = boto3.client(
            "s3",
            endpoint_url=server.url,
            region_name=server.region,
            aws_access_key_id=FIRST.access_key,
            aws_secret_access_key=FIRST.secret_key,
            config=Config(signature_version="s3v4"),
        )
        s3.create_bucket(Bucket="labels")
        keys = (f"{number}".ljust(key_bytes, "k") for number in range(CONNECTIONS))
        urls = (s3.generate_presigned_url("put_object", {"Bucket": "labels", "Key": key}) for key in keys)
        self._targets = [url.removeprefix(server.url) for url in urls]

    def _nanoseconds(self) -> int:
        return sum(int(path.read_text().split()[0]) for path in self._threads.glob("*/schedstat"))

    def _send(self, target: str, body: bytes) -> None:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self._port)) as connection:
            for _ in range(PUTS):
                connection.request("PUT", target, body)
                reply = connection.getresponse()
                assert (reply.status, reply.read()) == (200, b"")

    def turn(self, pool: ThreadPoolExecutor, body: bytes) -> None:
        before = self._nanoseconds()
        list(pool.map(lambda target: self._send(target, body), self._targets))
        self.turns.append((self._nanoseconds() - before) / 1000 / CONNECTIONS / PUTS)


@contextlib.contextmanager
def running(*, labels: bool) -> Iterator[ServerProcess]:
    with tempfile.TemporaryDirectory() as folder:
        server = ServerProcess(
            Path(folder), settings={"storage": {"local": {"labels": labels}}}, forked=False
        )
        try:
            yield server.start()
        finally:
            server.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description="The processor time that a label adds to a PUT.")
    parser.add_argument("--kib", type=int, default=65, help="size of an object")
    parser.add_argument("--key", type=int, default=100, help="length of a key")
    parser.add_argument("--seconds", type=float, default=20)
    options = parser.parse_args()
    body = os.urandom(options.kib * 1024)
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(CONNECTIONS) as pool:
        order = (True, False, False, True)
        servers = [Measured(stack.enter_context(running(labels=labels)), options.key) for labels in order]
        end = time.monotonic() + options.seconds
        while time.monotonic() < end:
            for server in servers:
                server.turn(pool, body)
    turns = list(zip(*(server.turns for server in servers), strict=True))
    plain = statistics.median((b + c) / 2 for _, b, c, _ in turns)
    added = [(a + d - b - c) / 2 for a, b, c, d in turns]
    low, median, high = statistics.quantiles(added)
    error = 1.57 * (high - low) / len(added) ** 0.5  # 95 % interval of a median
    print(f"{plain:.0f} us a PUT; a label adds {median:.0f} ± {error:.0f} us ({median / plain:.1%})")


if __name__ == "__main__":
    main()
