"""Releases up to 0.5 wrote no checksums of rows. No store that a release has left causes a false alarm."""

from contextlib import closing, contextmanager

import pytest
from bleepstore.sqlite.checksums.row_checksums import checksummed_tables
from bleepstore.sqlite.copying import first_damage
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.schema import connect

from tests.support.commands import run, run_release
from tests.support.encryption import content, key_file
from tests.support.jobs import generated
from tests.support.releases.archives import LAST_RELEASE, archive_of, unpack
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

WITHOUT_CHECKSUMS = "75fe60f"
"""Release 0.5, the last one that writes no checksums of rows."""
FILES = {"small": b"text", "large": content(100_000)}
SETTINGS = {"metadata": {"durability": "relaxed"}}


def is_sealed(data):
    with closing(connect(data / "metadata.db", read_only=True)) as database:
        return checksummed_tables(database) == [*CHECKSUMMED]


@contextmanager
def serving(folder, **options):
    server = ServerProcess(folder, settings=SETTINGS, **options)
    try:
        yield server.start()
    finally:
        server.stop()


def put_files(server):
    for key, body in FILES.items():
        server.s3.put_object(Bucket="photos", Key=key, Body=body)


def check_sealed_without_alarm(folder, files):
    assert first_damage(folder / "data/metadata.db") is None
    with serving(folder) as server:
        assert {key: server.read("photos", key) for key in files} == files
        wait_for(lambda: is_sealed(server.data))
        server.s3.delete_objects(Bucket="photos", Delete={"Objects": [{"Key": key} for key in files]})
        assert server.keys("photos") == []
    assert first_damage(server.data / "metadata.db") is None
    assert not [*server.data.glob("status/problem.damaged*")]


def writer_before(release, folder):
    """The code that writes a store with checksums before a release uses it.

    Today's code only has to write stores that the last release opens.
    """
    return {} if release == LAST_RELEASE else environment_of(LAST_RELEASE, folder / "writer")


def test_store_of_a_release_gets_checksums(release, tmp_path, open_store):
    store = open_store(unpack(archive_of(release), tmp_path, "data", "data.key", "manifest.json"))
    wait_for(lambda: is_sealed(store.database.parent))
    assert first_damage(store.database) is None


@pytest.mark.parametrize("release", ["e4efe20", WITHOUT_CHECKSUMS, LAST_RELEASE])
def test_store_is_sealed_again_after_a_release_has_written(release, tmp_path):
    with serving(tmp_path, code=writer_before(release, tmp_path), buckets=["photos"]) as server:
        put_files(server)
    with serving(tmp_path, code=environment_of(release, tmp_path / "code")) as old:
        assert old.read("photos", "large") == FILES["large"]
        old.s3.put_object(Bucket="photos", Key="small", Body=b"changed")
        old.s3.put_object(Bucket="photos", Key="new", Body=b"new")
        old.s3.delete_object(Bucket="photos", Key="large")
    check_sealed_without_alarm(tmp_path, {"small": b"changed", "new": b"new"})


@pytest.mark.parametrize("release", [WITHOUT_CHECKSUMS, LAST_RELEASE])
def test_commands_of_a_release_cause_no_alarm(release, tmp_path):
    code = environment_of(release, tmp_path / "code")
    data = tmp_path / "data"
    with serving(tmp_path, code=writer_before(release, tmp_path), buckets=["photos"]) as server:
        put_files(server)
        server.iam.create_user(UserName="alice")
        server.iam.create_access_key(UserName="alice")  # a restore changes its row
        run_release(code, "backup", data, tmp_path / "backup")
    run_release(code, "scrub", data)
    run_release(code, "compact", data)
    key_file(tmp_path / "key")
    (tmp_path / "target").mkdir()
    url = (f"file://{tmp_path}/target", "--key-file", tmp_path / "key")
    run_release(code, "backup", data, *url)
    run_release(code, "restore", tmp_path / "from-folder/data", tmp_path / "backup")
    run_release(code, "restore", tmp_path / "from-url/data", *url)
    run_release(code, "salvage", data, tmp_path / "salvaged/data")
    for name in ("from-folder", "from-url", "salvaged", ""):
        check_sealed_without_alarm(tmp_path / name, FILES)


def test_restore_by_release_0_4_of_an_unfinished_job_causes_no_alarm(tmp_path):
    writer = environment_of(LAST_RELEASE, tmp_path / "writer")
    with serving(tmp_path, code=writer, buckets=["photos"]) as server:
        server.s3.put_object(Bucket="photos", Key="small", Body=b"text")
        job = server.jobs.create(
            {"S3DeleteObjectTagging": {}},
            generated("photos"),
            Report={"Enabled": False},
            ConfirmationRequired=True,
        )
        server.jobs.wait(job, "Suspended")
    run_release(writer, "backup", server.data, tmp_path / "backup")
    code = environment_of("bc53116", tmp_path / "code")
    assert "batch confirm" in run_release(code, "restore", tmp_path / "new/data", tmp_path / "backup")
    check_sealed_without_alarm(tmp_path / "new", {"small": b"text"})


def test_backup_works_next_to_a_server_without_checksums(tmp_path):
    """An upgrade replaces the commands before the server is restarted."""
    code = environment_of(WITHOUT_CHECKSUMS, tmp_path / "code")
    with serving(tmp_path, code=code, buckets=["photos"]) as old:
        put_files(old)
        assert "restart the server" in run("scrub", old.data, status=2)
        run("backup", old.data, tmp_path / "backup")
    run("export", tmp_path / "backup", tmp_path / "out")
    assert (tmp_path / "out/photos/large").read_bytes() == FILES["large"]
    run("scrub", tmp_path / "backup")
    run("restore", tmp_path / "new/data", tmp_path / "backup", "--trial")
    run("scrub", tmp_path / "new/data")
