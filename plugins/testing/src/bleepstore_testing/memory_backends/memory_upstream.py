"""The storage service of ``memory_native``: a cloud in memory that tests can inspect, change and break.

An :class:`Upstream` outlives its backends, as a cloud does. A second ``NativeMemoryBackend`` with the same
upstream is a restarted server or another worker. Tests can read the objects
(``upstream.objects["bucket/key"].data``), change them as another program would (:meth:`Upstream.put`,
:meth:`Upstream.remove`), and interfere with any call::

    upstream.fail("publish", Unavailable("upstream is down"), times=3)
    upstream.when("publish", lambda: upstream.put("bucket", "key", b"another program was faster"))
    upstream.fail("publish answered", Unavailable("the response was lost"))
    upstream.when("publish answered", upstream.kill)
    pause = upstream.pause("publish")           # await pause.reached.wait() ... pause.resume()

Each call has two points where tests can interfere. The first is its name (``start open read delete stat write
seal publish discard begin_upload abort_upload buckets objects``), before the call changes anything. The
second is ``NAME answered``, after the change and before the return. ``*`` is the first point of every call.
"""

from __future__ import annotations

import asyncio
import hashlib
import inspect
import itertools
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from bleepstore.storage import (
    Blob,
    BlobMissing,
    EncryptionRefused,
    Target,
    TokenMismatch,
    Unavailable,
    UpstreamEncryption,
)
from bleepstore.storage.native import NativeUpload, is_rewritten


@dataclass(frozen=True, slots=True, kw_only=True)
class Held:
    """One stored object."""

    data: bytes
    token: str
    etag: str
    """The ETag of S3: the MD5, or ``MD5-N`` for N parts. It is also the fingerprint."""
    headers: Mapping[str, str] = field(default_factory=dict)
    metadata: Mapping[str, str] = field(default_factory=dict)
    modified: int = 0
    """Milliseconds since 1970."""
    encryption: UpstreamEncryption | None = None


@dataclass(slots=True)
class Upload:
    """One multipart upload."""

    target: Target
    parts: dict[str, bytes] = field(default_factory=dict)
    """Parts by the names of their blobs. There may be several for one number."""


class Pause:
    """Stops a call at one of its points."""

    def __init__(self) -> None:
        self.reached = asyncio.Event()
        """Set when the call has reached the point."""
        self._going_on = asyncio.Event()

    def resume(self) -> None:
        """Let the call continue."""
        self._going_on.set()

    async def wait(self) -> None:
        """Stop here until :meth:`resume`."""
        self.reached.set()
        await self._going_on.wait()


