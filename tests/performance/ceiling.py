"""Measures the disk, MD5 and loopback of this machine, as an upper limit for the throughput of servers.

    python tests/performance/ceiling.py [--directory DIR] [--seconds S]

All measurements are simple loops of system calls, like those of ``dd``. *PUT* is a process that receives data
over loopback, and hashes and writes it at the same time, with a sync at the end. *GET* is a process that
sends a cached file. *Direct* writes and reads bypass the page cache with ``O_DIRECT``, in several threads.
They are left out if the file system refuses that flag.
"""

from __future__ import annotations

import argparse
import contextlib
import errno
import hashlib
import mmap
import multiprocessing
import os
import socket
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from queue import SimpleQueue

MIB = 1024 * 1024
BLOCK = os.urandom(MIB)
DIRECT_THREADS = 4
DIRECT_BLOCKS = 4
"""MiB in one direct write or read."""


def repeat(once: Callable[[], int], seconds: float) -> float:
    """Repeat ``once``, which returns its number of units, and return the units per second."""
    count = 0
    begun = time.perf_counter()
    while time.perf_counter() - begun < seconds:
        count += once()
    return count / (time.perf_counter() - begun)


def written(directory: Path, size: int = 100) -> Callable[[], int]:
    """Write ``size`` MiB to a new file and fdatasync it."""

    def once() -> int:
        path = directory / "written"
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        for _ in range(size):
            os.write(descriptor, BLOCK)
        os.fdatasync(descriptor)
        os.close(descriptor)
        path.unlink()
        return size

    return once


def _huge_pages() -> mmap.mmap:
    """Aligned memory for ``O_DIRECT``. A disk takes huge pages faster than small ones."""
    buffer = mmap.mmap(-1, DIRECT_BLOCKS * MIB, flags=mmap.MAP_PRIVATE)
    with contextlib.suppress(OSError):
        buffer.madvise(mmap.MADV_HUGEPAGE)
    return buffer


def _write_direct(path: Path, buffer: mmap.mmap, seconds: float) -> int:
    """Write a new file for ``seconds`` and fdatasync it. Returns its size in MiB."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_DIRECT, 0o600)
    try:
        end = time.perf_counter() + seconds
        size = 0
        while not size or time.perf_counter() < end:
            size += os.write(descriptor, buffer)
        os.fdatasync(descriptor)
    finally:
        os.close(descriptor)
    return size // MIB


def _read_direct(path: Path) -> int:
    """Read a whole file. Returns its size in MiB."""
    with os.fdopen(os.open(path, os.O_RDONLY | os.O_DIRECT), "rb", buffering=0) as file:
        buffer = _huge_pages()
        size = 0
        while count := file.readinto(buffer):
            size += count
    return size // MIB


def direct(directory: Path, seconds: float) -> dict[str, float]:
    """MiB per second that the disk takes and gives without the page cache."""
    paths = [directory / f"direct-{number}" for number in range(DIRECT_THREADS)]
    buffer = _huge_pages()
    buffer.write(BLOCK * DIRECT_BLOCKS)

    def rate(work: Callable[[Path], int]) -> float:
        begun = time.perf_counter()
        with ThreadPoolExecutor(DIRECT_THREADS) as threads:
            return sum(threads.map(work, paths)) / (time.perf_counter() - begun)

    os.sync()
    try:
        return {
            "direct write and fdatasync": rate(lambda path: _write_direct(path, buffer, seconds)),
            "direct read": rate(_read_direct),
        }
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        return {}


def synced(directory: Path) -> Callable[[], int]:
    """Append 1 KiB to a file and fdatasync it."""
    descriptor = os.open(directory / "synced", os.O_WRONLY | os.O_CREAT | os.O_APPEND)

    def once() -> int:
        os.write(descriptor, BLOCK[:1024])
        os.fdatasync(descriptor)
        return 1

    return once


def hashed() -> int:
    """MD5 of 16 MiB."""
    digest = hashlib.md5(usedforsecurity=False)
    for _ in range(16):
        digest.update(BLOCK)
    return 16


def _serve_once(listener: socket.socket, work: Callable[[socket.socket], None]) -> None:
    connection, _ = listener.accept()
    with connection:
        work(connection)


def _with_process(work: Callable[[socket.socket], None], here: Callable[[socket.socket], int]) -> float:
    """MiB per second that ``here`` transfers over loopback to or from a process that runs ``work``."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        process = multiprocessing.get_context("fork").Process(target=_serve_once, args=(listener, work))
        process.start()
        with socket.create_connection(listener.getsockname()) as connection:
            begun = time.perf_counter()
            moved = here(connection)
            took = time.perf_counter() - begun
        process.join()
    return moved / took


