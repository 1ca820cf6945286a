"""The backend for AWS behind a proxy that adds faults."""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from typing import Any

import pytest
from bleepstore.storage import Blob, Target
from bleepstore.testing.storage import MIB, STORE, random_bytes
from bleepstore_backend_aws.backend import AwsBackend

from tests.support.emulators.aws import Endpoint
from tests.support.emulators.faulty_http import Faults, faulty
from tests.support.emulators.native_writes import staged

SMALL = b"a small body"
LARGE = random_bytes(10 * MIB + 1)
"""Two parts."""
bodies = pytest.mark.parametrize("body", [SMALL, LARGE], ids=["small", "large"])
ATTEMPTS = 2
HURRIED = 2
"""Timeout in seconds for tests that wait for it."""

Read = Callable[..., Awaitable[bytes]]


@pytest.fixture
def faults(endpoint: Endpoint) -> Iterator[Faults]:
    """A proxy between the backend and upstream. Upstream is BleepStore here."""
    with faulty(endpoint.url) as faults:
        yield faults


@pytest.fixture
def timeout() -> int:
    """Timeout in seconds, long enough for a busy machine."""
    return 60


@pytest.fixture
async def storage(
    make: Callable[..., AwsBackend],
    quick_start: None,
    faults: Faults,
    timeout: int,
    monkeypatch: pytest.MonkeyPatch,
) -> AsyncIterator[AwsBackend]:
    """A backend with few attempts and short pauses."""
    monkeypatch.setattr("botocore.retries.standard.ExponentialBackoff.delay_amount", lambda *_: 0.01)
    storage = make(endpoint_url=faults.endpoint, timeout=timeout, attempts=ATTEMPTS, threads=4)
    await storage.start(STORE, fresh=True)
    faults.seen.clear()
    yield storage
    faults.disarm()
    faults.released.set()
    await storage.stop()


async def stage(storage: AwsBackend, body: bytes = SMALL, key: str = "key") -> Any:
    target = Target(bucket="bucket", key=key, headers={"content-type": "text/plain"}, metadata={"a": "b"})
    return await staged(storage, body, target)


async def put(storage: AwsBackend, body: bytes = SMALL, expect: str | None = None, key: str = "key") -> Blob:
    staged = await stage(storage, body, key)
    blob: Blob = await staged.publish(expect=expect)
    await staged.settle()
    return blob


def put_beside(faults: Faults, storage: AwsBackend, name: str, body: bytes = b"another's") -> None:
    """Write an object as another program would."""
    Endpoint(f"http://{faults.upstream}", 0).client().put_object(**storage.upstream.at(name), Body=body)
