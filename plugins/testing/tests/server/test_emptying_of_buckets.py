"""The test server deletes a bucket although writes still end."""

import asyncio
from types import SimpleNamespace

import pytest
from bleepstore.metadata import Reason, Refused
from bleepstore_testing.server.server import WITH_OBJECTS
from bleepstore_testing.server_process import emptying


@pytest.fixture
def delete(monkeypatch):
    """``delete(late)``: the steps of a deletion, if a write ends after each of the first ``late`` passes."""
    steps = []

    async def empty(services, bucket):
        steps.append("empty")

    async def drop_copies(services, bucket):
        return False

    def run(late):
        async def handler(x):
            if len(steps) <= late:
                raise Refused(Reason.BUCKET_NOT_EMPTY)
            steps.append("delete")

        operation = SimpleNamespace(name="DeleteBucket")
        request = {"method": "DELETE", "query": {WITH_OBJECTS: ""}, "headers": {}}
        x = SimpleNamespace(operation=operation, **request, services=None, loaded_bucket=None)
        asyncio.run(emptying._delete(x, handler))
        return steps

    monkeypatch.setattr(emptying, "empty", empty)
    monkeypatch.setattr(emptying, "drop_copies", drop_copies)
    return run


def test_bucket_is_emptied_again_after_a_late_write(delete):
    assert delete(2) == ["empty", "empty", "empty", "delete"]


def test_endless_writes_are_reported(delete):
    with pytest.raises(Refused):
        delete(emptying.ATTEMPTS)
