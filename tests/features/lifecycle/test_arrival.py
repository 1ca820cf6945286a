"""The age of a file that was imported, or moved into a served folder or a cloud, starts at its arrival."""

import os
import time
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime

import pytest

from tests.modes.folders.folder_server import folder_server, share_of, write
from tests.support.accounts import FIRST
from tests.support.cluster.cluster_nodes import running
from tests.support.commands import run, run_release
from tests.support.encryption import refused
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.status_client import call
from tests.support.waiting import wait_for

pytestmark = pytest.mark.ci

YEAR_2009 = 1_240_000_000
DAY = 86_400
RULE = {"Status": "Enabled", "Filter": {"ObjectSizeGreaterThan": 0}, "Expiration": {"Days": 30}}
ALL_ACTIONS = RULE | {
    "Transitions": [{"Days": 10, "StorageClass": "GLACIER_IR"}],
    "NoncurrentVersionExpiration": {"NoncurrentDays": 5},
}
KEYS = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}


@pytest.fixture
def servers():
    """The servers in this list are killed after the test."""
    started = []
    yield started
    for server in started:
        server.kill()


@pytest.fixture
def store(tmp_path, servers):
    servers.append(ServerProcess(tmp_path / "store", environ=KEYS))
    return servers[-1]


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    server = folder_server(tmp_path_factory.mktemp("served")).start()
    yield server
    server.kill()


@pytest.fixture
def folder(served):
    return share_of(served) / served.bucket()


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    """Another S3 server. Its buckets ``ruled`` and ``plain`` have the object ``old``, which is a year old."""
    server = ServerProcess(
        tmp_path_factory.mktemp("source"), settings={"server": {"for_tests": True}}
    ).start()
    for bucket in ("ruled", "plain"):
        server.s3.create_bucket(Bucket=bucket)
        server.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        server.s3.put_object(Bucket=bucket, Key="old", Body=b"data")
        call(server, "POST", "buckets", bucket, "age", content={"days": 365})
    set_rule(server, "ruled", {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 400}})
    yield server
    server.kill()


def old_file(path, content=b"content"):
    os.utime(write(path, content), (YEAR_2009, YEAR_2009))
    return path


def set_rule(server, bucket, rule=RULE):
    server.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})


def days_left(server, bucket, key):
    """The whole days until the date in ``x-amz-expiration``. It is a midnight, so a test may see one less."""
    date = server.s3.head_object(Bucket=bucket, Key=key)["Expiration"].split('"')[1]
    return (parsedate_to_datetime(date).timestamp() - time.time()) // DAY


def apply_rule(server, bucket, rule=RULE):
    set_rule(server, bucket, rule)
    wait_for(lambda: server.log_lines(f"lifecycle of {bucket}"), "the walk")


def test_file_moved_into_served_folder_is_kept_with_its_date(served, folder, tmp_path):
    old_file(tmp_path / "old").rename(folder / "old")
    wait_for(lambda: served.keys(folder.name) == ["old"], "the scan")
    apply_rule(served, folder.name)
    assert (folder / "old").exists()
    head = served.s3.head_object(Bucket=folder.name, Key="old")
    assert head["LastModified"].year == 2009
    assert "arrived" not in str(head)
    assert days_left(served, folder.name, "old") in (29, 30)


def test_old_file_moved_over_an_object_is_kept(served, folder, tmp_path):
    served.s3.put_object(Bucket=folder.name, Key="report", Body=b"content")
    old_file(tmp_path / "old").rename(folder / "report")
    served.s3.head_object(Bucket=folder.name, Key="report")
    apply_rule(served, folder.name)
    assert (folder / "report").exists()


def test_preview_counts_from_the_arrival(served, folder):
    served.read(folder.name, old_file(folder / "old").name)
    set_rule(served, folder.name)
    assert call(served, "GET", "buckets", folder.name, "lifecycle", days="29")["due"] == []
    assert len(call(served, "GET", "buckets", folder.name, "lifecycle", days="32")["due"]) == 1
    explanation = run("lifecycle", folder.name, "old", "--endpoint", served.url, environ=KEYS)
    assert "of 2009" in explanation
    assert f"arrived {datetime.now(UTC).year}" in explanation


