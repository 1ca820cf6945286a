#!/usr/bin/env python3
"""Compares the processor time of requests with and without a session token.

    python tests/performance/session_cost.py [--rounds 31] [--requests 2000]

Sixteen connections send requests for 1 KB, signed by botocore in headers or in the URL. The first account and
a user each sign with their permanent key, with a session without a policy, and with a session whose policy is
that of a table catalog. All cases take turns in each round. It prints JSON for each request and signer:

- ``cpu_us``: the processor time of the server for a request, as the median of the rounds,
- ``more_percent``: how much a session adds to the permanent key, as the median of the rounds.
"""

from __future__ import annotations

import argparse
import json
import socket
import sys
import tempfile
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Any

import boto3
from botocore.auth import S3SigV4Auth, S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

sys.path.append(str(Path(__file__).resolve().parents[2]))

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

BUCKET, FOLDER = "lake", "warehouse/sales/orders"
KEY = f"{FOLDER}/data/00000-0-part.parquet"
BODY = b"x" * 997 + b"end"
CONNECTIONS = 16
PERMANENT, PRESIGNED = "permanent key", "presigned GET"
ARN = f"arn:aws:s3:::{BUCKET}"
SESSION_POLICY = [
    {"Action": ["s3:PutObject", "s3:DeleteObject"], "Resource": [f"{ARN}/{FOLDER}/*"]},
    {"Action": "s3:ListBucket", "Resource": ARN, "Condition": {"StringLike": {"s3:prefix": f"{FOLDER}/*"}}},
    {"Action": "s3:GetBucketLocation", "Resource": ARN},
    {"Action": ["s3:GetObject", "s3:GetObjectVersion"], "Resource": [f"{ARN}/{FOLDER}/*"]},
]
USER_POLICY = [{"Action": "s3:*", "Resource": [ARN, f"{ARN}/*"]}]


def policy(statements: list[Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **s} for s in statements]})


def client(server: ServerProcess, service: str, keys: Credentials) -> Any:
    session = boto3.session.Session(keys.access_key, keys.secret_key, region_name=server.region)
    return session.client(service, endpoint_url=server.url)


def signers(server: ServerProcess) -> dict[tuple[str, str], Credentials]:
    """Create the object, the user and the sessions."""
    first = Credentials(FIRST.access_key, FIRST.secret_key)
    s3, iam = client(server, "s3", first), client(server, "iam", first)
    s3.create_bucket(Bucket=BUCKET)
    s3.put_object(Bucket=BUCKET, Key=KEY, Body=BODY)
    iam.create_user(UserName="catalog")
    iam.put_user_policy(UserName="catalog", PolicyName="lake", PolicyDocument=policy(USER_POLICY))
    key = iam.create_access_key(UserName="catalog")["AccessKey"]
    result = {}
    for name, parent in ("account", first), ("user", Credentials(key["AccessKeyId"], key["SecretAccessKey"])):
        result[name, PERMANENT] = parent
        role = {"RoleArn": "arn:aws:iam::123456789012:role/catalog", "RoleSessionName": "table"}
        for kind, more in ("session", {}), ("session with a policy", {"Policy": policy(SESSION_POLICY)}):
            keys = client(server, "sts", parent).assume_role(**role, **more)["Credentials"]
            result[name, kind] = Credentials(
                keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"]
            )
    return result


def signed(server: ServerProcess, case: str, keys: Credentials) -> bytes:
    method, body = ("PUT", BODY) if case == "PUT" else ("GET", b"")
    request = AWSRequest(method, f"{server.url}/{BUCKET}/{KEY}", data=body)
    (S3SigV4QueryAuth if case == PRESIGNED else S3SigV4Auth)(keys, "s3", server.region).add_auth(request)
    headers = {"Host": f"127.0.0.1:{server.port}", **request.prepare().headers}
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    return f"{method} {request.url.removeprefix(server.url)} HTTP/1.1\r\n{lines}\r\n".encode() + body


def cpu_ns(pid: int) -> int:
    """The processor time of all threads. ``/proc/PID/stat`` has it only in steps of 10 ms."""
    return sum(int(file.read_text().split()[0]) for file in Path(f"/proc/{pid}/task").glob("*/schedstat"))


def cpu_us(pid: int, connections: list[socket.socket], request: bytes, count: int) -> float:
    """Send the request about ``count`` times. Returns the processor time of the server for each."""
    end = BODY if request.startswith(b"GET") else b"\r\n\r\n"
    turns, before = max(1, count // len(connections)), cpu_ns(pid)
    for _ in range(turns):
        for connection in connections:
            connection.sendall(request)
        for connection in connections:
            reply = b""
            while not reply.endswith(end):
                reply += (received := connection.recv(65536))
                assert received, reply
                assert b"HTTP/1.1 200".startswith(reply[:12]), reply
    return (cpu_ns(pid) - before) / 1000 / turns / len(connections)


def measure(server: ServerProcess, options: argparse.Namespace) -> dict[str, Any]:
    assert server.process is not None
    keys, times = signers(server), defaultdict(list)
    with ExitStack() as stack:
        address = "127.0.0.1", server.port
        connections = [stack.enter_context(socket.create_connection(address)) for _ in range(CONNECTIONS)]
        for method in ("GET", PRESIGNED, "PUT"):
            count = options.requests // (4 if method == "PUT" else 1)
            for round_ in range(1 + options.rounds):
                for signer in list(keys)[:: -1 if round_ % 2 else 1]:
                    time = cpu_us(
                        server.process.pid, connections, signed(server, method, keys[signer]), count
                    )
                    if round_:  # the first round imports the code and fills the caches
                        times[method, *signer].append(time)
    results = {}
    for (method, name, kind), rounds in times.items():
        ratios = (time / base for time, base in zip(rounds, times[method, name, PERMANENT], strict=True))
        more = round(100 * median(ratios) - 100, 1)
        results[f"{method}, {name}, {kind}"] = {"cpu_us": round(median(rounds), 1), "more_percent": more}
    return dict(sorted(results.items()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--requests", type=int, default=2000, help="GETs of each case in a round")
    parser.add_argument("--rounds", type=int, default=31)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bleepstore-sessions-") as name:
        server = ServerProcess(
            Path(name) / "server", settings={"metadata": {"durability": "relaxed"}}, forked=False
        )
        try:
            print(json.dumps(measure(server.start(), options), indent=1))
        finally:
            server.kill()


if __name__ == "__main__":
    main()
