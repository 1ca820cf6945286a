"""Uploads past the page cache, on real file systems that are full or refuse ``O_DIRECT``."""

import resource
import subprocess
from contextlib import ExitStack

import pytest

from tests.faults.disks.disk_server import content, files_on, root_of
from tests.faults.disks.loop_disk import MB
from tests.faults.durability.upload_styles import LOW_DIRECT_SIZE, STYLES
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client

pytestmark = pytest.mark.system

REFUSAL = "refuses direct writes"


@pytest.fixture
def start(loop_disk, counted, tmp_path):
    """Starts a server with the bucket ``files``. Returns it and a client."""
    with ExitStack() as stack:

        def start():
            server = ServerProcess(tmp_path, warm=counted, settings=LOW_DIRECT_SIZE)
            stack.callback(server.kill)
            client = stack.enter_context(S3Client(server.start().port))
            assert client.ask("PUT", "/files").status == 200
            return server, client

        yield start


@pytest.fixture
def ramfs(tmp_path):
    """It holds only the blobs: it reports no free space, so the database would count as full."""
    (folder := tmp_path / "data" / "objects").mkdir(parents=True)
    try:
        subprocess.run(["mount", "-t", "ramfs", "ramfs", folder], check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        pytest.skip(f"file systems cannot be mounted here: {error}")
    yield
    subprocess.run(["umount", "--lazy", folder], check=True)


def metric(client):
    lines = client.ask("GET", "/_bleepstore/metrics").body.decode().splitlines()
    (line,) = (line for line in lines if line.startswith("bleepstore_storage_direct_writes"))
    return float(line.split()[-1])


def check_round_trip(client, style, data):
    assert style.put(client, "/files/kept", data).status == 200
    assert client.ask("GET", "/files/kept").body == data


def test_direct_write_to_full_disk_gives_507_and_leaves_nothing(loop_disk, start, counters):
    loop_disk("data", 30 * MB)
    server, client = start()
    for style in STYLES:
        before = counters.failed_direct_writes()
        answer = style.put(client, "/files/large", bytes(25 * MB))
        assert answer.status == 507
        assert answer.code == "InsufficientStorage"
        assert counters.failed_direct_writes() == before + 1
        wait_for(lambda: not any((root_of(server) / "tmp").iterdir()))
    assert files_on(root_of(server)) == set()
    wait_for(lambda: client.ask("PUT", "/files/kept", bytes(5 * MB)).status == 200)
    assert metric(client) == 1
    assert server.log_lines(REFUSAL) + server.log_lines("Traceback") == []


def test_uploads_use_page_cache_if_file_system_refuses_direct_writes(ramfs, start, counters):
    server, client = start()
    before = counters.direct_writes()
    assert metric(client) == 0
    for style in STYLES:
        check_round_trip(client, style, content("kept", 2 * MB))
    assert counters.direct_writes() == before
    assert len(server.log_lines(REFUSAL)) == 1
    assert metric(client) == 0


@pytest.mark.full
@pytest.mark.parametrize("limit", [20 * 1024 * 1024, 20 * MB + 1], ids=["aligned", "not aligned"])
def test_direct_write_beyond_limit_of_file_size_gives_507(start, limit):
    """Linux shortens a write to the limit, and then refuses it if its length is not aligned."""
    server, client = start()
    resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (limit, limit))
    assert client.ask("PUT", "/files/large", bytes(24 * MB)).status == 507
    wait_for(lambda: not any((root_of(server) / "tmp").iterdir()))
    check_round_trip(client, STYLES[0], content("kept", 2 * MB))
    assert server.log_lines(REFUSAL) == []
