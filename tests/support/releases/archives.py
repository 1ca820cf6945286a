"""The recorded releases: what each archive in ``tests/release/releases`` holds.

| in ``NAME.tar.xz`` | |
|---|---|
| ``data/``, ``data.key`` | a store as the release left it, and the key file that belongs to it |
| ``manifest.json`` | what clients read from that store, and what is needed to continue its work |
| ``plugins/`` | distributions: both that ``bleepstore plugin new`` writes, and the example with every hook |
| ``api-snapshot.json`` | the published modules (``tools/api_snapshot.py``) |
| ``bleepstore.schema.json`` | the JSON Schema of the configuration |
| ``admin-api.openapi.yaml`` | the routes below ``/_bleepstore/`` |
| ``command-lines.txt`` | every command and option |
"""

from __future__ import annotations

import contextlib
import errno
import hashlib
import json
import lzma
import os
import shutil
import sqlite3
import tarfile
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from tests.support.accounts import Account
from tests.support.releases.store_clients import ACCOUNTS
from tests.support.repository import ROOT

FOLDER = ROOT / "tests/release/releases"
SUFFIX = ".tar.xz"
DECOMPRESSED = ROOT / ".pytest_cache" / "archives"
"""An archive holds up to 90 MB, and ``tarfile`` would decompress them twice for each test."""
RELEASES = sorted(path.name.removesuffix(SUFFIX) for path in FOLDER.glob(f"*{SUFFIX}"))
LAST_RELEASE = "d356525"
"""The plugin API and the feature levels of this release are closed. A cluster can be upgraded from it."""

FIRST, *OTHERS = (Account(*keys) for keys in ACCOUNTS.values())
SETTINGS: Mapping[str, Any] = {
    "auth": {
        "email": "first@example.com",
        "users": [
            {
                "access_key": OTHERS[0].access_key,
                "secret_key": OTHERS[0].secret_key,
                "email": "alice@example.com",
                "display_name": "Alice",
            },
            {
                "access_key": OTHERS[1].access_key,
                "secret_key": OTHERS[1].secret_key,
                "email": "bob@example.com",
            },
        ],
    },
    "buckets": ["configured"],
    "upkeep": {"upload_expiry_days": 36500},  # or unfinished uploads are removed a week after the recording
}
"""The configuration of the server that recorded a store, and of those that open it."""


def archive_of(name: str) -> Path:
    """The archive of a release."""
    return FOLDER / f"{name}{SUFFIX}"


def _open(archive: Path) -> tarfile.TarFile:
    if not archive.name.endswith(SUFFIX):
        return tarfile.open(archive)
    plain = DECOMPRESSED / f"{hashlib.sha256(archive.read_bytes()).hexdigest()}.tar"
    if not plain.exists():
        DECOMPRESSED.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=DECOMPRESSED) as folder:
            draft = Path(folder, plain.name)
            with lzma.open(archive) as source, draft.open("wb") as target:
                shutil.copyfileobj(source, target)
            draft.replace(plain)
    return tarfile.open(plain, copybufsize=1024 * 1024)


def unpack(archive: Path, folder: Path, *parts: str) -> Path:
    """Write these parts of an archive, or all, into a folder. Returns the folder."""
    with _open(archive) as packed:
        members = [one for one in packed if not parts or one.name.partition("/")[0] in parts]
        packed.extraction_filter = getattr(tarfile, "data_filter", None)  # since Python 3.11.4
        packed.extractall(folder, members)
    return folder


def restore_attributes(archive: Path, folder: Path) -> bool:
    """Set the extended attributes of unpacked files, like ``tar --xattrs``. Returns whether this works."""
    if not hasattr(os, "setxattr"):
        return False
    with _open(archive) as packed:
        attributes = [
            (
                folder / member.name,
                header.removeprefix("SCHILY.xattr."),
                value.encode(errors="surrogateescape"),
            )
            for member in packed
            for header, value in member.pax_headers.items()
            if header.startswith("SCHILY.xattr.")
        ]
    try:
        for path, name, content in attributes:
            os.setxattr(path, name, content)
    except OSError as error:
        if error.errno != errno.ENOTSUP:
            raise
        return False
    return True


def read(name: str, part: str) -> str:
    """The text of one file of a release."""
    with _open(archive_of(name)) as packed:
        file = packed.extractfile(part)
        assert file is not None
        return file.read().decode()


def read_json(name: str, part: str) -> Any:
    """One JSON document of a release."""
    return json.loads(read(name, part))


def feature_level_of(database: Path) -> int:
    """The feature level that a store needs."""
    with contextlib.closing(sqlite3.connect(database)) as connection:
        row = connection.execute("SELECT feature_level FROM state").fetchone()
    return int(row[0])


def pack(folder: Path, archive: Path, parts: Sequence[str]) -> None:
    """Write parts of a folder into an archive, without the names of its owner."""

    def anonymous(member: tarfile.TarInfo) -> tarfile.TarInfo:
        member.uid = member.gid = 0
        member.uname = member.gname = ""
        return member

    with tarfile.open(archive, "w:xz") as packed:
        for part in parts:
            packed.add(folder / part, part, filter=anonymous)
