"""Kills at each step of a rename in a served folder: the file has a name, and each name has its tags."""

from __future__ import annotations

import itertools
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from tests.faults.durability.folder_crashes import COUNTDOWN
from tests.faults.durability.folder_steps import CREATE, NEW, OLD, State, Step, do, files_of, put
from tests.faults.durability.store_model import Violation
from tests.modes.folders.folder_server import folder_server, share_of
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import Lost, S3Client

WITH_FLAG = """
from bleepstore_backend_files.changes import exclusive_rename

if "COUNTDOWN" in os.environ:
    exclusive_rename._rename_with_flag = counted(exclusive_rename._rename_with_flag)
"""
WITH_LINKS = """
from bleepstore_backend_files.changes import exclusive_rename

exclusive_rename._function = None
"""
WITH_COPY = """
from bleepstore_backend_files.changes import renaming

renaming.rename = lambda *arguments: None
"""


class Case(NamedTuple):
    source: str
    key: str
    prelude: str
    replaces: bool = False


RENAMES: Mapping[str, Case] = {
    "plain": Case("a/k", "b/c/k", WITH_FLAG),
    "replace": Case("a/k", "k", WITH_FLAG, replaces=True),
    "links": Case("a/k", "b/k", WITH_LINKS),
    "into-folder": Case("k", "k/k", WITH_LINKS),
    "out-of-folder": Case("k/k", "k", WITH_FLAG),
    "copy": Case("a/k", "b/k", WITH_COPY),
    "copy-replace": Case("a/k", "k", WITH_COPY, replaces=True),
}


def kill_rename_at_each_step(
    directory: Path, name: str, *, workers: int = 1, first: int = 0, every: int = 1
) -> int:
    """Returns the number of kills. Raises Violation."""
    case = RENAMES[name]
    countdown = directory / "countdown"
    environ = {"COUNTDOWN": str(countdown)}
    server = folder_server(directory, workers=workers, prelude=COUNTDOWN + case.prelude, environ=environ)
    headers = {"x-amz-rename-source": case.source, "x-amz-client-token": "token"}
    rename = Step("PUT", f"/{case.key}?renameObject", State(), headers=headers)
    try:
        server.start()
        for kills in itertools.count():
            bucket = f"{name}-{kills}"
            with S3Client(server.port) as client:
                do(client, bucket, CREATE)
                do(
                    client,
                    bucket,
                    Step("PUT", f"/{case.source}", State(), NEW, {"x-amz-tagging": "secret=1"}),
                )
                if case.replaces:
                    do(client, bucket, put(case.key, OLD))
                countdown.write_bytes(bytes(first + kills * every))
                try:
                    do(client, bucket, rename)
                except Lost:
                    server.kill()
                else:
                    return kills
            countdown.unlink()
            _check(server.start(), bucket, case, rename)
    finally:
        server.kill()
    raise AssertionError("unreachable")


def _check(server: ServerProcess, bucket: str, case: Case, rename: Step) -> None:
    """Each name of the file has its tags at once, and a retry completes the rename."""
    folder = share_of(server) / bucket
    with S3Client(server.port) as client:
        for key in (case.key, case.source):
            answer = client.ask("GET", f"/{bucket}/{key}")
            if (answer.body == NEW) != (answer.headers.get("x-amz-tagging-count") == "1"):
                raise Violation(f"{bucket}/{key} has the tags of other bytes: {answer.headers}")
        do(client, bucket, rename)
        answer = client.ask("GET", f"/{bucket}/{case.key}")
    if files_of(folder) != {case.key: NEW} or answer.headers.get("x-amz-tagging-count") != "1":
        raise Violation(f"after a retry, {bucket} has {list(files_of(folder) or ())}: {answer.headers}")
    wait_for(lambda: not server.rows("SELECT * FROM intents"), "the end of all intents")
