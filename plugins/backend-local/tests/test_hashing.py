"""Writes whose pieces the backend also hashes: in which threads, and what remains after an error."""

import asyncio
import errno
import os
import runpy
import threading

import pytest
from bleepstore.storage import OutOfSpace, Unavailable
from bleepstore.testing.storage import random_bytes
from bleepstore_backend_local.blobs import blob_folder, staging
from bleepstore_backend_local.blobs.blob_folder import HASHERS, WRITERS

pytestmark = pytest.mark.anyio
NAME = "0" * 31 + "a"


@pytest.fixture(params=["busy", "quiet"])
def load(request, storage):
    """Whether other uploads occupy the threads that hash."""
    storage._hashing = HASHERS if request.param == "busy" else 0
    return request.param


def test_number_of_hashing_threads_follows_the_affinity_and_not_the_machine(monkeypatch):
    monkeypatch.setattr(os, "cpu_count", lambda: 64)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: {0, 1}, raising=False)
    assert runpy.run_path(blob_folder.__file__)["HASHERS"] == 2


async def test_busy_server_hashes_and_then_writes_a_piece_in_one_thread(storage, read, monkeypatch):
    storage._hashing = HASHERS
    calls = []
    write_all = staging.write_all

    def write(file, data):
        calls.append(("write", threading.get_ident()))
        write_all(file, data)

    monkeypatch.setattr(staging, "write_all", write)
    data = random_bytes(100_000)
    staged = await storage.stage(NAME)
    await staged.write_unverified(data, lambda: calls.append(("hash", threading.get_ident())))
    assert await read(await staged.publish()) == data
    thread = calls[0][1]
    assert calls[:2] == [("hash", thread), ("write", thread)]


async def test_quiet_server_hashes_and_writes_a_piece_at_the_same_time(storage, read, gate):
    writing = gate(staging, "write_all")

    def verify():
        assert writing.reached.wait(30)
        writing.opened.set()

    data = random_bytes(100_000)
    staged = await storage.stage(NAME)
    await staged.write_unverified(data, verify)
    assert await read(await staged.publish()) == data


def wrong_digest():
    raise ValueError("another digest")


async def test_last_piece_with_wrong_digest_is_not_published(storage, load, files, in_flight):
    staged = await storage.stage(NAME)
    await staged.write_unverified(b"first", lambda: None)
    await staged.write_unverified(b"last", wrong_digest)
    with pytest.raises(ValueError, match="another digest"):
        await staged.publish()
    assert not storage.path(NAME).exists()
    await staged.discard()
    assert files() == []
    assert in_flight() == []
    assert storage.unwritten == 0


async def test_failed_write_of_a_hashed_piece_is_raised_by_the_next_call(storage, load, files, monkeypatch):
    staged = await storage.stage(NAME)

    def disk_full(*_):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(staging, "write_all", disk_full)
    await staged.write_unverified(b"piece", lambda: None)
    with pytest.raises(OutOfSpace):
        await staged.publish()
    await staged.discard()
    assert files() == []


async def test_wrong_digest_does_not_close_the_file_during_its_write(storage, gate, files):
    writing = gate(staging, "write_all")
    refused = threading.Event()

    def refuse():
        refused.set()
        wrong_digest()

    staged = await storage.stage(NAME)
    await staged.write_unverified(b"piece", refuse)
    await writing.wait()
    assert await asyncio.to_thread(refused.wait, 30)
    discarding = asyncio.create_task(staged.discard())
    for _ in range(20):
        await storage.in_thread(int)
    assert not discarding.done()
    assert files() == [NAME]
    writing.opened.set()
    await discarding
    assert files() == []


async def test_piece_whose_write_gets_no_thread_is_not_published(storage, files, monkeypatch):
    staged = await storage.stage(NAME)

    def no_thread(*_):
        raise Unavailable("no thread")

    with monkeypatch.context() as patch:
        patch.setattr(storage, "in_thread", no_thread)
        await staged.write_unverified(b"piece", lambda: None)
    with pytest.raises(Unavailable):
        await staged.publish()
    await staged.discard()
    assert files() == []


async def test_slow_writes_do_not_limit_the_uploads_to_the_processors(storage, monkeypatch):
    storage._hashing = HASHERS
    all_writing = threading.Barrier(WRITERS)
    monkeypatch.setattr(staging, "write_all", lambda *_: all_writing.wait(30))
    uploads = [await storage.stage(f"{number:032x}") for number in range(WRITERS)]
    for staged in uploads:
        await staged.write_unverified(b"piece", lambda: None)
    for staged in uploads:
        await staged.discard()
    assert not all_writing.broken
