"""A flipped bit in the name of one bucket leaves the other buckets usable."""

import sqlite3
from contextlib import ExitStack, closing

import pytest

from tests.modes.folders.folder_server import folder_server
from tests.support.emulators import aws
from tests.support.encryption import refused
from tests.support.server import ServerProcess
from tests.support.status_client import problems
from tests.support.waiting import wait_for

BUCKETS = ["first", "middle", "other"]


def flip_name(database, name):
    """Flip a bit of a name in the table of buckets and its indexes."""
    with closing(sqlite3.connect(database)) as connection:
        (size,) = connection.execute("PRAGMA page_size").fetchone()
        query = "SELECT rootpage FROM sqlite_master WHERE tbl_name = 'buckets' AND rootpage > 0"
        pages = connection.execute(query).fetchall()
    data = bytearray(database.read_bytes())
    for (page,) in pages:
        position = data.find(name.encode(), (page - 1) * size, page * size)
        if position >= 0:
            data[position] ^= 1
    database.write_bytes(data)


@pytest.fixture(params=["local", "folder", pytest.param("gateway", marks=pytest.mark.ci)])
def server(request, tmp_path):
    """A stopped server whose configuration has the buckets. The name of ``middle`` is damaged."""
    with ExitStack() as stack:
        create = folder_server if request.param == "folder" else ServerProcess
        server = create(tmp_path / "server", settings={"buckets": BUCKETS})
        if request.param == "gateway":
            cloud = stack.enter_context(aws.bleepstore(tmp_path / "cloud"))
            with closing(cloud.client()) as client:
                client.create_bucket(Bucket=aws.BUCKET)
            section = aws.settings(cloud, "bleepstore", bucket=aws.BUCKET, region="us-east-1")
            server.settings = {**server.settings, "storage": {"backend": "aws", "aws": section}}
            server.environ = aws.KEYS
        stack.callback(server.kill)
        server.start()
        for bucket in BUCKETS:
            server.s3.put_object(Bucket=bucket, Key="key", Body=b"content")
        server.stop()
        flip_name(server.data / "metadata.db", "middle")
        yield server


def test_server_starts_and_serves_the_other_buckets(server):
    server.start()

    assert server.read("first", "key") == b"content"
    assert server.read("other", "key") == b"content"
    with refused(500, "InternalError"):
        server.read("middle", "key")
    wait_for(lambda: problems(server, "damaged-metadata"))


def test_bucket_with_a_damaged_name_is_not_created_again(server):
    server.start()

    with refused(500, "InternalError"):
        server.s3.create_bucket(Bucket="middle")

    assert server.rows("SELECT count(*) FROM buckets") == [(3,)]
    assert server.rows("SELECT count(*) FROM current") == [(3,)]


def test_export_copies_the_other_buckets_and_reports_the_damage(server, tmp_path):
    output = server.run("export", then=[tmp_path / "export"], status=1)

    assert "damaged *: " in output
    assert (tmp_path / "export/first/key").read_bytes() == b"content"
    assert (tmp_path / "export/other/key").read_bytes() == b"content"


def test_export_of_selected_buckets_names_the_damaged_one(server, tmp_path):
    selection = ["--bucket", "middle", "--bucket", "other"]

    output = server.run("export", then=[tmp_path / "export", *selection], status=1)

    assert "damaged middle: " in output
    assert (tmp_path / "export/other/key").read_bytes() == b"content"
