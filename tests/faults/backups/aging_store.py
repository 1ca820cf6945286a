"""A store whose commands run in the process of the test, so that days pass in an instant."""

from __future__ import annotations

import contextlib
import io
import json
import random
import time
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import pytest
from bleepstore._time_units import DAY
from bleepstore.cli.main import main
from bleepstore_backup.targets.files import Listed, TargetFiles
from bleepstore_backup.targets.saving import run
from bleepstore_backup.targets.upkeep import after_run

from tests.faults.backups.saved_store import SavedStore
from tests.support.server import ServerProcess
from tests.support.stored_snapshots import OpenStore, on_store

HOUR = DAY // 24


def blob_of(seed: object) -> bytes:
    """The content of an object that is too large for the database."""
    return random.Random(str(seed)).randbytes(70_000)


def change(path: Path, at: int = -1) -> None:
    """Change one bit of a file."""
    content = bytearray(path.read_bytes())
    content[at] ^= 1
    path.write_bytes(content)


class AgingStore(SavedStore):
    now = (time.time_ns() // 1_000_000 // DAY - 400) * DAY + HOUR
    """The right time, which the target has. It begins at one o'clock UTC."""
    skew = 0
    """Milliseconds by which the clock of the store is ahead."""

    def use_clock(self, monkeypatch: pytest.MonkeyPatch) -> None:
        write = TargetFiles.write
        listing = TargetFiles.listing
        written = dict[str, int]()
        write_batch = TargetFiles.write_batch

        async def timed_write(files: TargetFiles, name: str, *values: Any, **more: Any) -> bool:
            if is_written := await write(files, name, *values, **more):
                written[name] = self.now
            return is_written

        async def timed_batch(files: TargetFiles, folder: str, contents: Any) -> Any:
            names = await write_batch(files, folder, contents)
            written.update({f"{folder}/{name}": self.now for name in names})
            return names

        async def timed_listing(files: TargetFiles, bucket: str) -> AsyncIterator[Listed]:
            async for file in listing(files, bucket):
                yield file._replace(modified=written.get(file.name, 0))

        monkeypatch.setattr(TargetFiles, "write", timed_write)
        monkeypatch.setattr(TargetFiles, "write_batch", timed_batch)
        monkeypatch.setattr(TargetFiles, "listing", timed_listing)
        for module in (run, after_run):
            monkeypatch.setattr(module, "time_ns", lambda: (self.now + self.skew) * 1_000_000)

    def command(self, *words: object, status: int | None = 0) -> tuple[str, str]:
        """Run a command without the configuration. Returns standard output and standard error."""
        with (
            contextlib.redirect_stdout(io.StringIO()) as output,
            contextlib.redirect_stderr(io.StringIO()) as errors,
        ):
            code = main([*map(str, words)])
        assert status in (None, code), output.getvalue() + errors.getvalue()
        return output.getvalue(), errors.getvalue()

    def run(self, *words: object, status: int = 0, environ: dict[str, str] | None = None) -> str:
        return "".join(self.command(*words, "--config", self.configure(), status=status))

    def json(self, *words: object, status: int = 0) -> Any:
        return json.loads(self.command(*words, "--config", self.configure(), "--json", status=status)[0])

    def later(self, hours: int = 24, *words: object, status: int = 0) -> str:
        """Let time pass, change the store a little, and back it up. No server may run."""
        self.now += hours * HOUR
        self.put({f"notes/{self.now}": b"small"})
        return self.back_up(*words, status=status)

    @contextlib.contextmanager
    def served(self) -> Iterator[ServerProcess]:
        server = ServerProcess(self.folder, settings={"metadata": {"durability": "relaxed"}}).start()
        try:
            yield server
        finally:
            server.stop()

    def delete(self, *names: str) -> None:
        async def delete_all(store: OpenStore) -> None:
            for name in names:
                await store.delete(*name.split("/", 1))

        on_store(self.data, delete_all)

    def files(self, folder: str = "") -> list[Path]:
        """Files of the target, without those of its backend."""
        paths = (path for path in (self.target / folder).rglob("*") if path.is_file())
        return sorted(path for path in paths if "/.bleepstore" not in str(path))

    def numbers(self) -> list[int]:
        return [int(path.name) for path in self.files("points") if path.name.isdigit()]

    def point(self, number: int) -> Path:
        return self.target / "points" / f"{number:010}"

    def saved(self, number: int) -> dict[str, bytes]:
        """The objects of a store that is restored from a backup."""
        return self.objects(self.restore("--number", number))
