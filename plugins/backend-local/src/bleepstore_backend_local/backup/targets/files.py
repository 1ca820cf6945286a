"""Writes, reads, lists and deletes the encrypted files of a target, with any native storage backend."""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import (
    AsyncGenerator,
    AsyncIterable,
    AsyncIterator,
    Collection,
    Iterator,
    Mapping,
    Sequence,
)
from typing import NamedTuple

from bleepstore.objects.encryption.ciphers import STORED_BLOCK
from bleepstore.storage import (
    AccessRefused,
    Blob,
    BlobMissing,
    Damaged,
    EncryptionRefused,
    OutOfSpace,
    ReadOnly,
    StorageFault,
    Target,
    TokenMismatch,
)
from bleepstore.storage.native import BatchReads, FolderTarget, NativeBackend
from bleepstore.terminal import CommandFailed

from bleepstore_backend_local.backup.targets.encryption import (
    HEADER,
    Decryptor,
    encrypt_pieces,
    encrypt_whole,
    encrypted_size,
    fingerprint,
)

BLOBS = "blobs"
BASES = "bases"
POINTS = "points"
OWNER = "owner/store"
MAX_STEP = 16 * STORED_BLOCK
FILE_FAULTS = (BlobMissing, Damaged)
"""The faults of one file. Their text begins with its name."""
_REMEDIES = (
    (OutOfSpace, ". The target is full: add space, or remove backups"),
    (AccessRefused, ". Check the URL, the credentials and their rights"),
    (BlobMissing, ". Check the URL"),
    (ReadOnly, ". Mount the target for writing"),
)


class TargetFailed(CommandFailed):
    """The target as a whole cannot be used. Its cause is the fault of the backend."""


class Listed(NamedTuple):
    name: str
    size: int
    """The size includes the bytes that the encryption adds."""
    modified: int
    """Milliseconds since 1970."""


def folder_of_blob(blob: str) -> str:
    return f"{BLOBS}/{blob[-2:]}"


def blob_file(blob: str) -> str:
    return f"{folder_of_blob(blob)}/{blob}"


