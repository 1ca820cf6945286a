"""A server with further disks, for the tests of backup, restore, scrub and salvage."""

import contextlib
import json
import shutil
import sqlite3
from pathlib import Path

import pytest
from bleepstore.problems import Problems
from bleepstore_backend_local.disk_commands.adding import add_disk

from tests.faults.disks.disk_server import content, files_on, root_of
from tests.support.commands import run_command
from tests.support.server import ServerProcess
from tests.support.status_client import status
from tests.support.wire.s3_client import S3Client


class DiskStore:
    """It has the object ``photos/KEY`` on the disk ``disks[KEY]``, for the keys a (root_dir), b and c."""

    def __init__(self, folder: Path, **options) -> None:
        self.folder = folder
        self.backup = folder / "backup"
        self.server = ServerProcess(folder / "server", **options).start()
        self.root = root_of(self.server)
        self.data = self.root.parent
        self.disks = {"a": self.root, "b": folder / "second", "c": folder / "third"}

    def fill(self) -> "DiskStore":
        assert self.ask("PUT", "/photos").status == 200
        for key, disk in self.disks.items():
            if disk != self.root:
                disk.mkdir(exist_ok=True)
                add_disk(self.root, disk)
            self.put(key, disk)
        status(self.server)  # new disks start a search for lost files, which must not meet those of a test
        return self

    def ask(self, *request, **options):
        with S3Client(self.server.port) as client:
            return client.ask(*request, **options)

    def put(self, key: str, disk: Path) -> None:
        assert self.ask("PUT", f"/photos/{key}", content(key)).status == 200
        self.move(self.blob(key), disk)

    def move(self, name: str, target: Path) -> None:
        (source,) = (disk for disk in self.disks.values() if name in files_on(disk))
        shutil.move(source / "blobs" / name[-2:] / name, target / "blobs" / name[-2:] / name)

    def blob(self, key: str) -> str:
        with contextlib.closing(sqlite3.connect(self.data / "metadata.db")) as database:
            return database.execute("SELECT blob FROM current WHERE key = ?", (key.encode(),)).fetchone()[0]

    def file(self, key: str, disk: Path) -> Path:
        name = self.blob(key)
        return disk / "blobs" / name[-2:] / name

    def files(self) -> set[str]:
        return {name for disk in self.disks.values() for name in files_on(disk)}

    def problems(self, kind: str = "damaged-object") -> set[str]:
        return {problem.subject for problem in Problems(self.data).recorded(kind)}

    def run(self, command: str, *arguments, code: int = 0, **options) -> str:
        """The output of a command on the data directory."""
        return run(*command.split(), self.data, *arguments, code=code, cwd=self.folder, **options)

    def scrub(self, *options, code: int = 1):
        """The findings and the summary."""
        lines = self.run("scrub", "--json", *options, code=code).splitlines()
        *findings, summary = (json.loads(line) for line in lines if not line.startswith("bleepstore: "))
        return findings, summary


def run(*arguments, code: int = 0, **options) -> str:
    done = run_command(*arguments, **options)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


@contextlib.contextmanager
def unmounted(disk: Path):
    away = disk.rename(disk.with_name("away"))
    disk.mkdir()
    try:
        yield
    finally:
        away.replace(disk)


def damage(file: Path, at: int = 150_000) -> None:
    """Change one byte. A hard link in a backup keeps the old content."""
    data = bytearray(file.read_bytes())
    data[at] ^= 1
    file.unlink()
    file.write_bytes(data)


def assert_serves(folder: Path, keys) -> None:
    """Start a server on ``folder/data``, and read these objects."""
    server = ServerProcess(folder).start()
    try:
        with S3Client(server.port) as client:
            for key in keys:
                assert client.ask("GET", f"/photos/{key}").body == content(key)
    finally:
        server.kill()


@pytest.fixture(name="store")
def store_fixture(tmp_path):
    store = DiskStore(tmp_path)
    try:
        yield store.fill()
    finally:
        store.server.kill()