class Upstream:
    """A storage service in memory.

    ``content_tokens``: equal bytes have equal tokens, as ETags in S3. Otherwise each write has a new token,
    as generations in Google's cloud. ``parts_are_blobs``: parts are blobs that the core deletes. Otherwise
    they are deleted when their upload ends. ``copies``: the service can copy objects. ``longest``: maximum
    number of bytes of a name. ``page``: objects per page of a listing, which has neither headers nor
    metadata.
    """

    def __init__(
        self,
        *,
        content_tokens: bool = False,
        parts_are_blobs: bool = False,
        copies: bool = True,
        longest: int | None = None,
        page: int = 1000,
    ) -> None:
        self.content_tokens = content_tokens
        self.parts_are_blobs = parts_are_blobs
        self.copies = copies
        self.longest = longest
        self.page = page
        self.store_id = ""
        self.objects: dict[str, Held] = {}
        """Objects by the names of their blobs: ``bucket/key``."""
        self.uploads: dict[str, Upload] = {}
        """Uploads by their handles."""
        self.parts: dict[str, bytes] = {}
        """Parts, if they are blobs."""
        self.staged: dict[str, bytearray] = {}
        """The bytes of running writes, by the names that the core chose."""
        self.kms_keys: dict[str, str] = {}
        """The ARN for each name of a KMS key. All other names are refused."""
        self.calls: list[tuple[str, str]] = []
        """All calls, each with the name of its object."""
        self.life = 0
        """The number of calls of :meth:`kill`. Backends from before the last one do not work any more."""
        self._numbers = itertools.count(1)
        self._actions: list[tuple[str, Callable[[], Any], int]] = []

    # --- changes by other programs ----------------------------------------------------------------------

    def put(
        self,
        bucket: str,
        key: str,
        data: bytes,
        *,
        headers: Mapping[str, str] | None = None,
        metadata: Mapping[str, str] | None = None,
        modified: int | None = None,
        encryption: UpstreamEncryption | None = None,
    ) -> Held:
        """Write an object as another program would. ``modified`` is its date; by default it is now."""
        target = Target(
            bucket=bucket, key=key, headers=headers or {}, metadata=metadata or {}, encryption=encryption
        )
        held = self.hold(f"{bucket}/{key}", data, hashlib.md5(data).hexdigest(), target)  # noqa: S324
        if modified is not None:
            self.objects[f"{bucket}/{key}"] = held = replace(held, modified=modified)
        return held

    def remove(self, bucket: str, key: str) -> None:
        """Delete an object as another program would."""
        del self.objects[f"{bucket}/{key}"]

    def traces(self) -> list[str]:
        """Names of everything that is stored, visible or not."""
        inside = (f"{handle} {name}" for handle, upload in self.uploads.items() for name in upload.parts)
        return [*self.objects, *self.staged, *self.uploads, *self.parts, *inside]

    # --- interfering with calls -------------------------------------------------------------------------

    def when(self, point: str, action: Callable[[], Any], *, times: int = 1) -> None:
        """Call ``action`` when the next call, or each of the next ``times`` calls, reaches a point.

        If ``action`` raises an error, the call raises it. If ``action`` returns an awaitable, the call awaits
        it.
        """
        self._actions.append((point, action, times))

    def fail(self, point: str, fault: BaseException, *, times: int = 1) -> None:
        """Let the next ``times`` calls raise ``fault`` at a point."""

        def raise_it() -> None:
            raise fault

        self.when(point, raise_it, times=times)

    def pause(self, point: str) -> Pause:
        """Stop the next call at a point."""
        pause = Pause()
        self.when(point, pause.wait)
        return pause

    def heal(self) -> None:
        """Remove all actions of :meth:`when`, :meth:`fail` and :meth:`pause` that have not happened yet."""
        self._actions.clear()

    def kill(self) -> None:
        """Disconnect all backends, as if their processes had been killed. Their calls fail from now on."""
        self.life += 1
        self.staged.clear()

    async def reach(self, point: str, name: str, life: int) -> None:
        """Called by a backend when a call reaches a point. ``life`` is from the start of the backend."""
        await asyncio.sleep(0)
        self._alive(life)
        first = not point.endswith(" answered")
        if first:
            self.calls.append((point, name))
        for n, (at, action, times) in enumerate(self._actions):
            if at == point or (first and at == "*"):
                self._actions[n : n + 1] = [(at, action, times - 1)] if times > 1 else []
                if inspect.isawaitable(result := action()):
                    await result
                break
        self._alive(life)

    def _alive(self, life: int) -> None:
        if life != self.life:
            raise Unavailable("the test has stopped or killed this backend")

    # --- the service ------------------------------------------------------------------------------------

    def check(self, name: str, expect: str | None) -> None:
        """Check a precondition: a token, ``""`` for no object, or ``None`` for no condition."""
        held = self.objects.get(name)
        if expect is not None and expect != (held.token if held else ""):
            raise TokenMismatch(f"{name}: expected {expect!r}, found {held.token if held else 'no object'}")

    def at(self, blob: Blob) -> Held:
        """The object, if it has the token of ``blob``."""
        held = self.objects.get(blob.name)
        if held is None:
            raise BlobMissing(blob.name)
        self.check(blob.name, blob.token or "")
        if self.content_tokens and is_rewritten(blob, held.modified):
            raise TokenMismatch(f"{blob.name}: another program has rewritten it")
        return held

    def source(self, blob: Blob) -> Held:
        """The source of a copy. Raises BlobMissing if it has another token."""
        try:
            return self.at(blob)
        except TokenMismatch as error:
            raise BlobMissing(str(error)) from error

    def hold(self, name: str, data: bytes, etag: str, target: Target) -> Held:
        """Store an object."""
        number = next(self._numbers)
        self.objects[name] = held = Held(
            data=data,
            token=etag if self.content_tokens else str(number),
            etag=etag,
            headers=dict(target.headers),
            metadata=dict(target.metadata),
            modified=time.time_ns() // 1_000_000,
            encryption=self.encryption_of(target),
        )
        return held

    def encryption_of(self, target: Target) -> UpstreamEncryption | None:
        """The encryption that an object gets. Raises EncryptionRefused if its KMS key is unknown."""
        requested = target.encryption
        if requested is None or requested.kms_key is None or requested.kms_key in self.kms_keys.values():
            return requested
        if requested.kms_key not in self.kms_keys:
            message = f"The key {requested.kms_key} does not exist."
            raise EncryptionRefused(message, code="KMS.NotFoundException", status=400)
        return replace(requested, kms_key=self.kms_keys[requested.kms_key])

    def new_upload(self, target: Target) -> str:
        """Begin an upload."""
        handle = f"upload-{next(self._numbers)}"
        self.uploads[handle] = Upload(target)
        return handle

    def parts_of(self, upload: NativeUpload) -> dict[str, bytes]:
        """The parts of an upload by the names of their blobs."""
        if self.parts_are_blobs:
            return self.parts
        if upload.handle not in self.uploads:
            raise BlobMissing(f"the upload {upload.handle!r} does not exist")
        return self.uploads[upload.handle].parts
