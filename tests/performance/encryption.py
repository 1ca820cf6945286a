#!/usr/bin/env python3
"""Compares a bucket with default encryption (SSE-S3) and one without, on the same server.

    python tests/performance/encryption.py [--rounds 9] [--seconds 2] [--only "GET 1 KB"]

In each round, wrk loads one bucket and then the other, in alternating order. It prints JSON with the medians
of the rounds: the requests per second of both buckets, ``ratio`` of these, and ``cpu_ratio``, which is the
same for the server's CPU time and depends less on other programs. Needs wrk.
"""

from __future__ import annotations

import argparse
import base64
import hashlib
import json
import os
import sys
import tempfile
from pathlib import Path
from statistics import median

sys.path.append(str(Path(__file__).resolve().parents[2]))

import wrk
from presigned import Presigner
from processes import cpu_seconds

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.wire.s3_client import S3Client

CLIENTS = 32
KEYS = 64
BUCKETS = ("plain", "crypt")
CASES = {
    "GET 1 KB": ("GET", 1024),
    "PUT 1 KB": ("PUT", 1024),
    "GET 1 MB": ("GET", 1024**2),
    "PUT 1 MB": ("PUT", 1024**2),
}
DEFAULT = b"""<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>
<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>
</ServerSideEncryptionConfiguration>"""


def load(server: ServerProcess, bucket: str, method: str, body: bytes, seconds: float) -> tuple[float, float]:
    """Requests per second, and per second of the server's CPU time."""
    assert server.process is not None
    signer = Presigner(server.url, FIRST.access_key, FIRST.secret_key)
    requests = [signer.request(method, f"{bucket}/{len(body)}/{n}") for n in range(KEYS)]
    os.sync()
    before = cpu_seconds([server.process.pid])
    sent = body if method == "PUT" else None
    result = wrk.run(server.url, requests, connections=CLIENTS, seconds=seconds, body=sent)
    assert not result.errors
    return result.requests / result.seconds, result.requests / (cpu_seconds([server.process.pid]) - before)


def measure(server: ServerProcess, case: str, rounds: int, seconds: float) -> dict[str, float]:
    method, size = CASES[case]
    body = os.urandom(size)
    with S3Client(server.port) as client:
        for bucket in BUCKETS:
            for n in range(KEYS):
                reply = client.ask("PUT", f"/{bucket}/{size}/{n}", body)
                assert ("x-amz-server-side-encryption" in reply.headers) == (bucket == "crypt")
    results = []
    for number in range(rounds):
        order = reversed(BUCKETS) if number % 2 else BUCKETS
        results.append({bucket: load(server, bucket, method, body, seconds) for bucket in order})
    return {
        "plain": round(median(one["plain"][0] for one in results)),
        "encrypted": round(median(one["crypt"][0] for one in results)),
        "ratio": round(median(one["crypt"][0] / one["plain"][0] for one in results), 3),
        "cpu_ratio": round(median(one["crypt"][1] / one["plain"][1] for one in results), 3),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--only", nargs="+", choices=CASES, default=CASES)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bleepstore-encryption-") as folder:
        server = ServerProcess(Path(folder), forked=False)
        try:
            with S3Client(server.start().port) as client:
                for bucket in BUCKETS:
                    assert client.ask("PUT", f"/{bucket}").status == 200
                md5 = {"content-md5": base64.b64encode(hashlib.md5(DEFAULT).digest()).decode()}
                assert client.ask("PUT", "/crypt?encryption", DEFAULT, md5).status == 200
            results = {case: measure(server, case, options.rounds, options.seconds) for case in options.only}
        finally:
            server.kill()
    print(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
