"""The fixtures for background tasks."""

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
    "bucket",
    "change",
    "make_engine",
    "node",
    "put_blob",
    "services",
    "services_of",
    "storage",
    "store",
]
