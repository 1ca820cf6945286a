"""The calls of clients and the changes of other programs. Each knows its effect on a dictionary of files."""

from __future__ import annotations

import contextlib
import os
import random
import time
from collections.abc import Collection, Iterator
from typing import ClassVar

from tests.modes.folders.scanned import md5
from tests.modes.folders.seeded.served_tree import BUCKET, File, ServedTree, require
from tests.support.wire.s3_client import Lost

Files = dict[str, File]
CUT = 0
"""The status of a download that the server has not completed."""
LONGEST_DELAY = 0.012
"""Seconds."""


class Action:
    changes: ClassVar[bool] = True
    """Whether it can change the result of a request for the same key or file."""

    def __init__(self, tree: ServedTree, chance: random.Random, key: str, other: str) -> None:
        """``other``: another key, for an action that needs two."""
        self.tree = tree
        self.key = key
        self.other = other
        self.keys = {key}
        self.delay = chance.uniform(0, LONGEST_DELAY)
        self.result: object = None
        self.is_done = False
        self.choose(chance)

    def __repr__(self) -> str:
        details = {name: value for name, value in vars(self).items() if name in ("file", "is_exclusive")}
        return (
            f"{type(self).__name__} {' '.join([self.key, *self.keys - {self.key}])} {details}: {self.result}"
        )

    def choose(self, chance: random.Random) -> None:
        """Choose the details. The thread that runs the action draws nothing."""

    def run(self) -> None:
        raise NotImplementedError

    def apply(self, files: Files) -> None:
        """Make the same change in the dictionary."""


def _place(files: Files, key: str, file: File, *, is_exclusive: bool) -> None:
    """An exclusive write replaces nothing. If it succeeds, the old file has left with its folder."""
    if is_exclusive and key in files:
        files[f"moved {files[key]}"] = files[key]
    files[key] = file


# --- clients ----------------------------------------------------------------------------------------------


class Request(Action):
    after_race: Collection[int] = ()
    """The statuses that it may also get if its file is changed at the same time."""
    is_exclusive = False

    def run(self) -> None:
        self.result = self.send()
        self.is_done = self.result in (200, 204)

    def send(self) -> int:
        raise NotImplementedError

    def status(self, files: Files) -> int:
        """The status if nothing else changes its file."""
        return 200 if self.key in files else 404

    def condition(self) -> dict[str, str]:
        return {"If-None-Match": "*"} if self.is_exclusive else {}


class Download(Request):
    changes = False
    after_race = (200, 404, 503, CUT)
    content = b""

    def send(self) -> int:
        try:
            answer = self.tree.ask("GET", self.key)
        except Lost:
            return CUT
        if answer.status == 200:
            self.content = answer.body
            digest = md5(answer.body)
            file = self.tree.file_of(self.content)
            require(digest in file.states, f"the download of {self.key} is mixed")
            require(answer.etag == digest or "-" in answer.etag, f"{self.key} has the ETag of other bytes")
            headers = {name: answer.headers[name] for name in file.headers if name in answer.headers}
            own = file.headers if file.is_upload and digest == file.states[0] else {}
            require(headers in ({}, own), f"{self.key} has the metadata of other bytes: {headers}")
            require(headers == own or len(file.states) > 1, f"{self.key} has lost its metadata")
        return answer.status


class Upload(Request):
    def choose(self, chance: random.Random) -> None:
        self.file = self.tree.new_file(is_large=chance.random() < 0.5, is_upload=True)
        self.is_exclusive = chance.random() < 0.25
        self.after_race = (200, 409, 412, 503) if self.is_exclusive else ()

    def send(self) -> int:
        headers = {**self.file.headers, "x-amz-tagging": f"file={self.file.number}", **self.condition()}
        return self.tree.ask("PUT", self.key, self.file.content, headers).status

    def status(self, files: Files) -> int:
        return 412 if self.is_exclusive and self.key in files else 200

    def apply(self, files: Files) -> None:
        _place(files, self.key, self.file, is_exclusive=self.is_exclusive)


class Delete(Request):
    def send(self) -> int:
        return self.tree.ask("DELETE", self.key).status

    def status(self, files: Files) -> int:
        return 204

    def apply(self, files: Files) -> None:
        files.pop(self.key, None)


