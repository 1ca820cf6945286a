"""Kills a command at one step of its work. :func:`arm` runs in the process of the command, before it starts.

A step is a series of patterns. They are matched in order against the events of the process, such as::

    before PUT /bucket/prefix/points/0000000002 ...     the start of a request
    after DELETE /bucket/prefix/blobs/...               its response has arrived
    before PUT /mnt/target/points/0000000002            a link or a rename, which gives a file its name
    sqlite3.connect /data/backups/.../copy.db           an audit event of Python with its first argument
"""

from __future__ import annotations

import http.client
import os
import re
import signal
import sys
import threading
import time
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from typing import Any
from urllib.parse import unquote

DAY = 86_400_000
_HEAD = 2048
"""Google has the name of an object within these first bytes of a request."""


def arm(step: Sequence[str]) -> None:
    left = [*step]
    lock = threading.Lock()

    def happens(event: str) -> None:
        with lock:
            if left and re.match(left[0], event, re.DOTALL):
                del left[0]
                if not left:
                    os.kill(os.getpid(), signal.SIGKILL)

    def audit(name: str, arguments: tuple[Any, ...]) -> None:
        if name in ("open", "sqlite3.connect"):
            happens(f"{name} {arguments[0]}")

    sys.addaudithook(audit)
    _watch_requests(happens)
    for name, method in (("link", "PUT"), ("rename", "PUT"), ("replace", "PUT"), ("unlink", "DELETE")):
        setattr(os, name, _watched(getattr(os, name), method, happens))


def _watched(call: Callable[..., None], method: str, happens: Callable[[str], None]) -> Callable[..., None]:
    def watched(*paths: Any, **more: Any) -> None:
        folder = more.get("dst_dir_fd", more.get("dir_fd"))
        path = paths[-1] if folder is None else f"{os.path.realpath(f'/proc/self/fd/{folder}')}/{paths[-1]}"
        happens(f"before {method} {path}")
        call(*paths, **more)
        happens(f"after {method} {path}")

    return watched


def _watch_requests(happens: Callable[[str], None]) -> None:
    """The three SDKs use ``http.client``."""
    connection: Any = http.client.HTTPConnection
    send = connection.send
    getresponse = connection.getresponse

    def watched_send(self: Any, data: Any) -> None:
        if len(head := vars(self).get("head", "")) < _HEAD:
            self.head = head + unquote(bytes(data[:_HEAD]).decode("latin-1"))
            happens(f"before {self.head}")
        send(self, data)

    def watched_getresponse(self: Any) -> Any:
        response = getresponse(self)
        head = vars(self).pop("head", "")
        if response.status < 400:
            happens(f"after {head}")
        return response

    connection.send = watched_send
    connection.getresponse = watched_getresponse


def travel(days: int, old_files: Collection[str]) -> None:
    """The command runs that many days later. At the target, these files are older than a day."""
    from bleepstore_backup.targets.files import Listed, TargetFiles
    from bleepstore_backup.targets.saving import run
    from bleepstore_backup.targets.upkeep import after_run

    listing = TargetFiles.listing

    async def aged_listing(files: TargetFiles, bucket: str) -> AsyncIterator[Listed]:
        async for file in listing(files, bucket):
            is_old = file.name in old_files and bucket != "points"
            yield file._replace(modified=file.modified - 2 * DAY) if is_old else file

    TargetFiles.listing = aged_listing
    for module in (run, after_run):
        assert module.time_ns
        module.time_ns = lambda: time.time_ns() + days * DAY * 1_000_000
