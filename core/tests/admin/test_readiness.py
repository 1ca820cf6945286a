"""Probes get the state of the storage at once, and it is at most some seconds old."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.admin import readiness
from bleepstore.admin.readiness import Readiness
from bleepstore.storage import (
    AccessRefused,
    BackendFailed,
    OutOfSpace,
    StorageFault,
    StoreMismatch,
    Unavailable,
)

pytestmark = pytest.mark.anyio


class Backend:
    """A backend with configurable answers. It counts the checks."""

    def __init__(self) -> None:
        self.fault: Exception | None = None
        self.answers = asyncio.Event()
        self.answers.set()
        self.asked = 0

    async def check(self) -> None:
        self.asked += 1
        await self.answers.wait()
        if self.fault is not None:
            raise self.fault


@pytest.fixture
async def backend() -> Backend:
    return Backend()


@pytest.fixture
def probe(backend: Backend, monkeypatch: pytest.MonkeyPatch) -> Readiness:
    """A probe without a cache, and with a long timeout for a busy machine."""
    monkeypatch.setattr(readiness, "CACHE_SECONDS", 0.0)
    monkeypatch.setattr(readiness, "PROBE_TIMEOUT", 60.0)
    monkeypatch.setattr(readiness, "SILENCE_TIMEOUT", 60.0)

    async def check() -> None:
        return

    services: Any = SimpleNamespace(
        metadata=SimpleNamespace(check=check), storage=backend, users=None, shared={}
    )
    return Readiness(services)


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        (
            AccessRefused("http://cloud/bucket: the key is unknown"),
            "the storage refuses this server's access",
        ),
        (OutOfSpace("x"), "the storage is full"),
        (StoreMismatch("x"), "the storage does not hold this store"),
        (Unavailable("x"), "the storage does not answer"),
        (BackendFailed("x"), "the storage fails"),
    ],
)
async def test_probe_gets_storage_fault_without_details(
    probe: Readiness, backend: Backend, fault: StorageFault, reason: str
):
    assert await probe.fault() is None
    backend.fault = fault
    assert await probe.fault() == reason
    backend.fault = None
    assert await probe.fault() is None


async def test_storage_fault_and_recovery_are_logged_once(probe: Readiness, backend: Backend, caplog: Any):
    backend.fault = AccessRefused("the key is unknown")
    for _ in range(3):
        await probe.fault()
    assert caplog.text.count("the key is unknown") == 1
    backend.fault = None
    for _ in range(3):
        await probe.fault()
    assert caplog.text.count("ready again") == 1


async def test_many_probes_ask_the_storage_once(
    probe: Readiness, backend: Backend, monkeypatch: pytest.MonkeyPatch
):
    monkeypatch.setattr(readiness, "CACHE_SECONDS", 3600.0)
    await asyncio.gather(*(probe.fault() for _ in range(10)))
    await probe.fault()
    assert backend.asked == 1


async def test_storage_without_answer_delays_no_probe_and_is_not_ready(
    probe: Readiness, backend: Backend, monkeypatch: pytest.MonkeyPatch
):
    monkeypatch.setattr(readiness, "PROBE_TIMEOUT", 0.01)
    backend.answers.clear()
    async with asyncio.timeout(60):
        assert await probe.fault() is None  # the storage had no time to answer
        monkeypatch.setattr(readiness, "SILENCE_TIMEOUT", 0.0)
        assert await probe.fault() == "the storage does not answer"
        assert backend.asked == 1
        backend.answers.set()
        while await probe.fault() is not None:
            await asyncio.sleep(0)


async def test_first_probe_after_a_long_time_waits_for_the_storage(
    probe: Readiness, backend: Backend, monkeypatch: pytest.MonkeyPatch
):
    """An example is ``bleepstore health``, an hour after the storage has failed."""
    monkeypatch.setattr(readiness, "PROBE_TIMEOUT", 0.01)
    monkeypatch.setattr(readiness, "OLD_SECONDS", 0.0)
    backend.answers.clear()
    backend.fault = OutOfSpace("x")
    first = asyncio.create_task(probe.fault())
    await asyncio.sleep(0.1)
    backend.answers.set()
    assert await first == "the storage is full"


async def test_unexpected_error_of_the_check_is_a_fault(probe: Readiness, backend: Backend):
    async def check() -> None:
        raise ConnectionResetError

    backend.check = check  # type: ignore[method-assign]
    assert await probe.fault() == "the storage fails"
