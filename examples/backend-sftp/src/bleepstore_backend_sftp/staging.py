"""Writes a blob to ``partial/``, and publishes it with a rename."""

from __future__ import annotations

import asyncio
from contextlib import suppress

from asyncssh import SFTPClient, SFTPClientFile, SFTPError
from bleepstore.storage import Blob, Buffer, StagedBlob, StorageFault, Unavailable

from bleepstore_backend_sftp.connection import Connection, Work
from bleepstore_backend_sftp.folder import Folder, move, remove, sync
from bleepstore_backend_sftp.journal import Journal
from bleepstore_backend_sftp.reading import BLOCK, checksum


class SftpStaged(StagedBlob):
    def __init__(self, connection: Connection, folder: Folder, journal: Journal, name: str) -> None:
        self.name = name
        self._connection = connection
        self._journal = journal
        self._entry = journal.add(name)
        self._partial_path = folder.partial / self._entry
        self._final_path = folder.blob(name)
        self._buffer = bytearray()
        self._size = 0
        self._sftp: SFTPClient | None = None
        self._file: SFTPClientFile | None = None
        self._may_be_published = False
        self._last_call: asyncio.Task[None] | None = None
        self._discarding: asyncio.Task[None] | None = None

    async def write(self, data: Buffer) -> None:
        """Append data. Complete blocks are sent, and the rest stays in memory."""
        self._buffer += data
        while len(self._buffer) >= BLOCK:
            await self._call(self._send_block)

    async def publish(self, *, expect: str | None = None) -> Blob:
        if self._buffer:
            await self._call(self._send_block)
        await self._call(self._publish)
        return Blob(name=self.name, size=self._size)

    async def settle(self) -> None:
        self._journal.remove(self._entry)

    async def discard(self) -> None:
        if self._discarding is None:
            self._discarding = asyncio.create_task(self._discard())
        await asyncio.shield(self._discarding)

    async def _call(self, work: Work[None]) -> None:
        """The work continues if the caller is cancelled, so keep it for ``discard`` to wait for."""
        task = self._last_call = self._connection.begin(work)
        await asyncio.wait((task,))
        task.result()

    async def _open_file(self, sftp: SFTPClient) -> SFTPClientFile:
        if self._file is None:
            self._sftp = sftp
            self._file = await sftp.open(self._partial_path, "xb")
        if sftp is not self._sftp:
            # The server may have restarted and lost blocks that were not synced, so the write must fail.
            raise Unavailable(f"{self._connection.address}: the connection was lost during a write")
        return self._file

    async def _send_block(self, sftp: SFTPClient) -> None:
        file = await self._open_file(sftp)
        data = bytes(self._buffer[:BLOCK])
        number = self._size // BLOCK
        await file.write(data + checksum(self.name, number, data))
        del self._buffer[:BLOCK]
        self._size += len(data)

    async def _publish(self, sftp: SFTPClient) -> None:
        file = await self._open_file(sftp)
        await sync(file)
        await file.close()
        self._may_be_published = True  # the rename can succeed even if its reply is lost
        await move(sftp, self._partial_path, self._final_path)

    async def _discard(self) -> None:
        if self._last_call is not None:
            await asyncio.wait([self._last_call])
        try:
            if self._sftp is not None:  # otherwise nothing has reached the server
                await self._connection.call(self._remove_files)
        except StorageFault:
            self._journal.abandon(self._entry)
        else:
            self._journal.remove(self._entry)

    async def _remove_files(self, sftp: SFTPClient) -> None:
        if self._file is not None and sftp is self._sftp:
            with suppress(SFTPError):
                await self._file.close()
        # In this order, a delayed rename cannot bring the blob back.
        await remove(sftp, self._partial_path)
        if self._may_be_published:
            await remove(sftp, self._final_path)
