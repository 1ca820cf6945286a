"""One bucket of a served folder, as clients and other programs see it, and each state that its files had."""

from __future__ import annotations

import contextlib
import fcntl
import itertools
import re
import shutil
import threading
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import quote

from tests.modes.folders.folder_server import folder_server, share_of
from tests.modes.folders.scanned import QUICK_ROUNDS, md5
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import Answer, S3Client

BUCKET = "tree"
WIDER_RACES = """
import asyncio, fcntl, random, time
from bleepstore.interprocess import paged_listings
from bleepstore.objects.gateway import foreign_files
from bleepstore_upkeep.rescanning import moved_files
from bleepstore_backend_files.safe_access import mounts
from bleepstore_backend_files.single_files import reading
from bleepstore_backend_files.safe_access import tree

scan_round.MIN_PAUSE, foreign_files.SAVE_TIME, reading.PIECE = 0.01, 0.01, 32 * 1024
bucket_scan.ROWS, paged_listings.MAX_IDLE, moved_files.MAX_WAIT = 10, 3600, 3600
chance = random.Random(0)

def slow(function, share):
    def call(*arguments, **options):
        if chance.random() < share:
            time.sleep(0.002)
        return function(*arguments, **options)
    return call

reading.OpenFile.read = slow(reading.OpenFile.read, 1)
tree.Walk.look = slow(tree.Walk.look, 0.05)
mounts.Mounts.require = slow(mounts.Mounts.require, 0.2)

async def scan(self, original=scanner.Scanner.scan):
    with open(self._storage.place + ".rounds", "ab") as rounds:
        try:
            fcntl.flock(rounds, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return scan_round.MIN_PAUSE
        await original(self)
        rounds.write(b".")
    return scan_round.MIN_PAUSE

scanner.Scanner.scan = scan
"""
"""A prelude. Calls are slow, and no timeout ends a wait. A round locks ``share.rounds`` and adds a byte."""
HELD_READS = """
def read(self, *, first=False, original=reading.OpenFile.read):
    if not first:
        with open({path!r}, "ab", buffering=0) as reads:
            reads.write(b".")
            fcntl.flock(reads, fcntl.LOCK_SH)
    return original(self, first=first)

reading.OpenFile.read = read
"""
"""A prelude. Each piece of a file after the first adds a byte to ``path``, and waits while that is locked."""
BELOW_MOUNT_POINT = ("nothing", "an old mark", "an old mark, folders and a stray file")


class BrokenPromise(AssertionError):
    pass


def require(condition: object, message: str) -> None:
    if not condition:
        raise BrokenPromise(message)


class File:
    """A file whose bytes begin with its number. A large one is sent in several pieces."""

    def __init__(self, number: int, *, is_large: bool, is_upload: bool) -> None:
        self.number = number
        self.is_upload = is_upload
        self.content = b"%07d\n" % number * (number + (34_000 if is_large else 3))
        self.states = [md5(self.content)]
        """The MD5 of each content that it has had. An edit adds its result before it writes."""

    def __repr__(self) -> str:
        return f"file {self.number}"

    @property
    def headers(self) -> dict[str, str]:
        """The headers of the file's upload."""
        return {"x-amz-meta-file": str(self.number), "cache-control": f"max-age={self.number}"}


