"""Earlier releases know no checksums of rows. No change between them and this one causes a false alarm."""

import shutil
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


def check_sealed_without_alarm(folder, files):
    assert first_damage(folder / "data/metadata.db") is None
    with serving(folder) as server:
        assert {key: server.read("photos", key) for key in files} == files
        wait_for(lambda: is_sealed(server.data))
        server.s3.delete_objects(Bucket="photos", Delete={"Objects": [{"Key": key} for key in files]})
        assert server.keys("photos") == []
    assert first_damage(server.data / "metadata.db") is None
    assert not [*server.data.glob("status/problem.damaged*")]


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    with serving(tmp_path_factory.mktemp("template"), buckets=["photos"]) as server:
        for key, body in FILES.items():
            server.s3.put_object(Bucket="photos", Key=key, Body=body)
    return server.data


@pytest.fixture
def data(template, tmp_path):
    """A new store of this release, with ``FILES``."""
    return shutil.copytree(template, tmp_path / "data")


def test_store_of_a_release_gets_checksums(release, tmp_path, open_store):
    store = open_store(unpack(archive_of(release), tmp_path, "data", "data.key", "manifest.json"))
    wait_for(lambda: is_sealed(store.database.parent))
    assert first_damage(store.database) is None


@pytest.mark.parametrize("release", ["e4efe20", WITHOUT_CHECKSUMS, LAST_RELEASE])
def test_new_store_is_sealed_again_after_a_release_has_written(release, data, tmp_path):
    with serving(tmp_path, code=environment_of(release, tmp_path / "code")) as old:
        assert old.read("photos", "large") == FILES["large"]
        old.s3.put_object(Bucket="photos", Key="small", Body=b"changed")
        old.s3.put_object(Bucket="photos", Key="new", Body=b"new")
        old.s3.delete_object(Bucket="photos", Key="large")
    check_sealed_without_alarm(tmp_path, {"small": b"changed", "new": b"new"})


@pytest.mark.parametrize("release", [WITHOUT_CHECKSUMS, LAST_RELEASE])
def test_commands_of_a_release_cause_no_alarm(release, data, tmp_path):
    code = environment_of(release, tmp_path / "code")
    with serving(tmp_path) as server:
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
    with serving(tmp_path, buckets=["photos"]) as server:
        server.s3.put_object(Bucket="photos", Key="small", Body=b"text")
        job = server.jobs.create(
            {"S3DeleteObjectTagging": {}},
            generated("photos"),
            Report={"Enabled": False},
            ConfirmationRequired=True,
        )
        server.jobs.wait(job, "Suspended")
    run("backup", server.data, tmp_path / "backup")
    code = environment_of("bc53116", tmp_path / "code")
    assert "batch confirm" in run_release(code, "restore", tmp_path / "new/data", tmp_path / "backup")
    check_sealed_without_alarm(tmp_path / "new", {"small": b"text"})


@pytest.mark.parametrize("has_tables", [False, True])
def test_backup_works_next_to_a_server_of_release_0_5(data, tmp_path, has_tables):
    code = environment_of(WITHOUT_CHECKSUMS, tmp_path / "code")
    if not has_tables:
        shutil.rmtree(data)
    with serving(tmp_path, code=code, buckets=[] if has_tables else ["photos"]) as old:
        for key, body in FILES.items():
            old.s3.put_object(Bucket="photos", Key=key, Body=body)
        assert "restart the server" in run("scrub", data, status=2)
        run("backup", data, tmp_path / "backup")
    run("export", tmp_path / "backup", tmp_path / "out")
    assert (tmp_path / "out/photos/large").read_bytes() == FILES["large"]
    run("scrub", tmp_path / "backup")
    run("restore", tmp_path / "new/data", tmp_path / "backup", "--trial")
    run("scrub", tmp_path / "new/data")
