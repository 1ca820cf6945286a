"""A store in which release d012972 used all its features, and left work that is not finished.

| in ``stores/d012972.tar.xz`` | |
|---|---|
| ``data/``, ``data.key``, ``root.key`` | the store, with waiting events and replicas, and a suspended job |
| ``backup/`` | its backup |
| ``target/`` | the store of its replication target |
| ``manifest.json`` | what clients read: ``state`` while the targets were down, ``afterwards`` from them |

The store has objects with SSE-S3, SSE-KMS and SSE-C from before and after a key rotation. Locks and
``keep_deleted`` last until 2126, and the jobs were created with a clock in that year. All keys are test keys.
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.support.commands import run
from tests.support.emulators.faulty_http import Faults, error_of, listening
from tests.support.releases.archives import FIRST, FOLDER, unpack
from tests.support.replication import target
from tests.support.server import ServerProcess

RELEASE = "d012972"
WEBSITE = "www.example.com"
CENTURY = 36500
"""Days. With the defaults, waiting events and unfinished uploads expire a week after the recording."""
SETTINGS = {
    "server": {"trusted_proxies": ["127.0.0.1"], "websites": {WEBSITE: "site"}},
    "encryption": {"kms_keys": ["payroll", "archive"], "root_key_file": "root.key"},
    "bucket_logging": {"interval": "1s"},
    "buckets": [{"kept-by-file": {"keep_deleted": f"{CENTURY}d"}}],
    "events": {"keep_days": CENTURY},
    "upkeep": {"upload_expiry_days": CENTURY},
}
"""The configuration of the recording, without the targets."""


class FeatureStore:
    """An unpacked copy of the archive, and a server for it."""

    def __init__(self, folder: Path) -> None:
        self.folder = unpack(FOLDER / "stores" / f"{RELEASE}.tar.xz", folder) / RELEASE
        self.manifest: dict[str, Any] = json.loads((self.folder / "manifest.json").read_text())
        self.database = self.folder / "data" / "metadata.db"
        self.server = ServerProcess(self.folder, accounts=(FIRST,), settings=SETTINGS)

    def restore_backup(self) -> None:
        """Replace the store by its backup."""
        shutil.rmtree(self.folder / "data")
        run("restore", self.folder / "data", self.folder / "backup", "--verify")

    @contextmanager
    def with_failing_targets(self) -> Iterator[str]:
        """Serve the store while all its targets answer 503. Yields the endpoint."""
        with (
            listening(Faults(lambda _: error_of(503))) as failing,
            self._serving(failing.endpoint, failing.endpoint) as endpoint,
        ):
            yield endpoint

    @contextmanager
    def with_working_targets(self) -> Iterator[tuple[str, Faults, str]]:
        """Yields the endpoint of the store, its webhook, and the endpoint of its replication target."""
        office = ServerProcess(
            self.folder / "office", accounts=(FIRST,), settings={"encryption": {"kms_keys": ["*"]}}
        )
        shutil.copytree(self.folder / "target", office.directory / "data")
        with (
            listening(Faults(lambda _: (200, {}, b""))) as webhook,
            running(office),
            self._serving(webhook.endpoint, office.url) as endpoint,
        ):
            yield endpoint, webhook, office.url

    @contextmanager
    def _serving(self, webhook: str, office: str) -> Iterator[str]:
        webhooks = {name: {"type": "webhook", "url": f"{webhook}/{name}"} for name in ("all", "pictures")}
        self.server.settings = {
            **SETTINGS,
            "notifications": {"targets": webhooks},
            "replication": {"targets": {"office": target(office, "copy", FIRST)}, "retry_interval": "1s"},
        }
        with running(self.server):
            yield self.server.url


@contextmanager
def running(server: ServerProcess) -> Iterator[None]:
    """Run the server during a block. It must stop with the exit status 0."""
    try:
        server.start()
        yield
        assert server.stop() == 0
    finally:
        server.kill()
