#!/usr/bin/env python3
"""Measures the GETs of many users, each of which has its own policy.

    python tests/performance/many_users.py [--commit COMMIT] [--users 1 1000 10000]
    python tests/performance/many_users.py [--commit COMMIT] --configured 1000

Random users send GETs of 1 KB, signed in headers, on one connection. It prints JSON for each number of users:

- ``cpu_us``: the processor time of the server for a GET, as the median of the rounds,
- ``first_cpu_us``: the same for the first GET of a user, which compiles its policy and records the use of its
  key,
- ``memory_mb``: of the server after all these users have sent a request.

With ``--configured``, the users are in a configuration file in YAML, each with a key, a group and a policy.
It prints the seconds that pass (``s``), and the processor time (``cpu_s``), as medians of the rounds:

- ``start``: of a server whose users are unchanged, until it is ready,
- ``user_list``: of ``bleepstore user list``, with the processor time of both the command and the server.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import random
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from statistics import median
from typing import Any

import yaml
from bleepstore.auth.users.iam_records import KeyRecord, UserRecord, key_document
from bleepstore.auth.users.key_file import KeyFile
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums
from bleepstore.sqlite.schema import connect

sys.path.append(str(Path(__file__).resolve().parents[2]))

from processes import cpu_seconds, resident

from tests.support.accounts import FIRST
from tests.support.commands import command
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client
from tests.support.wire.sigv4_by_hand import Signer

KB = 1000
BODY = b"x" * (KB - 3) + b"end"


def policy(name: str) -> str:
    actions = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"]
    objects = {"Action": actions, "Resource": [f"arn:aws:s3:::lake/{top}/*" for top in (name, "shared")]}
    prefix = {"StringLike": {"s3:prefix": f"{name}/*"}}
    listing = {"Action": "s3:ListBucket", "Resource": "arn:aws:s3:::lake", "Condition": prefix}
    statements = [{"Effect": "Allow", **statement} for statement in (objects, listing)]
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def add_users(data: Path, count: int) -> list[Signer]:
    """Write users into the database of a stopped server, which is much faster than the IAM API."""
    key_file, signers, documents = KeyFile(None, data), [], []
    for number in range(count):
        name, access_key = f"user-{number}", f"AKIA{number:016}"
        secret, made_from = key_file.new_secret(access_key, "salt", make=True)
        key = KeyRecord(id=access_key, created=1, salt="salt", made_from=made_from)
        user = UserRecord(name=name, id=f"AIDA{number}", created=1, keys=[key], policies={"p": policy(name)})
        documents += [(user.document(name), user.dump()), (key_document(access_key), name.encode())]
        signers.append(Signer(access_key, secret.reveal()))
    with contextlib.closing(connect(data / "metadata.db", read_only=False)) as database, database:
        maintain_checksums(database)
        database.execute("BEGIN")
        database.executemany("INSERT INTO iam (name, seq, body) VALUES (?, 1, ?)", documents)
    return signers


def request(signer: Signer, port: int) -> bytes:
    headers = signer.sign("GET", "/lake/shared/key", {"Host": f"127.0.0.1:{port}"}).headers
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    return f"GET /lake/shared/key HTTP/1.1\r\n{lines}\r\n".encode()


def cpu_us(server: ServerProcess, requests: Sequence[bytes]) -> float:
    """Send the requests. Returns the processor time of the server for each."""
    assert server.process is not None
    before = cpu_seconds([server.process.pid])
    with socket.create_connection(("127.0.0.1", server.port)) as connection:
        for sent in requests:
            connection.sendall(sent)
            reply = b""
            while not reply.endswith(BODY):
                reply += (received := connection.recv(65536))
                assert received, reply
                assert b"HTTP/1.1 200".startswith(reply[:12]), reply
    return 1e6 * (cpu_seconds([server.process.pid]) - before) / len(requests)


def measure(server: ServerProcess, options: argparse.Namespace) -> dict[int, Any]:
    with S3Client(server.start().port) as client:
        assert client.ask("PUT", "/lake").status == 200
        assert client.ask("PUT", "/lake/shared/key", BODY).status == 200
    server.stop()
    signers = add_users(server.directory / "data", max(options.users))
    server.start()
    assert server.process is not None
    requests = [request(signer, server.port) for signer in signers]
    results: dict[int, Any] = {}
    known = 0
    for count in sorted(set(options.users)):
        first, known = cpu_us(server, requests[known:count]), count
        time.sleep(0.3)  # each recorded use of a key makes the server read the users again
        cpu_us(server, requests[:count])
        results[count] = {"memory_mb": resident([server.process.pid]) // 10**6}
        if count >= 1000:  # the processor time has a resolution of 10 ms
            results[count]["first_cpu_us"] = round(first)
    rounds = [
        {count: cpu_us(server, random.choices(requests[:count], k=options.gets)) for count in results}
        for _ in range(options.rounds)
    ]
    return {n: {"cpu_us": round(median(round_[n] for round_ in rounds)), **results[n]} for n in results}


def write_configuration(server: ServerProcess, count: int) -> Path:
    path = server.configure()
    users = [
        {
            "access_key": name,
            "secret_key": f"secret-of-{name}",
            "groups": ["all"],
            "policy": json.loads(policy(name)),
        }
        for name in (f"user-{number}" for number in range(count))
    ]
    settings = {**json.loads(path.read_text()), "groups": {"all": None}, "users": users}
    path.write_text(yaml.safe_dump(settings))
    return path


def seconds_of(work: Callable[[], object]) -> tuple[float, float]:
    """The time that passes, and the processor time of all child processes."""

    def children() -> float:
        return cpu_seconds([os.getpid()]) - time.process_time()

    begun, before = time.monotonic(), children()
    work()
    return time.monotonic() - begun, children() - before


def measure_configured(server: ServerProcess, count: int, rounds: int) -> dict[str, Any]:
    configuration = ("--config", str(write_configuration(server, count)))
    server.arguments = ("serve", str(server.data), *configuration, "--port", "0", "--workers", "1")

    def start() -> None:
        with S3Client(server.start().port) as client:
            wait_for(
                lambda: client.ask("GET", "/_bleepstore/health/ready").status == 200, "the server to be ready"
            )

    def list_users() -> None:
        keys = {
            "BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key,
            "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key,
        }
        arguments = [*command(), "user", "list", "--endpoint", server.url]
        output = subprocess.check_output(arguments, env={**environment(), **server.code, **keys})
        assert output.count(b"group all") == count

    start()
    listings = [seconds_of(list_users) for _ in range(rounds)]
    starts = []
    for _ in range(rounds):
        server.stop()
        starts.append(seconds_of(start))
    assert server.process is not None
    results: dict[str, Any] = {"users": count, "memory_mb": resident([server.process.pid]) // 10**6}
    for name, times in ("start", starts), ("user_list", listings):
        elapsed, cpu = (round(median(column), 2) for column in zip(*times, strict=True))
        results[name] = {"s": elapsed, "cpu_s": cpu}
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--users", type=int, nargs="+", default=[1, 1000, 10_000])
    parser.add_argument("--gets", type=int, default=2500, help="in each round, for each number of users")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--configured", type=int, metavar="USERS", help="measure the start and `user list`")
    parser.add_argument("--commit", help="measure the code of this commit")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bleepstore-users-") as name:
        server = ServerProcess(
            Path(name) / "server", settings={"metadata": {"durability": "relaxed"}}, forked=False
        )
        if options.commit:
            server.code = environment_of(options.commit, Path(name) / "code")
        try:
            if options.configured:
                print(json.dumps(measure_configured(server, options.configured, options.rounds), indent=1))
            else:
                print(json.dumps(measure(server, options), indent=1))
        finally:
            server.kill()


if __name__ == "__main__":
    main()