class ServedTree:
    def __init__(self, directory: Path, *, as_bucket: bool, fault: str = "") -> None:
        """``fault``: Python that the server runs before it starts."""
        self._reads = directory / "reads"
        self._reads.touch()
        held_reads = HELD_READS.format(path=str(self._reads))
        self.server = folder_server(directory, prelude=QUICK_ROUNDS + WIDER_RACES + held_reads + fault)
        self.share = share_of(self.server)
        self.top = self.share if as_bucket else self.share / BUCKET
        self.top.mkdir(exist_ok=True)
        if as_bucket:
            self.server.settings["storage"]["files"]["as_bucket"] = BUCKET
        self.numbers = itertools.count(1)
        self.programs = threading.Lock()
        """Other programs take turns, and do not wait for clients."""
        self._files: dict[int, File] = {}
        self._rounds = self.share.with_suffix(".rounds")
        self._rounds.touch()

    # --- files ------------------------------------------------------------------------------------------

    def new_file(self, *, is_large: bool, is_upload: bool) -> File:
        file = File(next(self.numbers), is_large=is_large, is_upload=is_upload)
        return self._files.setdefault(file.number, file)

    def file_of(self, content: bytes) -> File:
        require(content[:7].isdigit(), f"no file had these bytes: {content[:20]!r}")
        return self._files[int(content[:7])]

    def read(self) -> dict[str, File]:
        """The files by key. Each must have its latest bytes."""
        files = {}
        for path in sorted(self.top.rglob("*")):
            key = path.relative_to(self.top).as_posix()
            if not key.startswith(".bleepstore") and path.is_file():
                files[key] = self.file_of(content := path.read_bytes())
                require(content == files[key].content, f"the bytes of {key} are harmed")
        return files

    @contextlib.contextmanager
    def unmounted(self, below: str) -> Iterator[None]:
        """Another folder takes the place of the served one, which needs no root."""
        drive = self.share.with_name("drive")
        mount_point = self.share.with_name("mount-point")
        mount_point.mkdir()
        if "mark" in below:
            shutil.copytree(self.share / ".bleepstore", mount_point / ".bleepstore")
        if "folders" in below:
            (mount_point / self.top.relative_to(self.share) / "empty").mkdir(parents=True)
            (mount_point / self.top.relative_to(self.share) / "backup.log").write_text("of a cron job")
        before = set(mount_point.rglob("*"))
        self.share.rename(drive)
        mount_point.rename(self.share)
        try:
            yield
        finally:
            self.share.rename(mount_point)
            drive.rename(self.share)
        changed = sorted(map(str, set(mount_point.rglob("*")) ^ before))
        require(not changed, f"the server wrote to a folder that is not mounted: {changed}")
        shutil.rmtree(mount_point)

    # --- rounds -----------------------------------------------------------------------------------------

    def rounds(self) -> int:
        return self._rounds.stat().st_size

    def wait_for_rounds(self, count: int) -> None:
        end = self.rounds() + count
        wait_for(lambda: self.rounds() >= end, "a round of the scan")

    @contextlib.contextmanager
    def between_rounds(self) -> Iterator[None]:
        with self._rounds.open("rb") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield

    @contextlib.contextmanager
    def in_the_middle_of(self, download: Callable[[], None]) -> Iterator[None]:
        """Download a large file, and hold the server after the first piece until the block ends."""
        # A scan also reads files, and must not be mistaken for the download.
        with self.between_rounds(), ThreadPoolExecutor(1) as thread, self._reads.open("rb") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            pieces = self._reads.stat().st_size
            running = thread.submit(download)
            wait_for(lambda: self._reads.stat().st_size > pieces, "the second piece of a download")
            yield
        running.result()

    # --- requests ---------------------------------------------------------------------------------------

    def ask(
        self, method: str, key: str, body: bytes = b"", headers: Mapping[str, str] | None = None
    ) -> Answer:
        """Raises Lost."""
        with S3Client(self.server.port) as client:
            return client.ask(method, f"/{BUCKET}/{key}", body, headers)

    def pages(self, size: int = 1000) -> Iterator[dict[str, str] | None]:
        """The ETags by key. ``None``: the server answers 503."""
        query = ""
        while True:
            answer = self.ask("GET", f"?list-type=2&max-keys={size}{query}")
            if answer.status == 503:
                yield None
                return
            require(answer.status == 200, f"a listing got {answer}")
            text = answer.body.decode()
            yield dict(re.findall(r"<Key>(.*?)</Key>.*?<ETag>(?:\"|&quot;)([-\w]+)", text))
            if not (token := re.search("<NextContinuationToken>(.*?)<", text)):
                return
            query = f"&continuation-token={quote(token[1], safe='')}"
