"""Servers that promise too early: what is done to one before it starts, so that a harness must find it."""

ROW_BEFORE_BYTES = """
import asyncio
from bleepstore.storage import Blob
from bleepstore_backend_local.blobs.staging import LocalStaged

publish = LocalStaged.publish

async def promise(self, *, expect=None):
    await self._finish()
    return Blob(name=self.name, size=self._sums.size)

async def keep(self):
    await asyncio.sleep(0.05)
    await publish(self)

LocalStaged.publish, LocalStaged.settle = promise, keep
"""
"""The row is committed, and then the blob gets its name."""
BYTES_UNSYNCED = """
import bleepstore_backend_local.blobs.staging as staging
staging.sync_file = lambda file: None
"""
DIRECT_BYTES_UNSYNCED = """
import os
import bleepstore_backend_local.blobs.staging as staging
from tests.faults.durability.upload_styles import DIRECT_SIZE

sync_file = staging.sync_file
staging.sync_file = lambda file: os.fstat(file).st_size >= DIRECT_SIZE or sync_file(file)
"""
"""Only the blobs in the page cache are synced."""
TAIL_UNWRITTEN = """
from bleepstore_backend_local.blobs.direct_writes import DirectWriter

finish = DirectWriter.finish

def finish_without_tail(self, trailer):
    self.tail = b""
    finish(self, trailer)

DirectWriter.finish = finish_without_tail
"""
NAMES_UNSYNCED = """
import bleepstore_backend_local.blobs.staging as staging
staging.sync_folder = lambda folder: None
"""
ROWS_UNSYNCED = """
import bleepstore.sqlite.engine as engine
open_writer = engine.open_writer
engine.open_writer = lambda path, *, durable, **more: open_writer(path, durable=False, **more)
"""
FOLDED_UNSYNCED = """
import bleepstore.sqlite.checkpoints as checkpoints
fold = checkpoints.Checkpoints._fold

def quick(self, connection):
    connection.execute("PRAGMA synchronous = OFF")
    try:
        return fold(self, connection)
    finally:
        connection.execute("PRAGMA synchronous = FULL")

checkpoints.Checkpoints._fold = quick
"""
"""The log begins anew before the database has its pages on the disk."""
ROOT_UNSYNCED = """
import bleepstore_backend_local.backend as backend
backend.make_folder = lambda root, durable: root.mkdir(parents=True, exist_ok=True)
"""
MOVED_BYTES_UNSYNCED = """
import bleepstore_backend_local.disks.moving.open_files as open_files
open_files.sync_file = lambda file: None
"""
MOVED_NAMES_UNSYNCED = """
import bleepstore_backend_local.disks.moving.open_files as open_files
open_files.sync_folder = lambda folder: None
"""
REPLY_BEFORE_COMMIT = """
import asyncio
from bleepstore.metadata.commands import CommitObject
from bleepstore.metadata import Committed
from bleepstore.sqlite.engine import SqliteEngine

apply = SqliteEngine.apply
waiting = set()

async def promise(self, command):
    running = asyncio.ensure_future(apply(self, command))
    if not isinstance(command, CommitObject) or command.condition.if_none_match or command.condition.if_match:
        return await running
    waiting.add(running)
    running.add_done_callback(waiting.discard)
    return Committed(seq=0, etag=command.etag, size=command.content.size, modified=command.at)

SqliteEngine.apply = promise
"""
"""A plain PUT is answered while its command waits for the writer."""

# --- gateways ---------------------------------------------------------------------------------------

ROW_BEFORE_UPSTREAM = """
import asyncio
import dataclasses
from bleepstore.metadata.commands import CommitObject, Content
from bleepstore.objects.gateway.writes import Gateway

publish = Gateway._publish

async def commit_first(self, write):
    command = write.command
    if not isinstance(command, CommitObject):
        return await publish(self, write)
    with self.acting() as reservation:
        expected = await self._reserve(reservation, write.fingerprint, command)
        name = self.storage.name_of(write.bucket.name, command.key)
        content = Content(size=command.content.size, blob=name, token=command.etag)
        done = await self._record(dataclasses.replace(command, content=content, reservation=reservation))
        await asyncio.sleep(0.02)
        await write.staged.publish(expect=expected.token)
        write.ended = True
        await write.staged.settle()
        return done

Gateway._publish = commit_first
"""
"""The row says what upstream is to hold soon, with the ETag that AWS is going to give."""
REPLY_BEFORE_UPSTREAM = """
import asyncio
from bleepstore.metadata.commands import CommitObject
from bleepstore.objects.gateway.writes import Gateway
from bleepstore.metadata import Committed

write = Gateway.write

async def promise(self, bucket, staged, fingerprint, command):
    running = asyncio.ensure_future(write(self, bucket, staged, fingerprint, command))
    if not isinstance(command, CommitObject) or command.condition.if_none_match or command.condition.if_match:
        return await running
    self._tasks.add(running)
    running.add_done_callback(self._finished)
    return Committed(seq=0, etag=command.etag, size=command.content.size, modified=command.at)

Gateway.write = promise
"""
"""A plain PUT is answered while it is on its way upstream."""
INTENTS_FORGOTTEN = """
from bleepstore.metadata.commands import Release
from bleepstore.objects.gateway import intent_resolution, writes

async def forget(engines, intent):
    await engines.apply(Release, bucket=intent.bucket, key=intent.key, reservation=intent.reservation)

intent_resolution.resolve = writes.resolve = forget
"""
"""What was cut off is taken for what has not happened."""

# --- folders ----------------------------------------------------------------------------------------


def _unsynced(module: str, function: str) -> str:
    return f"""
import bleepstore_backend_files.{module} as module
assert module.{function}
module.{function} = lambda *arguments, **options: None
"""


FOLDER_UNSYNCED = {
    "the bytes of a file": _unsynced("changes.writing", "sync_file"),
    "the name of a file": _unsynced("changes.writing", "sync_open_folder"),
    "the names of its folders": _unsynced("changes.writing", "sync_folders"),
    "the bytes of a part": _unsynced("changes.uploads", "sync_file"),
    "the name of a part": _unsynced("changes.uploads", "sync_open_folder"),
    "the name of an upload": _unsynced("changes.uploads", "sync_folders"),
    "a rename": _unsynced("changes.renaming", "sync_open_folder"),
    "the new name of a file": _unsynced("changes.exclusive_rename", "sync_open_folder"),
    "a delete": _unsynced("folder", "sync_open_folder"),
    "a new bucket": _unsynced("changes.buckets", "sync_folders"),
    "a deleted bucket": _unsynced("changes.buckets", "sync_open_folder"),
}
"""Each of these servers lacks one sync of the backend ``files``."""
