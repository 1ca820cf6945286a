"""What a program did to its files, as ``strace`` tells it: for programs that do not call the C library.

``traced`` makes a program that runs another one and writes such a log; ``entries`` reads it, in the form of
``disk_log``, so that ``power_cut`` can tell what would be left.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path

from tests.faults.durability.disk_log import Entry, Kind
from tests.support.repository import ROOT

STRACE = ROOT / ".tools/system/bin/strace"
WRITES = ("write", "writev", "pwrite64", "pwritev", "pwritev2")
CALLS = f"{','.join(WRITES)},openat,fcntl,lseek,ftruncate,renameat,renameat2,unlinkat,mkdirat,fsync,fdatasync"
_LINE = re.compile(r"(\d+) +([\d.]+) (?:<\.\.\. \w+ resumed>)?(.*)")
_CALL = re.compile(r"(\w+)\((.*)\) += (\d+)")
_TEXT = re.compile(r'["<]((?:\\x[0-9a-f]{2})*)[">]')
_UNFINISHED = "<unfinished ...>"


def traced(folder: Path, program: Path) -> tuple[Path, Path]:
    """A program that runs this one, and the log that it adds to."""
    script = folder / "traced"
    log = folder / "system-calls.log"
    options = f"-D -f -A -qq -ttt -y -xx -s 99999999 -e signal=none -e trace={CALLS} -o {log}"
    script.write_text(f'#!/bin/sh\nexec {STRACE} {options} {program} "$@"\n')
    script.chmod(0o755)
    return script, log


def entries(log: Path, root: Path) -> Iterator[tuple[float, Entry]]:
    """All that happened below a folder, with its time in seconds since 1970; a reply is all that was sent."""
    files = _Files(f"{root}/")
    begun = dict[int, str]()
    with log.open() as lines:
        for line in lines:
            found = _LINE.match(line)
            assert found is not None, line[:200]
            thread = int(found[1])
            at = float(found[2])
            text = found[3]
            is_sync = text.startswith(("fsync", "fdatasync"))
            if text.endswith(_UNFINISHED):
                begun[thread] = text.removesuffix(_UNFINISHED)
                if is_sync:
                    yield from ((at, entry) for entry in files.call(thread, "sync begins", text, 0))
                continue
            call = _CALL.match(begun.pop(thread, "") + text)
            if call is None:
                continue  # it has failed
            if is_sync:
                yield from ((at, entry) for entry in files.call(thread, "sync begins", call[2], 0))
            yield from ((at, entry) for entry in files.call(thread, call[1], call[2], int(call[3])))


class _Files:
    """Names and open files of one program, to know which file a call is about."""

    def __init__(self, root: str) -> None:
        self._root = root
        self._inodes: dict[str, int] = {}
        """The inodes by path."""
        self._count = 0
        self._opened: dict[int, int] = {}
        """The inode of each open file; none of a folder."""
        self._offsets: dict[int, int] = {}
        """Where the next write of an open file goes."""

        self._synced: set[int] = set()
        """Open files of which each write is synced (``O_SYNC``)."""
        self._direct: dict[int, bool] = {}
        """Whether an open file has ``O_DIRECT``."""

    def call(self, thread: int, name: str, arguments: str, result: int) -> Iterator[Entry]:
        """What a call has done."""
        texts = [bytes.fromhex(text.replace("\\x", "")) for text in _TEXT.findall(arguments)]
        if name.rstrip("2").endswith("at"):  # each name follows the folder in which it is
            pairs = zip(texts[::2], texts[1::2], strict=True)
            texts = [bytes(Path(os.fsdecode(folder), os.fsdecode(path))) for folder, path in pairs]
        if not texts:
            return  # fcntl on a descriptor without a path
        path, *others = texts
        number = int(found[1]) if (found := re.match(r"(?:\w+\()?(\d+)<", arguments)) else -1
        at = os.fsdecode(path).removesuffix(" (deleted)")
        if at.startswith("socket:") and name in WRITES:
            yield Entry(Kind.REPLY, 0, 0, "", "", b"".join(others), thread)
        if not at.startswith(self._root):
            return
        at = at.removeprefix(self._root)
        inode = self._opened.get(number, 0)
        last = arguments.split(", ")[-1]
        match name:
            case "openat":
                yield from self._open(thread, at, arguments, result)
            case "lseek":
                self._offsets[number] = result
            case "fcntl" if "F_SETFL" in arguments:
                self._direct[number] = "O_DIRECT" in last
            case _ if name in WRITES and inode:  # its output was opened by another program
                offset = (
                    int(arguments.split(", ")[-2 if name == "pwritev2" else -1]) if name[0] == "p" else -1
                )
                yield from self._write(thread, at, number, offset, b"".join(others)[:result])
            case "ftruncate":
                yield Entry(Kind.TRUNCATE, inode, int(last), at, "", b"", thread)
            case "mkdirat":
                yield Entry(Kind.MAKE_FOLDER, 0, 0, at, "", b"", thread)
            case "unlinkat":
                self._inodes.pop(at, None)
                yield Entry(Kind.UNLINK, 0, 0, at, "", b"", thread)
            case "renameat" | "renameat2":
                to = os.fsdecode(others[0]).removeprefix(self._root)
                for old in [old for old in self._inodes if old == at or old.startswith(f"{at}/")]:
                    self._inodes[to + old.removeprefix(at)] = self._inodes.pop(old)
                yield Entry(Kind.RENAME, 0, 0, at, to, b"", thread)
            case "sync begins":
                yield Entry(Kind.SYNC_BEGINS, inode, 0, at, "", b"", thread)
            case "fsync" | "fdatasync":
                yield Entry(Kind.SYNC_ENDS, inode, 0, at, "", b"", thread)

    def _write(self, thread: int, path: str, number: int, offset: int, data: bytes) -> Iterator[Entry]:
        """With the offset -1, the data is written at the position of the file."""
        inode = self._opened[number]
        if offset < 0:
            offset = self._offsets[number]
            self._offsets[number] += len(data)
        yield Entry(Kind.WRITE, inode, offset, path, "", data, thread, self._direct[number])
        if number in self._synced:
            yield Entry(Kind.SYNC_BEGINS, inode, 0, path, "", b"", thread)
            yield Entry(Kind.SYNC_ENDS, inode, 0, path, "", b"", thread)

    def _open(self, thread: int, path: str, flags: str, number: int) -> Iterator[Entry]:
        self._opened.pop(number, None)
        self._synced.discard(number)
        if "O_CREAT" in flags and path not in self._inodes:
            self._count += 1
            self._inodes[path] = self._count
            yield Entry(Kind.CREATE, self._count, 0, path, "", b"", thread)
        if (inode := self._inodes.get(path)) is not None:
            self._opened[number] = inode
            self._offsets[number] = 0
            self._direct[number] = "O_DIRECT" in flags
            if "O_SYNC" in flags or "O_DSYNC" in flags:
                self._synced.add(number)
            if "O_TRUNC" in flags:
                yield Entry(Kind.TRUNCATE, inode, 0, path, "", b"", thread)
            assert "O_APPEND" not in flags, f"{path}: where this is written is not known"
