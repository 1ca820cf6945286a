#!/usr/bin/env python3
"""Compares the CPU time for GET, HEAD and PUT of 1 KB with that of an earlier commit.

    python tests/performance/bench_small_reads.py [--commit COMMIT] [--keys 20000]

minio-go signs the requests in their headers and chooses keys at random. It uses the key of an account, and
the key of an IAM user whose policy allows reading the bucket. The earlier commit runs with the same Python
and the same libraries.

This is a tool for developers. It writes to ``build/benchmarks``, because the manual compares only with peers.
"""

from __future__ import annotations

import json
from dataclasses import replace
from functools import partial

import buckets
import report
import sdk_load
from bench import BUCKET, ROOT, Bench, arguments
from figures import Figure
from sdk_requests import GET, HEAD, PUT
from servers import BleepStore, Server

SIZE = 1024
POLICY = {
    "Version": "2012-10-17",
    "Statement": [
        {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": f"arn:aws:s3:::{BUCKET}"},
        {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{BUCKET}/*"},
    ],
}


def as_user(server: Server) -> Server:
    """Create an IAM user with POLICY, and return the server with the keys of this user."""
    iam = buckets.client(server, "iam")
    iam.create_user(UserName="reader")
    iam.put_user_policy(UserName="reader", PolicyName="read", PolicyDocument=json.dumps(POLICY))
    key = iam.create_access_key(UserName="reader")["AccessKey"]
    return replace(server, access_key=key["AccessKeyId"], secret_key=key["SecretAccessKey"])


def add_commit(bench: Bench, commit: str) -> None:
    """Start a server with the code of the commit, and the settings of the first server."""
    first = bench.servers[0]
    if not isinstance(first, BleepStore):
        raise SystemExit("--servers: the first server must be BleepStore")
    earlier = BleepStore(commit, bench.directory / "earlier", workers=first.workers, settings=first.settings)
    earlier.use_commit(commit)
    bench.servers.append(earlier)
    bench.start(earlier)


def cpu_cell(figure: Figure | None, first: Figure | None) -> str:
    """The usual cell with its count, and how much the CPU time of the first server differs."""
    text = report.cell_with_count(figure, first)
    if figure and first and figure is not first and figure.cpu and first.cpu:
        text += f" · **{100 * (first.cpu / figure.cpu - 1):+.0f} %**"
    return text


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore:1"], seconds=1.0, rounds=4, output=ROOT / "build/benchmarks")
    parser.add_argument("--commit", default="bc53116", help="the commit to compare with")
    parser.add_argument("--keys", type=int, default=20_000)
    options = parser.parse_args()
    with Bench(options, generator=sdk_load.version()) as bench:
        add_commit(bench, options.commit)
        signers = {"account": bench.servers, "IAM user": [as_user(server) for server in bench.servers]}
        load = partial(sdk_load.run, size=SIZE, objects=options.keys, seconds=options.seconds)
        for server in signers["account"]:
            sdk_load.fill(server, SIZE, options.keys)
        for server in signers["IAM user"]:
            load(server, GET)  # imports the code, and fills the caches
        for round_ in bench.turns():
            for signer, servers in signers.items():
                for request in (GET, HEAD, PUT) if signer == "account" else (GET, HEAD):
                    for server in servers[:: -1 if round_ % 2 else 1]:
                        case = f"{request.case('1 KB')}, {signer}"
                        bench.run(server, case, round_, partial(load, server, request))
        bench.notes.append(
            f"{sdk_load.CLIENTS} clients use random keys of {options.keys:,}, with signatures in headers. "
            "The IAM user has a policy with two statements. Each cell shows the throughput, the CPU time "
            "of the server per request, and the number of requests in all rounds. The bold figure is the "
            "change of the CPU time from this server to the first one."
        )
        figures = bench.found()
        text = report.table(figures, [server.name for server in bench.servers], cpu_cell)
        report.write(bench, "small_reads", "Small reads", text, figures)


if __name__ == "__main__":
    main()
