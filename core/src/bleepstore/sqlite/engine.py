"""The built-in metadata engine: SQLite in one file.

One process of a server has the writer role and applies all commands. The others send their commands to it,
and all processes read the database themselves. If the writer dies, another process takes the role.

Files next to ``metadata.db``, besides SQLite's own ``-wal`` and ``-shm``::

    -server, -writer  locks of the server and of the writer role (``directory_locks``)
    -socket           commands from other processes to the writer (``writer_socket``, ``command_forwarding``)
    -port             replaces the socket on Windows (``interprocess.secret_port``)
    -readers/         states that are being read (``read_horizon``)
    -reserve          disk space that is kept for deletions (``disk_reserve``)
    -folded           detects a database that is older than its write-ahead log (``wal_mismatch``)
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import secrets
import sqlite3
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from time import monotonic
from typing import IO, Any

from bleepstore.backoff import Backoff
from bleepstore.interprocess import system
from bleepstore.metadata import (
    MetadataBusy,
    MetadataFailed,
    MetadataUnavailable,
)
from bleepstore.metadata.commands import Command
from bleepstore.sqlite import directory_locks
from bleepstore.sqlite.checkpoints import Checkpoints, fold_log
from bleepstore.sqlite.claims import check_unclaimed
from bleepstore.sqlite.command_queue import CommandQueue
from bleepstore.sqlite.concurrency.command_forwarding import CommandClient, CommandServer
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.concurrency.writer_socket import check_private, socket_elsewhere
from bleepstore.sqlite.disk_reserve import DiskReserve
from bleepstore.sqlite.integrity import with_remedy
from bleepstore.sqlite.maintenance.backfill_task import fill_in_background
from bleepstore.sqlite.maintenance.database_measures import checksum_measures, measures
from bleepstore.sqlite.maintenance.overhead_counting import count_overhead
from bleepstore.sqlite.moved_database import DatabasePath
from bleepstore.sqlite.reader import Reader
from bleepstore.sqlite.reads import SqliteReads
from bleepstore.sqlite.scan import Scan
from bleepstore.sqlite.schema import connect, open_writer
from bleepstore.sqlite.shrinking import Shrinking
from bleepstore.sqlite.statement_threads import in_thread
from bleepstore.sqlite.writer import Writer
from bleepstore.storage import Measure
from bleepstore.storage.disk_files import is_present, make_folder

ROLE_TIMEOUT = 10.0
"""Seconds that a command waits for a process with the writer role."""
ROLE_POLL_INTERVAL = 0.05
"""Seconds between two attempts to find the writer or to take the role."""
ROLE_GATHERING = 2.0
"""Seconds that a new writer waits for the other processes to send the commands that they hold, so that it can
apply all of them in order."""
ROLE_WATCH = 1.0
"""Seconds between two checks of the writer and of the path of the database."""
MIN_REOPEN_DELAY = 1.0
"""Minimum seconds between two attempts to replace a writer that has failed."""
MAX_REOPEN_DELAY = 60.0
"""Maximum seconds between two such attempts."""
COMMAND_TIMEOUT = 12.0
"""Timeout of a command in seconds, if the writer does not answer. Longer than the writer waits for a lock."""
NO_WRITER = "the process with the writer role does not answer"
UNREACHABLE = (
    "%s: cannot hold a socket, so its server listens on %s, which this command cannot reach (%s): run it as "
    "the server's user, with the same temporary folder, for example in the same container"
)
SERVER_ENDED = "the server has stopped: run the same command again to continue, with or without a server"

log = logging.getLogger("bleepstore.sqlite")


class SqliteEngine(SqliteReads):
    """Metadata in one SQLite file, written by one process and read by all workers."""

    def __init__(self, path: Path, *, durable: bool = True, token: str | None = None) -> None:
        """Create an engine.

        Processes with the same ``token`` share the directory. The default is from the environment.
        """
        self._path = path
        self._durable = durable
        self._token = token or directory_locks.server_token()
        self._admission: contextlib.ExitStack | None = None
        self._role: IO[bytes] | None = None
        self._writer: CommandQueue | None = None
        self._writing: sqlite3.Connection | None = None
        self._checkpoints: Checkpoints | None = None
        self._server: CommandServer | None = None
        self._client: CommandClient | None = None
        self._search: asyncio.Task[None] | None = None
        self._unsent = 0
        """Commands that wait for a writer."""
        self._watch: asyncio.Task[None] | None = None
        self._upkeep: list[asyncio.Task[None]] = []
        """The tasks of the process with the writer role."""
        self._scan = Scan(path, records_damage=True)
        self._stopped = False
        self._place = DatabasePath(path)
        self._reopen_at = 0.0
        self._reopen_backoff = Backoff(MIN_REOPEN_DELAY, MAX_REOPEN_DELAY)
        self.is_writer = False
        self.fresh = False
        self.store_id = ""
        self.holder = ""

    @property
    def is_unchanged(self) -> bool:
        """Whether no command has changed the store until now. ``fresh`` says this of the start."""
        return self._horizon.seq == 0

    def _beside(self, suffix: str) -> Path:
        return self._path.with_name(f"{self._path.name}-{suffix}")

    async def attach(self) -> bool:
        """Join the running server as one more process, without its locks."""
        try:
            check_unclaimed(self._beside("server"))
        except OSError as error:
            raise MetadataFailed(f"{error.filename}: {error.strerror}") from error
        try:
            self._client = await self._connect()
        except OSError as error:
            other = socket_elsewhere(self._beside(system.CHANNEL), self._beside("writer"))
            if other is None or not directory_locks.has_writer(self._beside("writer")):
                return False
            raise MetadataFailed(UNREACHABLE % (self._path.parent, other, error.strerror)) from error
        directory_locks.check_user(self._beside("server"))
        self.attached = True
        await self.start()
        return True

    async def start(self) -> None:
        """Open or make the database, and take the writer role or connect to the process that has it."""
        try:
            if not self.attached:
                await self._admit()
            self.holder = f"{os.getpid()}-{secrets.token_hex(8)}"
            self._horizon = ReadHorizon(self._beside("readers"), self.holder)
            await self._writer_or_client()
            self._reader = Reader(self._path, self._horizon, records_damage=True)
            self._place.remember()
            self.store_id, seq = await self._reader.long(
                lambda db: db.execute("SELECT store_id, seq FROM state").fetchone()
            )
            self.fresh = seq == 0
        except BaseException as error:
            await self._release()
            if isinstance(error, OSError):
                raise MetadataFailed(f"{error.filename or self._path.parent}: {error.strerror}") from error
            if isinstance(error, MetadataBusy | MetadataUnavailable | sqlite3.Error):
                raise MetadataFailed(f"{self._path}: {with_remedy(error)}") from error
            raise
        if self.fresh and self.is_writer:
            # Logged because a volume may not be mounted, or the path may be wrong.
            log.info("%s: this store is new and empty", self._path.absolute())
        self._watch = asyncio.create_task(self._keep_writer(), name="writer-role")

    async def _admit(self) -> None:
        directory_locks.check_store(self._beside("server"), self._token)
        check_unclaimed(self._beside("server"))  # the reserve of a running server must stay
        DiskReserve.clear(self._beside("reserve"))
        make_folder(self._path.parent, durable=self._durable)
        self._admission = await directory_locks.admit(self._beside("server"), self._token)

    async def stop(self) -> None:
        """Finish queued commands and close. A stopped engine cannot be started again."""
        await self._release()

    async def _release(self) -> None:
        self._stopped = True
        for task in (self._watch, self._search, *self._upkeep):
            if task is not None:
                task.cancel()
                await asyncio.wait((task,))
        if self._client is not None:
            await self._client.close()
        if self._server is not None:
            await self._server.stop()
        if self._writer is not None:
            await self._writer.stop()
        await self._end_checkpoints()
        # SQLite runs a checkpoint when the last connection is closed. So close the writing connection last.
        await self._scan.close()
        if hasattr(self, "_reader"):
            self._reader.close()
        if self._writing is not None:
            self._writing.close()
        if hasattr(self, "_horizon"):
            self._horizon.close()
        directory_locks.release(self._role)
        directory_locks.release(self._admission)
        self._client = self._server = self._writer = self._writing = None
        self._role = self._admission = None
        self.is_writer = False

    # --- the writer role --------------------------------------------------------------------------------

    async def _writer_or_client(self) -> CommandQueue | CommandClient:
        """The writer of this process, or the connection to the writer; searches for one if necessary.

        The search runs in a separate task, so that it is completed even if the caller is cancelled.
        Raises MetadataBusy if no writer was found, MetadataUnavailable if the engine was stopped.
        """
        while True:
            if self._stopped:
                raise MetadataUnavailable("the metadata engine has been stopped")
            if self._writer is not None:
                return self._writer
            if self._client is not None and self._client.open:
                return self._client
            if self._search is None or self._search.done():
                self._search = asyncio.create_task(self._find_writer(), name="writer-search")
                self._search.add_done_callback(lambda search: search.cancelled() or search.exception())
            search = self._search
            await asyncio.wait((search,))
            if search.cancelled():
                continue
            search.result()

    async def _connect(self) -> CommandClient:
        path = self._beside(system.CHANNEL)
        if (other := socket_elsewhere(path, self._beside("writer"))) is not None:
            check_private(other)
        return await CommandClient.connect(other or path, unsent=lambda: self._unsent)

    async def _find_writer(self) -> None:
        """Take the role, or connect to the process that has it."""
        if self._client is not None:
            await self._client.close()  # waits for replies to commands that were sent
            self._client = None
        deadline = asyncio.get_running_loop().time() + ROLE_TIMEOUT
        while True:
            self._place.check()  # before any file is made next to the database
            role = None if self.attached else directory_locks.take_role(self._beside("writer"))
            if role is not None:
                try:
                    await self._take_role(role)
                except BaseException:
                    directory_locks.release(role)
                    raise
                return
            with contextlib.suppress(OSError):
                async with asyncio.timeout_at(deadline):
                    self._client = await self._connect()
                return
            if asyncio.get_running_loop().time() > deadline:
                raise MetadataBusy(SERVER_ENDED if self.attached else NO_WRITER)
            await asyncio.sleep(ROLE_POLL_INTERVAL)

    async def _take_role(self, role: IO[bytes]) -> None:
        """Become the writer. After a failure nothing is left open."""
        writer = await self._open_writer()
        try:
            server = CommandServer(self._beside(system.CHANNEL), writer.submit, writer.hold, role)
            if self._horizon.others():
                writer.hold(asyncio.ensure_future(self._gather(server)))
            await server.start()
        except BaseException:
            await self._close_writer(writer)
            raise
        self._writer = writer
        self._server = server
        self._role = role
        self.is_writer = True

    async def _open_writer(self) -> CommandQueue:
        """Open the database for writing. After a failure nothing is left open."""
        self._place.check()
        if not self.store_id and is_present(self._beside("wal")):  # at the start, after a crash
            from bleepstore.sqlite.wal_damage import check_log

            check_log(self._path, durable=self._durable)
        self._writing = connection = open_writer(
            self._path,
            durable=self._durable,
            new_store_id=lambda: secrets.token_hex(16),
            checksums_can_wait=not self.replicated,
        )
        writer: CommandQueue | None = None
        try:
            if self._horizon.writer_failed:
                await in_thread(connection, fold_log, connection)
            reserve = DiskReserve(self._beside("reserve"))
            self._checkpoints = Checkpoints(self._path, connection, reserve)
            writer = self._make_writer(connection, reserve, self._checkpoints)
            self._horizon.seq = self._horizon.bucket_seq = writer.seq
            self._horizon.writer_failed = False
            writer.start()
        except BaseException:
            await self._close_writer(writer)
            raise
        return writer

    def _make_writer(
        self, connection: sqlite3.Connection, reserve: DiskReserve, checkpoints: Checkpoints
    ) -> CommandQueue:
        """The queue that applies commands, not started. An engine with its own log overrides this."""
        return Writer(
            connection,
            reserve,
            committed=self._committed,
            empty_log=checkpoints.empty_log,
            failed=self._writer_failed,
        )

    async def _close_writer(self, writer: CommandQueue | None) -> None:
        if writer is not None:
            await writer.stop()
        await self._end_checkpoints()
        if self._writing is not None:
            self._writing.close()
            self._writing = None

    def _writer_failed(self) -> None:
        self._horizon.writer_failed = True

    async def _reopen_writer(self, failed: CommandQueue) -> None:
        """Replace a writer that has failed. Further attempts back off."""
        now = monotonic()
        if now < self._reopen_at:
            return
        if now > self._reopen_at + MAX_REOPEN_DELAY:
            self._reopen_backoff.reset()  # the last failure is long ago
        self._reopen_at = now + (delay := self._reopen_backoff.next_delay())
        await self._close_writer(failed)
        try:
            writer = await self._open_writer()
        except (MetadataBusy, MetadataFailed, OSError, sqlite3.Error) as error:
            log.warning("cannot open the database for writing, next attempt in %g s: %s", delay, error)
            return
        assert self._server is not None
        self._writer = writer
        self._server.submit = writer.submit
        self._server.hold = writer.hold
        log.warning("the database was reopened and accepts writes again")

    async def check(self) -> None:
        """Check, without writing, that writes are not known to fail. Raises MetadataUnavailable."""
        fault = self._place.fault()
        if fault is None and self._horizon.writer_failed:
            fault = "metadata is read-only because a commit failed, until the database can be reopened"
        if fault is not None:
            raise MetadataUnavailable(fault)
        self._reader.bucket("")

    async def measures(self) -> Sequence[Measure]:
        level = self._reader.feature_level()
        return (*measures(self._path, self._horizon.queued, level), *checksum_measures(self._reader))

    async def _gather(self, server: CommandServer) -> None:
        """Wait until the other processes have sent the commands that they held while there was no writer."""
        deadline = monotonic() + ROLE_GATHERING
        # Processes connect and end at any time, and no event reports both: so this polls.
        while len(server.workers) < self._horizon.others() and monotonic() < deadline:  # noqa: ASYNC110
            await asyncio.sleep(ROLE_POLL_INTERVAL / 5)
        await server.hear_all()

    def _committed(self, seq: int, bucket_seq: int) -> None:
        self._horizon.bucket_seq = bucket_seq
        self._horizon.seq = seq
        assert self._checkpoints is not None
        self._checkpoints.committed()

    async def _end_checkpoints(self) -> None:
        if self._checkpoints is not None:
            await asyncio.to_thread(self._checkpoints.close)
            self._checkpoints = None

    async def _keep_writer(self) -> None:
        """Check that there is a writer and that it answers, also while there are no commands."""
        while True:
            if self._writer is not None and not self._upkeep:
                self._upkeep = [
                    asyncio.create_task(self._shrink(), name="shrinking"),
                    asyncio.create_task(
                        count_overhead(self._reader, self._scan, self.apply), name="overhead"
                    ),
                    asyncio.create_task(
                        fill_in_background(self._path, self._reader, self.apply), name="seals"
                    ),
                ]
            if self._client is not None and self._client.open:
                await asyncio.wait((self._client.closed,), timeout=ROLE_WATCH)
            else:
                await asyncio.sleep(ROLE_WATCH)
            self._place.watch()
            try:
                taker = await self._writer_or_client()
                taker.give_up(monotonic() - COMMAND_TIMEOUT)
                if isinstance(taker, CommandQueue):
                    self._horizon.queued = taker.length
                    if taker.has_failed:
                        await self._reopen_writer(taker)
            except Exception as error:
                if not self.attached:  # a command-line tool fails at its next write
                    log.warning("no process has the writer role: %s", error)

    async def _shrink(self) -> None:
        """Return free pages to the disk while this process is the writer."""
        connect_writer = partial(connect, self._path, read_only=False)
        await Shrinking(self._path, self._reader.few_rows, connect_writer, self.apply).run()

    async def apply(self, command: Command) -> Any:
        return await self._submit(command, monotonic())

    async def _submit(self, command: Command, submitted: float) -> Any:
        self._unsent += 1
        try:
            taker = await self._writer_or_client()
        except (MetadataFailed, OSError, sqlite3.Error) as error:
            # The command was not sent: this process tried to become the writer and failed.
            raise MetadataBusy(f"cannot take the writer role: {error}") from error
        finally:
            self._unsent -= 1
        # If the caller is cancelled, so is the future, but the command still runs.
        return await taker.submit(command, submitted)
