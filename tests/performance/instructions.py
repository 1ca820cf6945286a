"""Counts the instructions of a start and of small requests for two commits, and prints their ratios.

    make instructions [OLD=COMMIT] [NEW=COMMIT]

Each commit runs under valgrind with one worker, a new store and the default settings. Both use the Python and
the libraries of this environment. One connection sends signed requests for objects of 1 KB, one at a time.
The counts include all threads and the periodic work (``counted_server.py``), but not the kernel.
"""

from __future__ import annotations

import argparse
import hashlib
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from datetime import UTC, datetime
from http.client import HTTPResponse
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlencode

from tests.performance import counted_server
from tests.support.accounts import FIRST
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.commit_code import export, sources_of
from tests.support.repository import ROOT
from tests.support.waiting import wait_for
from tests.support.wire.sigv4_by_hand import Signer


class Case(NamedTuple):
    """A request. ``{key}`` in its target is replaced."""

    method: str
    target: str
    body: bytes = b""
    signer: str = "root"
    """A key of ``CountedServer.signers``."""
    is_presigned: bool = False


CASES = {
    "PUT": Case("PUT", "/bucket/{key}", b"x" * 1000),
    "GET": Case("GET", "/bucket/{key}"),
    "HEAD": Case("HEAD", "/bucket/{key}"),
    "presigned GET": Case("GET", "/bucket/{key}", is_presigned=True),
    "GET by a user": Case("GET", "/bucket/{key}", signer="user"),
    "listing": Case("GET", "/bucket?list-type=2&max-keys=10&prefix={key:.8}"),  # ten keys
    "overwrite": Case("PUT", "/bucket/{key}", b"y" * 1000),
    "DELETE": Case("DELETE", "/bucket/{key}"),
    "refusal": Case("GET", "/refused/{key}", signer="wrong"),
}
USER_POLICY = {
    "Version": "2012-10-17",
    "Statement": [
        {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::bucket"},
        {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::bucket/*"},
    ],
}
HOST = "127.0.0.1"
REQUESTS_PER_STEP = 125
STEPS = 4
"""Each case takes one second on the clock of the server, so all have the same periodic work."""
WARM_UP = 20
"""Requests of each case that import its code and fill the caches."""
TIMEOUT = 900.0
QUIET_TIME = 0.05
"""Seconds without a running thread after which the server is idle."""


class CountedServer:
    """A running ``counted_server.py``, and one connection to it."""

    def __init__(self, pid: int, folder: Path, commands: socket.socket, connection: socket.socket) -> None:
        self._pid = pid
        self._folder = folder
        self._commands = commands
        self._connection = connection
        self._now = float(counted_server.EPOCH)
        root = Signer(FIRST.access_key, FIRST.secret_key)
        self.signers = {
            "root": root,
            "wrong": replace(root, secret_key="wrong"),
            "iam": replace(root, service="iam"),
        }

    def request(self, case: Case, **headers: str) -> bytes:
        """Send head and body at once to a waiting server, so that it always takes the same steps."""
        method = case.method
        target = case.target
        signer = self.signers[case.signer]
        now = datetime.fromtimestamp(self._now, UTC)
        headers["Host"] = HOST
        if method in ("PUT", "POST"):
            headers["Content-Length"] = str(len(case.body))
        if case.is_presigned:
            target = _in_order_of_crt(signer.presign(method, HOST, target, at=now))
        else:
            payload = hashlib.sha256(case.body).hexdigest()
            headers = signer.sign(method, target, headers, payload, at=now).headers

        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        wait_for(lambda: not {"R", "D"} & set(self._thread_states()), "a waiting server")
        self._connection.sendall(f"{method} {target} HTTP/1.1\r\n{lines}\r\n".encode() + case.body)
        with HTTPResponse(self._connection, method=method) as reply:
            reply.begin()
            content = reply.read()
        if reply.status not in ((403,) if case.signer == "wrong" else (200, 204)):
            raise RuntimeError(f"{method} {target}: {reply.status} {content!r}")
        return content

    def add_user(self) -> None:
        """Create a user with USER_POLICY, and add its key to ``signers``."""
        self._call_iam("CreateUser")
        self._call_iam("PutUserPolicy", PolicyName="read", PolicyDocument=json.dumps(USER_POLICY))
        document = self._call_iam("CreateAccessKey")
        elements = dict(re.findall(r"<(\w+)>([^<]+)<", document))
        self.signers["user"] = Signer(elements["AccessKeyId"], elements["SecretAccessKey"])

    def _call_iam(self, action: str, **parameters: str) -> str:
        form = urlencode({"Action": action, "Version": "2010-05-08", "UserName": "reader", **parameters})
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        return self.request(Case("POST", "/", form.encode(), signer="iam"), **headers).decode()

    def step(self) -> None:
        """Advance the clock, and wait for the work that became due."""
        self._command(b"s")
        self._now += counted_server.STEP
        self._wait_until_idle()

    def count(self) -> int:
        """The instructions so far, or 0 without valgrind."""
        self._command(b"c")
        total = 0
        for file in self._folder.glob("count.*"):
            total += int(file.read_bytes().rpartition(b"summary:")[2])
            file.unlink()
        return total

    def _command(self, command: bytes) -> None:
        self._wait_until_idle()
        self._commands.sendall(command)
        if not self._commands.recv(1):
            raise RuntimeError("the server has ended")

    def _thread_states(self) -> list[str]:
        """The state of each thread, and how often it has waited."""
        text = ""
        for file in Path(f"/proc/{self._pid}/task").glob("*/status"):
            with suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
                text += file.read_text()
        return re.findall(r"^(?:State|voluntary_ctxt_switches):\s+(\w+)", text, re.MULTILINE)

    def _wait_until_idle(self) -> None:
        def is_idle() -> bool:
            before = self._thread_states()
            time.sleep(QUIET_TIME)
            return self._thread_states() == before and not {"R", "D"} & set(before)

        wait_for(is_idle, "an idle server")


def _in_order_of_crt(target: str) -> str:
    """A presigned URL as boto3 writes it if ``awscrt`` is installed: its query is not sorted."""
    *first, expires, signed_headers, signature = target.split("&")
    return "&".join([*first, signed_headers, expires, signature])


@contextmanager
def running(code: Mapping[str, str], folder: Path, valgrind: str | None) -> Iterator[CountedServer]:
    """Start a server with its files in a new folder. Raises RuntimeError with its output if it fails."""
    folder.mkdir()
    log = folder / "log"
    counting = (
        valgrind,
        "--tool=cachegrind",
        "--cache-sim=no",
        "--cachegrind-out-file=count.%p",
        "--vgdb=no",
    )
    variables = {"PYTHONHASHSEED": "0", "PYTHONUNBUFFERED": "1", "HOME": str(folder), "PATH": os.defpath}
    variables |= {
        "BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key,
        "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key,
    }
    variables |= {"MINIO_CONSOLE_ADDRESS": ":0", **code}
    with ExitStack() as stack:
        commands, inherited = map(stack.enter_context, socket.socketpair())
        commands.settimeout(TIMEOUT)
        program = sys.executable, "-P", counted_server.__file__, str(inherited.fileno())
        process = subprocess.Popen(
            [*(counting if valgrind else ()), *program, "serve", "data", "--port", "0", "--workers", "1"],
            cwd=folder,
            env=variables,
            stdin=subprocess.DEVNULL,
            stdout=stack.enter_context(log.open("wb")),
            stderr=subprocess.STDOUT,
            pass_fds=[inherited.fileno()],
        )
        stack.callback(process.wait)
        stack.callback(process.kill)
        inherited.close()

        def ports() -> list[str]:
            if process.poll() is not None:
                raise RuntimeError("the server has ended")
            return re.findall(r"endpoint +http://\S+:(\d+)\n", log.read_text())

        try:
            address = "127.0.0.1", int(wait_for(ports, "the start", TIMEOUT)[0])
            connection = stack.enter_context(socket.create_connection(address, TIMEOUT))
            yield CountedServer(process.pid, folder, commands, connection)
        except (OSError, RuntimeError) as error:
            raise RuntimeError(f"{error}\n{log.read_text()[-4000:]}") from error


def measure(server: CountedServer, requests_per_step: int) -> dict[str, float]:
    """The instructions of the start, of one request of each case, and of one object in a fork."""

    def send(case: str, numbers: Sequence[int]) -> None:
        request = CASES[case]
        for number in numbers:
            target = request.target.format(key=f"key-{number:05}")
            server.request(request._replace(target=target))

    counts: dict[str, float] = {"start": server.count()}
    server.request(Case("PUT", "/bucket"))
    server.add_user()
    for case in CASES:
        send(case, range(WARM_UP))
        for _ in range(STEPS):
            server.step()
    before = server.count()
    for case in CASES:
        for step in range(STEPS):
            send(case, range(step * requests_per_step, (step + 1) * requests_per_step))
            server.step()
        after = server.count()
        counts[case] = (after - before) / (STEPS * requests_per_step)
        before = after
    send("PUT", range(STEPS * requests_per_step))
    for name in ("first", "second"):  # the first fork imports the code, and the second one is counted
        before = server.count()
        server.request(Case("PUT", f"/{name}"), **{"X-Tigris-Fork-Source-Bucket": "bucket"})
    counts["fork"] = (server.count() - before) / (STEPS * requests_per_step)
    return counts


def compare(commits: Sequence[str], valgrind: str) -> list[dict[str, float]]:
    """The counts of each commit. Raises RuntimeError."""

    def count(code: Mapping[str, str], folder: Path) -> dict[str, float]:
        with running(code, folder / "counted", valgrind) as server:
            return measure(server, REQUESTS_PER_STEP)

    with tempfile.TemporaryDirectory(prefix="bleepstore-") as name, ThreadPoolExecutor() as threads:
        folders = [Path(name, str(index)) for index in range(len(commits))]  # their paths have one length
        codes = [export(commit, folder / "code") for commit, folder in zip(commits, folders, strict=True)]
        for code, folder in zip(codes, folders, strict=True):
            with running(code, folder / "first", None) as server:  # it writes the files with bytecode
                measure(server, 1)
        return list(threads.map(count, codes, folders))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--old", default=LAST_RELEASE, help="default: the last release, %(default)s")
    parser.add_argument("--new", default="HEAD", help="default: HEAD, without changes that are not committed")
    options = parser.parse_args()
    valgrind = shutil.which("valgrind") or shutil.which(ROOT / ".tools/valgrind/bin/valgrind")
    if valgrind is None:
        parser.error("valgrind is missing: `make instructions` installs it")
    names = []
    for commit in (options.old, options.new):
        if (sources := sources_of(commit)) is None:
            parser.error(f"git cannot export {commit}: use a clone that has this commit")
        names.append(sources.name)
    try:
        old, new = compare(names, valgrind)
    except RuntimeError as error:
        sys.exit(f"the instructions cannot be counted: {error}")
    print(f"| instructions | old: {names[0]:.8} | new: {names[1]:.8} | new / old |\n|---|--:|--:|--:|")
    for case in old:
        print(f"| {case:13} | {old[case]:13,.0f} | {new[case]:13,.0f} | {new[case] / old[case]:9.4f} |")


if __name__ == "__main__":
    main()