def test_rescan_starts_the_age_of_the_files_that_it_finds(tmp_path, servers):
    server = folder_server(tmp_path)
    servers.append(server)
    folder = share_of(server) / server.start().bucket()
    server.stop()
    old_file(folder / "old")
    server.run("rescan", then=["--fix"], status=1)
    apply_rule(server.start(), folder.name)
    assert (folder / "old").exists()


def test_files_served_by_last_release_keep_their_age_until_renamed(tmp_path, servers):
    server = folder_server(tmp_path, code=environment_of(LAST_RELEASE, tmp_path / "code"))
    servers.append(server)
    folder = share_of(server) / server.start().bucket()
    for name in ("existing", "touched", "before"):
        server.read(folder.name, old_file(folder / name).name)
    server.code = {}
    server.restart()
    (folder / "touched").chmod(0o600)
    server.read(folder.name, "touched")
    server.s3.rename_object(Bucket=folder.name, Key="renamed", RenameSource=f"{folder.name}/before")
    server.read(folder.name, old_file(folder / "moved").name)
    apply_rule(server, folder.name)
    assert server.keys(folder.name) == ["moved", "renamed"]

    server.s3.delete_bucket_lifecycle(Bucket=folder.name)
    server.code = environment_of(LAST_RELEASE, tmp_path / "code")
    server.restart()
    assert server.read(folder.name, "moved") == b"content"
    server.code = {}
    server.restart()
    set_rule(server, folder.name)
    assert days_left(server, folder.name, "moved") in (29, 30)
    server.check_rows()


@pytest.mark.parametrize("versions", [False, True])
def test_imported_file_is_kept_with_its_date(store, tmp_path, versions):
    bucket = store.start().bucket(versions=versions)
    old_file(tmp_path / "tree" / bucket / "old")
    store.run("import", then=[tmp_path / "tree"])
    apply_rule(store, bucket, ALL_ACTIONS)
    assert store.keys(bucket) == ["old"]
    head = store.s3.head_object(Bucket=bucket, Key="old")
    assert head["LastModified"].year == 2009
    assert "StorageClass" not in head
    assert days_left(store, bucket, "old") in (29, 30)
    assert "1 here already" in store.run("import", then=[tmp_path / "tree"])


def test_imported_file_changes_class_and_expires_when_its_time_comes(store, tmp_path):
    store.settings = {"server": {"for_tests": True}}
    bucket = store.start().bucket(versions=True)
    old_file(tmp_path / "tree" / bucket / "old")
    store.run("import", then=[tmp_path / "tree"])
    set_rule(store, bucket, ALL_ACTIONS)
    call(store, "POST", "buckets", bucket, "age", content={"days": 28})
    assert store.s3.head_object(Bucket=bucket, Key="old")["StorageClass"] == "GLACIER_IR"
    call(store, "POST", "buckets", bucket, "age", content={"days": 4})
    assert store.keys(bucket) == []
    assert len(store.s3.list_object_versions(Bucket=bucket)["Versions"]) == 1
    store.check_rows()


