"""Resumable uploads of objects whose size is not known yet.

The SDK creates the session, and this module sends the buffers. The upload of the SDK cannot continue if a
response was lost, or if the service accepted only a part of a buffer. This module first asks the service how
many bytes it has, and sends the rest.

Authority: "Perform resumable uploads" of Cloud Storage's documentation.
"""

from __future__ import annotations

import re
from typing import Any

from bleepstore.storage import BackendFailed, Damaged, Unavailable
from google.api_core.exceptions import from_http_response
from google.cloud.storage import Blob as Object

from bleepstore_backend_gcp.bucket import GcpBucket
from bleepstore_backend_gcp.client import Attempts, at, token_of
from bleepstore_backend_gcp.objects import decoded, encoded

_RANGE = re.compile(r"bytes=0-(\d+)")
FORGOTTEN = (404, 410)
"""Statuses for a session that has ended. The client must send the whole body again."""
_STALLS = 3
"""Maximum number of attempts in a row in which the service accepts no bytes."""


class Session:
    """One upload. The methods run in threads, one at a time."""

    def __init__(self, backend: GcpBucket, item: Object) -> None:
        self._backend = backend
        self._item = item
        self.expect = ""
        """The token that the object must have until the upload ends. Set it before the first bytes."""
        self._url = ""
        self._kept = 0
        self._done: dict[str, Any] | None = None

    def send(self, data: memoryview, start: int, *, crc: int | None = None) -> None:
        """Send bytes that begin at ``start``. With the last ones, ``crc`` is the CRC-32C of the object."""
        if not self._url:
            self._begin()
        end = start + len(data)
        stalls = 0
        while self._done is None and self._kept < end:
            before = self._kept
            self._send(data[self._kept - start :], None if crc is None else (end, crc))
            stalls = stalls + 1 if self._kept == before else 0
            if stalls == _STALLS and self._done is None:
                raise Unavailable(f"{self._item.name}: the service stopped accepting data")
        if crc is not None:
            self._check(end, crc)

    def _begin(self) -> None:
        attempts = Attempts(self._backend.section)
        self._url = self._item.create_resumable_upload_session(
            content_type=self._item.content_type,
            checksum=None,
            **at(self.expect),
            **attempts.arguments,
        )

    def _send(self, data: memoryview, last: tuple[int, int] | None) -> None:
        attempts = Attempts(self._backend.section)
        start = self._kept

        def attempt() -> None:
            if attempts.retried:
                self._put(None, "bytes */*" if last is None else f"bytes */{last[0]}", attempts)
                if self._done is not None:
                    return
            rest = data[self._kept - start :]
            if rest:
                span = f"bytes {self._kept}-{self._kept + len(rest) - 1}/{'*' if last is None else last[0]}"
                self._put(rest, span, attempts, last and last[1])

        attempts.policy(attempt)()

    def _put(self, data: memoryview | None, span: str, attempts: Attempts, crc: int | None = None) -> None:
        headers = {"content-range": span}
        if crc is not None:
            headers["x-goog-hash"] = f"crc32c={encoded(crc)}"
        answer = self._backend.session.put(self._url, data=data, headers=headers, timeout=attempts.timeout)
        if answer.status_code in (200, 201):
            self._done = answer.json()
        elif answer.status_code == 308:
            received = _RANGE.fullmatch(answer.headers.get("range", ""))
            kept = int(received[1]) + 1 if received else 0
            if kept < self._kept:
                raise BackendFailed(f"{self._item.name}: the service has lost part of the upload")
            self._kept = kept
        elif answer.status_code in FORGOTTEN:
            raise Unavailable(f"{self._item.name}: the service has ended the upload session")
        else:
            raise from_http_response(answer)  # type: ignore[no-untyped-call]

    def _check(self, size: int, crc: int) -> None:
        done = self._done
        if done is None or int(done["size"]) != size or decoded(done.get("crc32c")) != crc:
            raise Damaged(f"{self._item.name}: the service stored data that differs from what was sent")

    @property
    def generation(self) -> int:
        assert self._done is not None
        return int(self._done["generation"])

    @property
    def token(self) -> str:
        assert self._done is not None
        return token_of(self._done["generation"], self._done.get("metageneration", 1))

    def cancel(self) -> None:
        """End the session. Errors do not matter: the service ends sessions after a week."""
        if self._url and self._done is None:
            self._backend.session.delete(self._url, timeout=Attempts(self._backend.section).timeout)
