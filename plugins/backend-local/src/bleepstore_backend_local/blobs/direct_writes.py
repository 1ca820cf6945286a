"""Appends to a file past the page cache, which saves most of the processor time of a write.

Authority: the notes on ``O_DIRECT`` in https://man7.org/linux/man-pages/man2/open.2.html. The address, the
length and the position of such a write must be aligned. So each piece is copied to an aligned buffer, and its
last incomplete page waits for the next piece. A direct write is not durable before the file is synced.
"""

from __future__ import annotations

import errno
import mmap
import os
from collections.abc import Callable

from bleepstore.storage.disk_files import write_all

from bleepstore_backend_local.blobs.write_buffers import BUFFER, WriteBuffers

PAGE = mmap.PAGESIZE
"""The alignment. File systems that need a larger one refuse the write."""
MIN_PIECE = 256 * 1024
"""Smaller pieces are written to the page cache, which joins them. Otherwise each would cost a disk access."""
O_DIRECT: int = getattr(os, "O_DIRECT", 0)
"""It is 0 on macOS and Windows."""


class DirectWriter:
    """Writes a new file from its first byte. Only one thread may call it at a time."""

    def __init__(
        self, file: int, size: int | None, least: int, buffers: WriteBuffers, on_refusal: Callable[[], None]
    ) -> None:
        """Create the writer for an open file.

        If the ``size`` of the file is not known, direct writes begin when it reaches ``least`` bytes.

        ``on_refusal`` is called if the file system refuses them. The file then continues in the page cache.
        """
        self._file = file
        self._start = least if size is None else 0
        self._min_piece = min(MIN_PIECE, least // PAGE * PAGE)
        self._buffers = buffers
        self._on_refusal = on_refusal
        self._position = 0
        self._is_direct = self._is_refused = False
        self.tail = b""
        """The bytes after the last whole page. They are not in the file before :meth:`finish`."""

    def write(self, data: bytes) -> None:
        """Append a piece. If this raises OSError, ``tail`` is unchanged."""
        head = self.tail
        rest = memoryview(data)
        while length := min((len(head) + len(rest)) // PAGE * PAGE, BUFFER):
            self._position += length
            self._set_direct(is_direct=length >= self._min_piece and self._position >= self._start)
            taken = length - len(head)
            if self._is_direct:
                with self._buffers.borrowed() as buffer:
                    buffer[: len(head)] = head
                    buffer[len(head) : length] = rest[:taken]
                    self._write_pages(buffer[:length])
            else:
                write_all(self._file, head)
                write_all(self._file, rest[:taken])
            head = b""
            rest = rest[taken:]
        self.tail = head + rest

    def finish(self, trailer: bytes) -> None:
        """Write the tail and the trailer to the page cache. Raises OSError."""
        self._set_direct(is_direct=False)
        write_all(self._file, self.tail + trailer)

    def _write_pages(self, pages: memoryview) -> None:
        while pages:
            try:
                pages = pages[os.write(self._file, pages) :]
            except OSError as error:
                if error.errno != errno.EINVAL:
                    raise
                self._set_direct(is_direct=False)
                write_all(self._file, pages)  # the call wrote nothing, so it may be repeated
                self._refused()  # only now, because a write beyond `ulimit -f` can also give EINVAL
                return

    def _set_direct(self, *, is_direct: bool) -> None:
        if self._is_direct and not is_direct:
            _set_flags(self._file, 0)
            self._is_direct = False
        elif is_direct and not (self._is_direct or self._is_refused):
            self._is_direct = bypass_cache(self._file)
            if not self._is_direct:
                self._refused()

    def _refused(self) -> None:
        self._is_refused = True
        self._on_refusal()


def bypass_cache(file: int) -> bool:
    """Set ``O_DIRECT`` for an open file. Returns whether the system accepts it."""
    if not O_DIRECT:
        return False
    try:
        _set_flags(file, O_DIRECT)
    except OSError:
        return False
    return True


def _set_flags(file: int, flags: int) -> None:
    import fcntl

    fcntl.fcntl(file, fcntl.F_SETFL, flags)
