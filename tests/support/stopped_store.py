"""A local store without a server, and commands for its backups that run in the test's process."""

from __future__ import annotations

import contextlib
import io
import json
import shutil
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path
from typing import Any

from bleepstore.cli.main import main
from bleepstore.upkeep.cleanup import remove_garbage

from tests.support.stored_snapshots import LARGE, OpenStore, on_store

BUCKET = "bucket"


class StoppedStore:
    def __init__(self, directory: Path) -> None:
        self.data = directory / "data"
        self.folder = directory / "backup"
        self.new = directory / "new"

    def put(self, keys: Iterable[str], content: bytes = b"small") -> None:
        self._change(lambda store: store.put(BUCKET, dict.fromkeys(keys, content)))

    def put_file(self, key: str, content: bytes = bytes(LARGE)) -> Path:
        """Returns the path of the object's file, relative to a store or a backup."""
        before = blob_paths(self.data)
        self.put([key], content)
        (path,) = blob_paths(self.data) - before
        return path

    def delete(self, keys: Iterable[str]) -> None:
        self._change(lambda store: store.delete(BUCKET, *keys))

    def _change(self, work: Callable[[OpenStore], Awaitable[None]]) -> None:
        async def change(store: OpenStore) -> None:
            await work(store)
            await remove_garbage(store.services)  # a backup keeps the files that are listed as garbage

        on_store(self.data, change)

    def command(self, *words: object, status: int = 0) -> Any:
        """Returns the JSON output, or the error message if the status is 2."""
        with (
            contextlib.redirect_stdout(io.StringIO()) as output,
            contextlib.redirect_stderr(io.StringIO()) as errors,
        ):
            code = main([*map(str, words), "--json"])
        assert code == status, output.getvalue() + errors.getvalue()
        return errors.getvalue() if status == 2 else json.loads(output.getvalue())

    def back_up(self, *options: object, status: int = 0) -> Any:
        return self.command("backup", self.data, self.folder, *options, status=status)

    def restored(self, *backup: object) -> dict[str, bytes]:
        """Restore a backup, and read its objects."""
        shutil.rmtree(self.new, ignore_errors=True)
        self.command("restore", self.new, *backup)
        return objects_in(self.new)


def blob_paths(folder: Path) -> set[Path]:
    return {path.relative_to(folder) for path in folder.glob("objects/blobs/*/*")}


def objects_in(directory: Path) -> dict[str, bytes]:
    return on_store(directory, lambda store: store.read(BUCKET))
