"""The core's fixtures for commands and background tasks."""

from core.tests.conftest import anyio_backend, empty_folder, run
from core.tests.upkeep.task_fixtures import (
    bucket,
    change,
    make_engine,
    node,
    put_blob,
    services,
    services_of,
    storage,
    store,
)

__all__ = [
    "anyio_backend",
    "bucket",
    "change",
    "empty_folder",
    "make_engine",
    "node",
    "put_blob",
    "run",
    "services",
    "services_of",
    "storage",
    "store",
]
