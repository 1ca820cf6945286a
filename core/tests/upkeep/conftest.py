"""The fixtures for background tasks."""

from core.tests.upkeep.task_fixtures import (
    bucket,
    make_engine,
    node,
    put_blob,
    services,
    services_of,
    storage,
    store,
)

__all__ = ["bucket", "make_engine", "node", "put_blob", "services", "services_of", "storage", "store"]