def _sends(size: int) -> Callable[[socket.socket], int]:
    def here(connection: socket.socket) -> int:
        for _ in range(size):
            connection.sendall(BLOCK)
        connection.shutdown(socket.SHUT_WR)
        connection.recv(1)
        return size

    return here


def _swallows(connection: socket.socket) -> None:
    buffer = bytearray(MIB)
    while connection.recv_into(buffer):
        pass


def _stores(directory: Path) -> Callable[[socket.socket], None]:
    """Receive, hash and write data, each in its own thread, then sync and answer."""

    def work(connection: socket.socket) -> None:
        to_hash: SimpleQueue[bytes] = SimpleQueue()
        to_write: SimpleQueue[bytes] = SimpleQueue()
        room = threading.Semaphore(16)
        path = directory / "stored"
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        digest = hashlib.md5(usedforsecurity=False)

        def hashing() -> None:
            while block := to_hash.get():
                digest.update(block)

        def writing() -> None:
            while block := to_write.get():
                os.write(descriptor, block)
                room.release()

        threads = [threading.Thread(target=hashing), threading.Thread(target=writing)]
        for thread in threads:
            thread.start()
        while block := connection.recv(MIB, socket.MSG_WAITALL):
            room.acquire()
            to_hash.put(block)
            to_write.put(block)
        for queue in (to_hash, to_write):
            queue.put(b"")
        for thread in threads:
            thread.join()
        os.fdatasync(descriptor)
        os.close(descriptor)
        path.unlink()
        connection.sendall(b"k")

    return work


def _sends_file(path: Path) -> Callable[[socket.socket], None]:
    def work(connection: socket.socket) -> None:
        with path.open("rb", buffering=0) as file:
            buffer = bytearray(MIB)
            while count := file.readinto(buffer):
                connection.sendall(memoryview(buffer)[:count])

    return work


def _receives(connection: socket.socket) -> int:
    buffer = bytearray(MIB)
    total = 0
    while count := connection.recv_into(buffer):
        total += count
    return total // MIB


def measure(directory: Path, seconds: float = 1.0, size: int = 100) -> dict[str, float]:
    """Return all results, in MiB per second unless the name has another unit."""
    with tempfile.TemporaryDirectory(prefix="bleepstore-ceiling-", dir=directory) as folder:
        here = Path(folder)
        found = {
            **direct(here, seconds),
            "write and fdatasync": repeat(written(here, size), seconds),
            "fdatasync of 1 KiB, a second": repeat(synced(here), seconds),
            "MD5": repeat(hashed, seconds),
            "loopback": _with_process(_swallows, _sends_and_ends(size * 10)),
            "PUT": _with_process(_stores(here), _sends(size)),
        }
        file = here / "read"
        file.write_bytes(BLOCK * size)
        found["GET"] = _with_process(_sends_file(file), _receives)
    return found


def _sends_and_ends(size: int) -> Callable[[socket.socket], int]:
    def here(connection: socket.socket) -> int:
        for _ in range(size):
            connection.sendall(BLOCK)
        return size

    return here


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--directory", type=Path, default=Path(tempfile.gettempdir()))
    parser.add_argument("--seconds", type=float, default=2.0)
    options = parser.parse_args()
    for name, value in measure(options.directory, options.seconds).items():
        print(f"{name:30} {value:10.0f}")


if __name__ == "__main__":
    main()
