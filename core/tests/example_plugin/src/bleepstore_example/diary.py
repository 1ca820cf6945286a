"""A source of imports: a directory with a file ``diary.txt``, whose lines are the versions of one object."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from bleepstore.imports import ImportSource, SourceBucket, SourceKey, SourceVersion


class Diary(ImportSource):
    def __init__(self, path: Path) -> None:
        self._path = path

    def buckets(self) -> Iterable[SourceBucket]:
        return [SourceBucket(name="diary")]

    def keys(self, bucket: str, prefix: str) -> Iterable[SourceKey]:
        def version(number: int, line: bytes) -> SourceVersion:
            return SourceVersion(version=f"line-{number}", modified=0, size=len(line), read=lambda: [line])

        if "entry".startswith(prefix):
            lines = self._path.read_bytes().splitlines()
            yield SourceKey(key="entry", versions=[version(*line) for line in enumerate(lines, 1)])


def open_diary(root: Path) -> Diary | None:
    return Diary(root / "diary.txt") if (root / "diary.txt").is_file() else None