class Rename(Request):
    after_race = (200, 404, 409, 412, 503)

    def choose(self, chance: random.Random) -> None:
        self.keys.add(self.other)
        self.is_exclusive = chance.random() < 0.5

    def send(self) -> int:
        headers = {"x-amz-rename-source": f"/{BUCKET}/{self.key}", **self.condition()}
        return self.tree.ask("PUT", f"{self.other}?renameObject", b"", headers).status

    def status(self, files: Files) -> int:
        return 412 if self.is_exclusive and self.keys <= files.keys() else super().status(files)

    def apply(self, files: Files) -> None:
        if self.key in files:
            _place(files, self.other, files.pop(self.key), is_exclusive=self.is_exclusive)


# --- other programs ---------------------------------------------------------------------------------------


class Program(Action):
    def run(self) -> None:
        path = self.tree.top / self.key
        try:
            with self.tree.programs, _opened(path.parent, os.O_RDONLY) as folder:
                self.change(folder, path.name)
        except FileNotFoundError:
            self.result = "missing"
        else:
            self.result = "done"
            self.is_done = True

    def change(self, folder: int, name: str) -> None:
        raise NotImplementedError


@contextlib.contextmanager
def _opened(name: os.PathLike[str] | str, flags: int, folder: int | None = None) -> Iterator[int]:
    descriptor = os.open(name, flags, 0o644, dir_fd=folder)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


class Edit(Program):
    """Writes a byte near the start and then one at the end. A mixed download has only the second one."""

    def choose(self, chance: random.Random) -> None:
        self.appends = chance.random() < 0.3

    def change(self, folder: int, name: str) -> None:
        with _opened(name, os.O_RDWR, folder) as descriptor:
            file = self.tree.file_of(os.pread(descriptor, 8, 0))
            for offset in (8, len(file.content) - (not self.appends)):
                byte = bytes([128 + len(file.states) % 128])
                file.content = file.content[:offset] + byte + file.content[offset + 1 :]
                file.states.append(md5(file.content))
                os.pwrite(descriptor, byte, offset)
                os.utime(descriptor, ns=(0, time.time_ns()))  # the clock of the file system may be coarse


class Save(Program):
    """Writes a new file and renames it. Some editors copy the attributes of the old file."""

    def choose(self, chance: random.Random) -> None:
        self.file = self.tree.new_file(is_large=chance.random() < 0.5, is_upload=False)
        self.copies_attributes = chance.random() < 0.5

    def change(self, folder: int, name: str) -> None:
        with _opened(f"{name}.new", os.O_WRONLY | os.O_CREAT | os.O_EXCL, folder) as new:
            os.write(new, self.file.content)
            os.utime(new, ns=(0, time.time_ns()))
            with contextlib.suppress(FileNotFoundError), _opened(name, os.O_RDONLY, folder) as old:
                for attribute in os.listxattr(old) if self.copies_attributes else ():
                    if attribute.startswith("user."):
                        os.setxattr(new, attribute, os.getxattr(old, attribute))
        os.rename(f"{name}.new", name, src_dir_fd=folder, dst_dir_fd=folder)

    def apply(self, files: Files) -> None:
        files[self.key] = self.file


class Chmod(Program):
    changes = False

    def change(self, folder: int, name: str) -> None:
        with _opened(name, os.O_RDONLY, folder) as file:
            os.fchmod(file, 0o600 | (os.fstat(file).st_mode + 1) & 0o77)


class Link(Program):
    """Links a file in its folder, or outside the tree as ``cp -al`` does."""

    changes = False

    def choose(self, chance: random.Random) -> None:
        self.name = f"link{next(self.tree.numbers)}"
        self.is_inside = chance.random() < 0.3

    def change(self, folder: int, name: str) -> None:
        link = self.name if self.is_inside else self.tree.share.with_name(self.name)
        os.link(name, link, src_dir_fd=folder, dst_dir_fd=folder)

    def apply(self, files: Files) -> None:
        if self.is_inside and self.key in files:
            files["".join(self.key.rpartition("/")[:2]) + self.name] = files[self.key]