class TargetFiles:
    """The files of one target.

    The first segment of a name is a bucket of the backend. All methods raise :class:`TargetFailed`.
    """

    def __init__(self, url: str, backend: NativeBackend, keys: Sequence[bytes]) -> None:
        self.url = url
        self.backend = backend
        self._keys = keys
        self.key = keys[0]
        """The key of new files. A target has one key: that of its first file."""
        self.sent_bytes = self.written_bytes = 0
        """``sent_bytes`` counts finished files. ``written_bytes`` counts all, for a progress bar."""
        self.steps = 0
        """Grows with each request and each piece. While it grows, a run does not hang."""
        self.received_bytes = 0
        self.reads_in_steps = False
        """Request growing ranges. A service sends and bills an unknown part of a response that is dropped."""
        self.owner: Mapping[str, str] | None = None
        """The content of :data:`OWNER`, after it was read."""
        self._has_written = False

    @contextlib.contextmanager
    def failures(self, name: str = "") -> Iterator[None]:
        """Turn the faults of the backend into :class:`TargetFailed`.

        With ``name``, the faults of this one file are raised as :data:`FILE_FAULTS`.
        """
        self.steps += 1
        try:
            yield
        except StorageFault as fault:
            if name and isinstance(fault, BlobMissing):
                raise BlobMissing(f"{name} is missing") from fault
            if name and isinstance(fault, Damaged):
                raise Damaged(f"{name} is damaged: {fault}") from fault
            cause = str(fault).rstrip(".") or type(fault).__name__
            if isinstance(fault, EncryptionRefused):  # its text is for the clients of a gateway
                cause = f"HTTP {fault.status} {fault.code}: {cause}"
            remedy = next((text for kind, text in _REMEDIES if isinstance(fault, kind)), "")
            raise TargetFailed(f"{self.url}: {cause}{remedy}") from fault

    async def write(
        self, name: str, pieces: AsyncIterable[bytes], size: int, *, replace: bool = False
    ) -> bool:
        """Write ``size`` plain bytes. Returns False if the file exists. Errors of ``pieces`` pass through.

        ``replace`` is only for a file that is known to be damaged.
        """
        bucket, _, key = name.partition("/")
        place = Target(bucket=bucket, key=key)
        stored = encrypted_size(size)
        header = b""
        await self._prepare_writes()
        with self.failures():
            staged = await self.backend.stage(secrets.token_hex(16), size=stored, target=place)
        try:
            async for piece in encrypt_pieces(self.key, name, pieces):
                header = header or piece[:HEADER]
                with self.failures():
                    await staged.write(piece)
                self.written_bytes += len(piece)
            with self.failures():
                await staged.seal()
                try:
                    await staged.publish(expect=None if replace else "")
                except TokenMismatch:
                    if not await self._begins_with(name, header):
                        await staged.discard()
                        await self.sync_names(name.rpartition("/")[0])  # the caller may rely on that file
                        return False
        except BaseException:
            await staged.discard()
            raise
        await staged.settle()
        self.sent_bytes += stored
        return True

    async def _prepare_writes(self) -> None:
        if not self._has_written:
            self._has_written = True
            with contextlib.suppress(StorageFault):  # it removes the unfinished writes of killed runs
                await self.backend.abandoned()

    @property
    def writes_batches(self) -> bool:
        return isinstance(self.backend, FolderTarget)

    async def write_batch(self, folder: str, contents: Mapping[str, bytes]) -> Collection[str]:
        """Write small files into one folder. Returns their names there. Use :meth:`write` for the rest."""
        assert isinstance(self.backend, FolderTarget)
        await self._prepare_writes()
        stored = {
            name: encrypt_whole(self.key, f"{folder}/{name}", plain) for name, plain in contents.items()
        }
        with self.failures():
            written = await self.backend.write_batch(folder, stored)
        size = sum(len(stored[name]) for name in written)
        self.written_bytes += size
        self.sent_bytes += size
        return written

    async def sync_names(self, folder: str = "") -> None:
        """Make the files durable that a killed run has left in a folder, or one level below it."""
        if isinstance(self.backend, FolderTarget):
            with self.failures():
                await self.backend.sync_names(folder)

    async def _begins_with(self, name: str, header: bytes) -> bool:
        """Whether a file has this header.

        If a response is lost, the retry finds the first attempt's file. Its random salt identifies it.
        """
        return await self.header(name) == header

    async def header(self, name: str) -> bytes:
        """The first stored bytes of a file, which are empty if it is missing."""
        with contextlib.suppress(*FILE_FAULTS):
            async with contextlib.aclosing(self._stored(name, HEADER)) as stored:
                return b"".join([piece async for piece in stored])
        return b""

    def names_key(self, header: bytes) -> bool:
        """Whether a header has the fingerprint of one of the keys."""
        return any(fingerprint(key) in header for key in self._keys)

    async def read(self, name: str, decryptor: Decryptor | None = None) -> AsyncGenerator[bytes]:
        """The plain bytes. Use ``contextlib.aclosing`` to read only a part. Raises :data:`FILE_FAULTS`."""
        async with contextlib.aclosing(self._stored(name)) as stored:
            async for piece in (decryptor or self.decryptor(name)).plain(stored):
                yield piece

    @property
    def reads_batches(self) -> bool:
        return isinstance(self.backend, BatchReads)

    async def read_batch(self, limits: Mapping[str, int]) -> dict[str, bytes]:
        """The plain bytes of small files, by name. ``limits`` has the maximum plain size of each.

        Files with any fault are left out. Use :meth:`read` for them, which tries again and names the fault.
        """
        assert isinstance(self.backend, BatchReads)
        self.steps += 1
        try:
            names = {self._name_of(name): name for name in limits}
            stored_limits = {stored_name: encrypted_size(limits[name]) for stored_name, name in names.items()}
            stored = await self.backend.read_batch(stored_limits)
        except StorageFault:
            return {}
        contents = {}
        for stored_name, content in stored.items():
            name = names[stored_name]
            self.received_bytes += len(content)
            with contextlib.suppress(Damaged):
                contents[name] = self.decryptor(name).plain_whole(content)
        return contents

    async def read_from(self, name: str, block: int) -> AsyncGenerator[bytes]:
        """Read like :meth:`read`, but start at the beginning of a block."""

        async def header_and_rest() -> AsyncGenerator[bytes]:
            for length, start in ((HEADER, 0), (None, HEADER + block * STORED_BLOCK)):
                async with contextlib.aclosing(self._stored(name, length, start)) as stored:
                    async for piece in stored:
                        yield piece

        async with contextlib.aclosing(header_and_rest()) as stored:
            async for piece in self.decryptor(name).plain(stored, block):
                yield piece

    def decryptor(self, name: str) -> Decryptor:
        return Decryptor(self._keys, name)

    async def _stored(self, name: str, length: int | None = None, start: int = 0) -> AsyncGenerator[bytes]:
        with self.failures(name):
            found = await self.backend.stat(self._name_of(name))
            if found is None:
                raise BlobMissing
            if start and start >= found.size:
                raise Damaged("it is cut short")
            blob = Blob(name=found.name, size=found.size, token=found.token)
            for at, size in self._ranges(start, length, found.size):
                reader = await self.backend.open(blob, at, size)
                self.received_bytes += size or 0
                try:
                    async for piece in reader:
                        self.steps += 1
                        self.received_bytes += 0 if size else len(piece)
                        yield piece
                finally:
                    await reader.close()

    def _ranges(self, start: int, length: int | None, end: int) -> Iterator[tuple[int, int | None]]:
        if length is not None or not self.reads_in_steps:
            yield start, length
            return
        step = HEADER + STORED_BLOCK + 1  # a block is decrypted when the next one begins
        while start < end:
            yield start, min(step, end - start)
            start, step = start + step, min(2 * step, MAX_STEP)

    async def size(self, name: str) -> int | None:
        """The stored size, or ``None`` if the file is missing."""
        with self.failures():
            found = await self.backend.stat(self._name_of(name))
        return None if found is None else found.size

    async def listing(self, bucket: str) -> AsyncIterator[Listed]:
        """All files below ``bucket/``, also those of other programs."""
        with self.failures():
            async for found in self.backend.objects(bucket):
                self.steps += 1
                yield Listed(f"{bucket}/{found.key}", found.size, found.modified)

    async def delete(self, name: str) -> None:
        """Delete a file, if it exists."""
        with self.failures():
            if (found := await self.backend.stat(self._name_of(name))) is not None:
                await self.backend.delete(found.name, token=found.token)

    def _name_of(self, name: str) -> str:
        bucket, _, key = name.partition("/")
        return self.backend.name_of(bucket, key)


class FileStream:
    """Reads exact numbers of bytes from the pieces of a file."""

    def __init__(self, name: str, pieces: AsyncIterator[bytes]) -> None:
        self.name = name
        self._pieces = pieces
        self._rest = bytearray()

    async def take(self, size: int) -> bytes:
        """Read exactly ``size`` bytes. Raises Damaged if the file ends earlier."""
        while len(self._rest) < size:
            if (piece := await anext(self._pieces, None)) is None:
                raise Damaged(f"{self.name} is cut short")
            self._rest += piece
        taken = bytes(self._rest[:size])
        del self._rest[:size]
        return taken

    async def rest(self) -> AsyncIterator[bytes]:
        """All bytes that were not taken."""
        if first := bytes(self._rest):
            self._rest.clear()
            yield first
        async for piece in self._pieces:
            yield piece


async def whole(data: bytes) -> AsyncIterator[bytes]:
    """The pieces of a small file."""
    yield data
