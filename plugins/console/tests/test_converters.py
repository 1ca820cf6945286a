"""The processes that convert content: their limits, their reuse, and the turns of people."""

import asyncio
import json
import os
import sys

import pytest
from bleepstore.client import ClientError
from bleepstore_console.converters import pool as pools
from bleepstore_console.converters.pool import MAX_OWN_PROCESSES, ConverterPool

from tests.support.waiting import PATIENCE, async_wait_for

MODULE = """
import json, os
from bleepstore_console.converters.child import MAX_MEMORY, serve

def convert(request):
    while request == b"loop":
        pass
    if request == b"allocate":
        bytearray(MAX_MEMORY)
    return json.dumps({"pid": os.getpid(), "environment": list(os.environ)}).encode()

serve(convert, 0.2)
"""


@pytest.fixture
def pool(tmp_path, monkeypatch):
    (tmp_path / "sample_converter.py").write_text(MODULE)
    monkeypatch.syspath_prepend(tmp_path)
    return ConverterPool("sample_converter", "convert samples")


async def convert(pool, request=b"report", person="kim", *, before=None, size=None):
    async def pieces():
        if before:
            await before()
        yield request

    result = await pool.convert(person, pieces(), size or len(request))
    return result and json.loads(result)


def is_running(pid):
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


def test_process_is_reused_has_no_secrets_and_ends_with_event_loop(pool, monkeypatch):
    monkeypatch.setenv("BLEEPSTORE_SECRET_KEY", "a secret")

    async def twice():
        return await convert(pool), await convert(pool, person="sam")

    first, second = asyncio.run(twice())
    assert first == second
    assert "BLEEPSTORE_SECRET_KEY" not in first["environment"]
    assert not is_running(first["pid"])


def test_idle_process_ends(pool, monkeypatch):
    monkeypatch.setattr(pools, "IDLE_TIMEOUT", 0.05)

    async def wait_for_end():
        async with asyncio.timeout(PATIENCE):
            pid = (await convert(pool))["pid"]
            await async_wait_for(lambda: not is_running(pid))
        assert (await convert(pool))["pid"] != pid

    asyncio.run(wait_for_end())


@pytest.mark.full
def test_request_beyond_limit_is_refused_and_next_request_works(pool):
    async def exceed():
        assert await convert(pool, b"loop") is None
        assert await convert(pool, b"short", size=9) is None
        assert await convert(pool, b"long", size=2) is None
        assert sys.platform != "linux" or await convert(pool, b"allocate") is None
        assert await convert(pool)

    asyncio.run(exceed())


def test_waiting_requests_of_one_person_do_not_delay_another(pool):
    async def compete():
        reading = []
        release = asyncio.Event()

        async def stall():
            reading.append(True)
            await release.wait()

        stalled = [asyncio.create_task(convert(pool, before=stall)) for _ in range(9)]
        async with asyncio.timeout(PATIENCE):
            assert await convert(pool, person="sam")
            assert len(reading) <= MAX_OWN_PROCESSES
            release.set()
            assert len({result["pid"] for result in await asyncio.gather(*stalled)}) <= pools.MAX_PROCESSES

    asyncio.run(compete())


def test_stalled_content_ends_with_503(pool, monkeypatch):
    monkeypatch.setattr(pools, "TIMEOUT", 0.2)
    with pytest.raises(ClientError, match="too busy to convert samples"):
        asyncio.run(convert(pool, before=asyncio.Event().wait))


def test_failed_start_is_logged_once_with_its_reason(pool, tmp_path, caplog, monkeypatch):
    monkeypatch.setattr(pools, "RETRY_INTERVAL", 0)
    (tmp_path / "sample_converter.py").write_text("import missing_library")

    async def fail_twice():
        for _ in range(2):
            with pytest.raises(ClientError, match="Its log has the reason"):
                await convert(pool)

    asyncio.run(fail_twice())
    (message,) = caplog.messages
    assert "convert samples" in message
    assert message.endswith("ModuleNotFoundError: No module named 'missing_library'")
