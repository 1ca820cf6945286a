"""Many slow listings or searches of one account do not hold up those of another account."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.accounts import SECOND
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client

REQUESTS = 20
SLOW = """
import asyncio, time
from bleepstore.sqlite.listings import key_search
from bleepstore.sqlite import reads
objects_page, search_slice = reads.objects_page, key_search.search_slice
reads.objects_page = lambda *arguments: time.sleep(0.05) or objects_page(*arguments)
async def slow_slice(*arguments):
    await asyncio.sleep(0.05)
    return await search_slice(*arguments)
key_search.search_slice = slow_slice
"""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = ServerProcess(tmp_path_factory.mktemp("reads"))
    server.prelude = SLOW
    try:
        yield server.start()
    finally:
        server.kill()


@pytest.mark.parametrize("path", ["/{}", "/_bleepstore/v1/buckets/{}/find"], ids=["listing", "search"])
def test_read_of_another_account_overtakes_the_waiting_reads(server, path):
    def read():
        with S3Client(server.port) as client:
            return client.ask("GET", path.format("busy")).status

    with S3Client(server.port) as busy, S3Client(server.port, SECOND) as other:
        busy.ask("PUT", "/busy")
        other.ask("PUT", "/other")
        with ThreadPoolExecutor(REQUESTS) as threads:
            reads = [threads.submit(read) for _ in range(REQUESTS)]
            wait_for(lambda: sum(read.done() for read in reads) >= 2)
            assert other.ask("GET", path.format("other")).status == 200
            assert sum(read.done() for read in reads) < REQUESTS - 2
    assert {read.result() for read in reads} == {200}
