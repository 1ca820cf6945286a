"""Four stores in which release 0.6 used the features that it added, and the facts of their manifest.

| in ``stores/8492c8f.tar.xz`` | |
|---|---|
| ``data/``, ``source.yaml`` | rows with checksums, a default storage class, a repaired object, and uploads |
| ``half/``, ``plain.yaml`` | a store of 0.5 that was stopped while its rows got their checksums |
| ``target/``, ``backup.key`` | backups 1, 3 and 4 of ``data``, a recorded loss, and a stray file |
| ``trial/`` | a test restore of ``data``, with its mark in a file and in a row |
| ``Pictures/``, ``folder.yaml`` | a folder that is one bucket, with a renamed file and excluded names |
| ``state/``, ``whole-folder.yaml`` | the store that serves it, and a configuration that excludes nothing |
| ``manifest.json`` | what clients read from each store, and from ``data`` at each backup |

Locks, backups and unfinished uploads last for about a hundred years. All keys are test keys.
"""

from __future__ import annotations

import sqlite3
from contextlib import closing

from tests.release.releases.feature_facts import proxied_client
from tests.release.releases.snapshot_stores import USER, SnapshotStores, snapshot_facts
from tests.release.releases.store_facts import Facts, ask
from tests.support.releases.store_clients import client

FILE_SIZE = 1500
"""The configurations lower ``storage.inline_limit``, so objects of this size are files, not rows."""


class ChecksumStores(SnapshotStores):
    """An unpacked copy of the archive."""

    release = "8492c8f"

    def change_row(self, store: str, statement: str) -> None:
        """Change exactly one row of a stopped store, without its checksum."""
        with closing(sqlite3.connect(self.folder / store / "metadata.db")) as database, database:
            assert database.execute(statement).rowcount == 1

    def data_facts(self, endpoint: str) -> Facts:
        """The facts of ``data``, or of a store that was restored from its backups."""
        owner = proxied_client(endpoint)
        facts = snapshot_facts(endpoint)
        facts["default storage classes"] = {
            name: ask(owner, "get_bucket_default_storage_class", headers=False, Bucket=name)
            for name in facts["usage"]["names"]
        }
        readers = {"the owner": owner, "the user": client(endpoint, USER)}
        parts = facts["parts by their upload"] = {}
        for key, upload_id in self.manifest["uploads"].items():
            upload = {"Bucket": "tiered", "Key": key, "UploadId": upload_id}
            for number in (2,) if key == "gaps" else (1, 2):
                for who, s3 in readers.items():
                    part = ask(s3, "get_part", headers=False, **upload, PartNumber=number)
                    parts[f"{key} {number} by {who}"] = part
        # 0.6 refuses the parts of an upload with gaps. A later release may return the right one.
        part = parts.pop("gaps 2 by the owner")
        parts["no wrong part after a gap"] = part["status"] == 400 or part["ContentLength"] == FILE_SIZE + 2
        return facts