def test_last_release_opens_store_with_imported_files(store, tmp_path):
    last_release = environment_of(LAST_RELEASE, tmp_path / "code")
    old_file(tmp_path / "first/photos/existing")
    old_file(tmp_path / "second/photos/new")
    store.code = last_release
    store.start()
    run_release(last_release, "import", store.data, tmp_path / "first", "--config", store.configure())
    store.code = {}
    store.restart()
    store.run("import", then=[tmp_path / "second"])
    store.code = last_release
    store.restart()
    assert store.read("photos", "new") == b"content"
    store.s3.put_object_tagging(Bucket="photos", Key="new", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    run_release(last_release, "scrub", store.data, "--config", store.configure())
    store.code = {}
    apply_rule(store.restart(), "photos")
    assert store.keys("photos") == ["new"]


@pytest.mark.full
@pytest.mark.system
def test_node_of_last_release_stores_the_same_rows_for_an_import(tmp_path):
    old_file(tmp_path / "tree/photos/old")
    with running(tmp_path, None, codes=[environment_of(LAST_RELEASE, tmp_path / "code")]) as nodes:
        old, new, _ = nodes
        new.run("import", then=[tmp_path / "tree"])
        set_rule(new, "photos")
        assert days_left(new, "photos", "old") in (29, 30)
        wait_for(lambda: old.tables() == new.tables(), "the same rows")


def import_from(source, store, bucket, *options):
    store.run("import", then=[f"s3://{bucket}", "--endpoint", source.url, *options])


def test_bucket_imported_with_its_own_rules_keeps_its_age(source, store):
    import_from(source, store, "ruled", "--settings")
    assert days_left(store.start(), "ruled", "old") in (34, 35)


def test_own_rules_replace_the_existing_ones_and_keep_the_age(source, store):
    store.start().s3.create_bucket(Bucket="ruled")
    set_rule(store, "ruled")
    import_from(source, store, "ruled", "--settings", "--overwrite")
    assert days_left(store, "ruled", "old") in (34, 35)


@pytest.mark.parametrize("bucket", ["ruled", "plain"])
def test_bucket_imported_under_other_rules_starts_its_age(source, store, bucket):
    store.start().s3.create_bucket(Bucket=bucket)
    set_rule(store, bucket)
    import_from(source, store, bucket, "--settings")
    assert days_left(store, bucket, "old") in (29, 30)


def test_imported_replica_keeps_its_age(source, store):
    import_from(source, store, "plain", "--replica")
    set_rule(store.start(), "plain", {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 400}})
    assert days_left(store, "plain", "old") in (34, 35)


@pytest.fixture
def gateway(source, store):
    """A gateway that is not started, in front of a new bucket of ``source``."""
    section = {"endpoint_url": source.url, "bucket": source.bucket(), "region": source.region}
    store.settings = {"storage": {"backend": "aws", "aws": section}}
    return store


def put_old_object(source, gateway, name):
    """Another program writes into the cloud of a gateway. Then all objects there become a year older."""
    cloud = gateway.settings["storage"]["aws"]["bucket"]
    source.s3.put_object(Bucket=cloud, Key=name, Body=b"theirs")
    call(source, "POST", "buckets", cloud, "age", content={"days": 365})


@pytest.mark.system
def test_file_imported_into_gateway_is_kept(gateway, tmp_path):
    old_file(tmp_path / "tree/photos/old")
    gateway.run("import", then=[tmp_path / "tree"])
    gateway.run("rescan", then=["--fix"])
    apply_rule(gateway.start(), "photos")
    assert days_left(gateway, "photos", "old") in (29, 30)


@pytest.mark.system
@pytest.mark.parametrize("finder", ["import", "rescan", "read"])
def test_object_that_gateway_finds_in_its_cloud_is_kept(source, gateway, finder):
    bucket = gateway.start().bucket()
    if finder == "read":  # a request notices only that a known object was replaced
        gateway.s3.put_object(Bucket=bucket, Key="old", Body=b"ours")
    gateway.stop()
    put_old_object(source, gateway, f"{bucket}/old")
    if finder == "import":
        gateway.run("import")
    elif finder == "rescan":
        gateway.run("rescan", then=["--fix"], status=1)
    assert gateway.start().read(bucket, "old") == b"theirs"
    apply_rule(gateway, bucket)
    modified = gateway.s3.head_object(Bucket=bucket, Key="old")["LastModified"]
    assert (datetime.now(UTC) - modified).days > 360
    assert days_left(gateway, bucket, "old") in (29, 30)


@pytest.mark.system
def test_served_bucket_gets_no_rule_that_depends_on_age(source, gateway):
    put_old_object(source, gateway, "old")
    gateway.settings["storage"]["aws"]["as_bucket"] = "ruled"
    gateway.start()
    with refused(403, "AccessDenied"):
        set_rule(gateway, "ruled")
    transition = {"Status": "Enabled", "Filter": {}, "Transitions": ALL_ACTIONS["Transitions"]}
    with refused(501, "NotImplemented"):
        set_rule(gateway, "ruled", transition)
    gateway.run("import", then=["s3://ruled", "--endpoint", source.url, "--settings"], status=1)
    with refused(404, "NoSuchLifecycleConfiguration"):
        gateway.s3.get_bucket_lifecycle_configuration(Bucket="ruled")
    assert gateway.read("ruled", "old") == b"theirs"
