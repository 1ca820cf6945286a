"""A rename that has to read a large source keeps its connection open, and hides no failure."""

import http.client
from contextlib import closing

import pytest
from botocore.exceptions import BotoCoreError

from tests.faults.status.test_known_damage import DATA, TARGET, flip, put, rename
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE

SLOW_READ = """
import asyncio, os
from bleepstore.s3 import slow_reply
from bleepstore.upkeep import known_damage
slow_reply.STATUS_TIMEOUT = 0.0
slow_reply.KEEP_ALIVE_INTERVAL = 0.01
read = known_damage._read_to_end
async def read_when_allowed(body):
    while not os.path.exists({gate!r}):
        await asyncio.sleep(0.01)
    await read(body)
known_damage._read_to_end = read_when_allowed
"""


@pytest.fixture
def gate(tmp_path):
    """The server's read of a source lasts until this file exists."""
    return tmp_path / "gate"


@pytest.fixture
def server(tmp_path, gate):
    server = ServerProcess(tmp_path / "server", prelude=SLOW_READ.format(gate=str(gate)))
    try:
        server.start().s3.create_bucket(Bucket="bucket")
        server.s3.put_object(**TARGET, Body=b"intact")
        yield server
    finally:
        server.kill()


def send_rename(server, token):
    """Send a rename, and return its connection."""
    parameters = TARGET | {"RenameSource": "source", "ClientToken": token}
    url = server.s3.generate_presigned_url("rename_object", parameters)
    headers = {"x-amz-rename-source": "source", "x-amz-client-token": token}
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=PATIENCE)
    connection.request("PUT", url.removeprefix(server.url), headers=headers)
    return connection


def test_slow_rename_sends_spaces_and_succeeds_next_to_its_retry(server, gate):
    put(server, "source")

    with closing(send_rename(server, "token")) as first, closing(send_rename(server, "token")) as retry:
        replies = [first.getresponse(), retry.getresponse()]
        for reply in replies:
            assert reply.read(45).endswith(b"  ")
        assert server.read("bucket", "target") == b"intact"
        gate.touch()
        for reply in replies:
            assert b"<Error>" not in reply.read()

    assert server.keys("bucket") == ["target"]
    assert server.read("bucket", "target") == DATA


def test_boto3_accepts_the_reply_of_a_slow_rename(server, gate):
    put(server, "source")
    gate.touch()

    reply = server.s3.rename_object(**TARGET, RenameSource="source")

    assert reply["ResponseMetadata"]["HTTPStatusCode"] == 200
    assert reply["ResponseMetadata"]["RetryAttempts"] == 0


def test_late_failure_of_a_rename_aborts_the_reply(server, gate):
    flip(put(server, "source"))
    gate.touch()

    with closing(send_rename(server, "token")) as connection, pytest.raises(http.client.IncompleteRead):
        connection.getresponse().read()
    with pytest.raises(BotoCoreError):
        rename(server)

    assert server.read("bucket", "target") == b"intact"
    assert server.keys("bucket") == ["source", "target"]
