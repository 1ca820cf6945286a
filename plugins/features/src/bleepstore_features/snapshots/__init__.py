"""Snapshots and forks of buckets: their admin calls, their commands, and the headers of Tigris.

The kernel copies and releases the rows, and hides snapshots (:mod:`bleepstore.metadata.bucket_copies`). So a
copy that has begun is finished without this feature.
"""

from __future__ import annotations

ENABLE = "x-tigris-enable-snapshot"
SNAPSHOT = "x-tigris-snapshot"
VERSION = "x-tigris-snapshot-version"
FORK_SOURCE = "x-tigris-fork-source-bucket"
FORK_SNAPSHOT = "x-tigris-fork-source-bucket-snapshot"
FORKS_OF = "x-tigris-fork"
FORCE_DELETE = "x-tigris-force-delete"
