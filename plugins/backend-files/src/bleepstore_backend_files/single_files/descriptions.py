"""Decides whether the attribute of a file describes its present bytes. All methods block.

An attribute of 0.5 has no size and mtime, and a program can put the mtime back after an edit. Then only a
row shows that the bytes have changed, and only once. Scans write nothing to the folder, so the data directory
keeps this result: an empty file ``outdated-attributes/INODE-DIGEST``, which also holds after a ``mv``.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
from pathlib import Path

from bleepstore_backend_files.single_files.attributes import Texts, parse
from bleepstore_backend_files.single_files.states import size_and_date_in

OUTDATED = "outdated-attributes"


class Descriptions:
    """Interprets attributes. In the methods, ``value`` is a file's attribute, and ``token`` its state."""

    def __init__(self, directory: Path | None) -> None:
        self._folder = None if directory is None else directory / OUTDATED

    def of(self, value: bytes | None, token: str) -> tuple[Texts, Texts]:
        """Headers and metadata of a file. Both are empty if the attribute belongs to other bytes."""
        description = parse(value)
        if description and description.fits(size_and_date_in(token)) and not self._is_outdated(value, token):
            return description.headers, description.metadata
        return {}, {}

    def reject(self, value: bytes | None, token: str, earlier: str, *, is_proven: bool) -> bool:
        """Whether ``value``, the extended attribute of a changed file, is outdated. If so, record that.

        ``earlier`` is the token of the key's row. ``is_proven``: the row has these headers and other bytes.
        Without a proof, a file inherits the result from the one that it replaces: editors copy attributes.
        """
        description = parse(value)
        before = size_and_date_in(earlier)
        now = size_and_date_in(token)
        if description is None or not description.fits(before):
            return False
        came_with_new_bytes = description.written == now and now != before
        if came_with_new_bytes:
            return False
        if not (is_proven or self._is_outdated(value, earlier)):
            return False
        if self._folder is not None:
            with contextlib.suppress(OSError):  # the row still gets no such headers
                self._folder.mkdir(mode=0o700, exist_ok=True)
                (self._folder / _name(value, token)).touch(0o600)
        return True

    def _is_outdated(self, value: bytes | None, token: str) -> bool:
        return self._folder is not None and os.access(f"{self._folder}/{_name(value, token)}", os.F_OK)


def _name(value: bytes | None, token: str) -> str:
    return f"{token.partition('-')[0]}-{hashlib.sha256(value or b'').hexdigest()[:16]}"
