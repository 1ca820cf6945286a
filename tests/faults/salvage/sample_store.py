"""A store with a backup, whose database has the same bytes in each run, so that a seed names one damage.

It is the recorded store of ``feature_store``, with more objects in the bucket ``many``. They give the table
``current`` three levels. After the backup some are deleted, replaced and added, which leaves free pages with
old rows, and the policy of ``many`` is made stricter.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import json
import os
import random
import shutil
from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import combinations
from pathlib import Path
from typing import Any, NamedTuple

from bleepstore.app.application import open_store
from bleepstore.cli.options import configuration
from bleepstore.metadata import ObjectProperties
from bleepstore.metadata import commands as c
from bleepstore.metadata.encryption import stored_size
from bleepstore.objects.encryption.ciphers import ObjectKey
from bleepstore.objects.encryption.customer_keys import CustomerKey
from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.checksums.backfill import UNFINISHED, FillChecksums, fill_checksums
from bleepstore.sqlite.rows import load_attributes
from bleepstore.sqlite.schema import open_writer

from tests.faults.salvage.database_damage import opened
from tests.release.releases.feature_store import FeatureStore
from tests.support.commands import run_command

BUCKET = "many"
DELETED = range(300, 500)
REPLACED = range(500, 550)
ADDED = range(550, 600)
AT = 1_700_000_000_000
CUSTOMER_KEY = CustomerKey(b"a test key of thirty-two bytes..")
UNREADABLE = "unreadable"
_VERSIONS = (
    "SELECT name, key, version, seq FROM (SELECT bucket_id, key, version, seq FROM current UNION ALL "
    "SELECT bucket_id, key, version, seq FROM history WHERE NOT marker) JOIN buckets ON id = bucket_id"
)
_HOLDERS = " UNION ALL ".join(
    f"SELECT segments, attributes FROM {t}" for t in ("current", "history", "uploads")
)
_BLOBS = (
    " UNION ".join(
        f"SELECT blob, blob, size, attributes FROM {t} WHERE blob NOTNULL"
        for t in ("current", "history", "annotations")
    )
    + " UNION ALL SELECT * FROM (SELECT list, blob, blob_size, attributes FROM segments "
    f"JOIN ({_HOLDERS}) h ON h.segments = list GROUP BY list, part, n ORDER BY list, part, n)"
)
"""Each blob with its size: the plain size after its own name, the stored size after its list."""


class Version(NamedTuple):
    bucket: str
    key: str
    version: str | None
    seq: int


def key_of(number: int) -> str:
    return f"{'a-long-prefix/' * 12}{number:04}"


def policy(principal: str) -> bytes:
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{BUCKET}/*"}
    return json.dumps(
        {"Version": "2012-10-17", "Statement": [{**statement, "Principal": {"AWS": principal}}]}
    ).encode()


class SampleStore:
    def __init__(self, folder: Path, *, with_checksums: bool = False) -> None:
        """The rows of the recorded store have their checksums only if ``with_checksums`` is set."""
        recorded = FeatureStore(folder)
        self.data = recorded.folder / "data"
        self.backup = folder / "backup"
        self.config = recorded.server.configure()
        self._random = random.Random(0)
        with self._writing() as state:
            (self._owner,) = state.connection.execute("SELECT value FROM notes").fetchone()
            values = {"name": BUCKET, "owner": self._owner, "region": "us-east-1"}
            self._bucket = self._apply(state, c.CreateBucket, **values, documents={"policy": policy("*")}).id
            self._put(state, range(ADDED.start))
            while with_checksums and state.connection.execute(UNFINISHED).fetchone():
                fill_checksums(state.connection, FillChecksums(id="", at=0))
        assert run_command("backup", self.data, self.backup).returncode == 0
        self.saved = self.digests(self.copy(folder / "saved"))
        """The versions in the backup."""
        with self._writing() as state:
            self._put(state, [*REPLACED, *ADDED])
            for number in DELETED:
                self._apply(state, c.DeleteObject, bucket=self._bucket, key=key_of(number))
            self._apply(
                state, c.PutBucketDocument, bucket=self._bucket, name="policy", body=policy("123456789012")
            )
        self.latest = self.digests(self.copy(folder / "latest"))
        assert UNREADABLE not in self.latest.values()
        self.pieces = {
            digest for name in ("saved", "latest") for digest in asyncio.run(self._pieces(folder / name))
        }
        """The digests of what a file or successive files contain, for objects that have lost their row."""

    @contextlib.contextmanager
    def _writing(self) -> Iterator[State]:
        with contextlib.closing(
            open_writer(self.data / "metadata.db", durable=False, new_store_id=str)
        ) as database:
            database.execute("BEGIN")
            yield (state := State(database))
            state.save()
            database.execute("COMMIT")

    def _apply(self, state: State, kind: type[c.Command], **values: Any) -> Any:
        return state.apply(kind(id=self._random.randbytes(16).hex(), at=AT, **values))

    def _put(self, state: State, numbers: Iterable[int]) -> None:
        for number in numbers:
            data = self._random.randbytes(6000 if number % 50 == 0 else 100)
            content = c.Content(
                size=len(data), blob=f"{AT:012x}{self._random.randbytes(10).hex()}", data=data
            )
            values = {
                "etag": hashlib.md5(data).hexdigest(),
                "properties": ObjectProperties(owner=self._owner),
            }
            self._apply(
                state, c.CommitObject, bucket=self._bucket, key=key_of(number), content=content, **values
            )

    def copy(self, target: Path) -> Path:
        """A copy of the data directory. Its blobs are hard links: replace them to change them."""

        def copy_file(source: str, destination: str) -> None:
            (os.link if "/blobs/" in source else shutil.copy2)(source, destination)

        def unused(folder: str, names: list[str]) -> list[str]:
            return [name for name in names if name.endswith(("-wal", "-shm"))]

        shutil.copytree(self.data, target, copy_function=copy_file, ignore=unused)
        return target

    def digests(self, data: Path, versions: Iterable[Version] | None = None) -> dict[Version, str]:
        """The SHA-256 of each existing version as the server reads it, or UNREADABLE."""
        if versions is None:
            with opened(data / "metadata.db") as database:
                versions = [
                    Version(name, key.decode(), *rest) for name, key, *rest in database.execute(_VERSIONS)
                ]
        return asyncio.run(self._digests(data, versions))

    def _opened(self, data: Path) -> Any:
        loaded, plugins = configuration(self.config, str(data), {"metadata.durability": "relaxed"})
        return open_store(loaded.settings, plugins)

    async def _pieces(self, data: Path) -> set[str]:
        with opened(data / "metadata.db") as database:
            inline = dict(database.execute("SELECT blob, data FROM inline"))
            blobs = database.execute(_BLOBS).fetchall()
        lists = defaultdict[object, list[bytes]](list)
        async with self._opened(data) as services:
            for holder, name, size, attributes in blobs:
                content = inline.get(name) or (data / "objects" / "blobs" / name[-2:] / name).read_bytes()
                encryption = load_attributes(attributes).encryption
                content = content[: stored_size(size, encryption if holder == name else None)]
                if encryption is not None:
                    secret = (
                        CUSTOMER_KEY.secret(encryption)
                        if encryption.data_key is None
                        else await services.objects.keyring.secret(encryption.data_key)
                    )
                    content = ObjectKey(encryption, secret).cipher(name).decrypt_all(content)
                lists[holder].append(content)
        runs = (parts[a:b] for parts in lists.values() for a, b in combinations(range(len(parts) + 1), 2))
        return {hashlib.sha256(b"".join(run)).hexdigest() for run in runs}

    async def _digests(self, data: Path, versions: Iterable[Version]) -> dict[Version, str]:
        digests = {}
        async with self._opened(data) as services:
            for version in versions:
                try:
                    _, record = await services.metadata.object(
                        version.bucket, version.key, version.version or "null", data=True
                    )
                    if record is not None:
                        pieces = [
                            piece async for piece in services.objects.read(record, customer_key=_key(record))
                        ]
                        digests[version] = hashlib.sha256(b"".join(pieces)).hexdigest()
                except Exception:  # a client would get an error
                    digests[version] = UNREADABLE
        return digests


def _key(record: Any) -> CustomerKey | None:
    encryption = record.properties.attributes.encryption
    return CUSTOMER_KEY if encryption is not None and encryption.algorithm == "SSE-C" else None
