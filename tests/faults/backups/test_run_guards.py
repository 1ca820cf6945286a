"""Places, options and targets that a run refuses. A refusal changes nothing."""

import re
import shlex
import shutil

import pytest
from bleepstore.backups.recorded_runs import recorded_runs

from tests.faults.backups.saved_store import SavedStore, files_in
from tests.support.commands import run
from tests.support.encryption import key_file
from tests.support.server import ServerProcess


def refused(store, reason, *words):
    before = files_in(store.target)
    output = store.back_up(*words, status=2)
    assert reason in output
    assert files_in(store.target) == before
    return output


@pytest.mark.full
def test_rolled_back_store_and_clone_need_take_over(store, tmp_path):
    store.back_up()
    earlier = shutil.copytree(store.data, tmp_path / "earlier")
    store.put({"photos/later": b"later"})
    store.back_up()
    store.data = earlier
    refusal = refused(store, "later state")
    restore = re.search("`bleepstore (restore .*?)`", refusal)
    assert refusal.index("newer data") < restore.start() < refusal.index("--take-over")
    run(*shlex.split(restore[1]))
    assert store.objects(tmp_path / "earlier-backup-2")["photos/later"] == b"later"
    store.put({f"photos/{number}": b"other" for number in range(9)})
    assert "newer data" in refused(store, "not made from this data directory")
    store.back_up("--take-over")
    assert "photos/later" not in store.objects(store.restore())


@pytest.mark.full
def test_spellings_of_a_url_are_one_target(store):
    store.back_up()
    for url in (f"{store.url}/", store.url.replace("/target", "//target"), f"file://localhost{store.target}"):
        assert "has not changed" in store.run("backup", store.data, url)
    assert {one.place for one in recorded_runs(store.data)} == {store.url}


def test_key_in_the_store_or_in_the_target_is_refused(store, tmp_path):
    for folder in (disk := tmp_path / "disk", store.target):
        folder.mkdir(exist_ok=True)
    store.run("disks", "add", store.data, disk)
    for folder, reason in ((store.data, "data directory"), (disk, "store's disk"), (store.target, "target")):
        (link := tmp_path / f"{folder.name}.link").symlink_to(key_file(folder / "inner.key"))
        assert reason in refused(store, "move the key", "--key-file", link)


def test_target_in_or_around_the_store_is_refused(store, tmp_path):
    (disk := tmp_path / "disk").mkdir()
    store.run("disks", "add", store.data, disk)
    (tmp_path / "link").symlink_to(store.data)
    for folder in (store.data / "inner", tmp_path / "link/inner", disk / "inner"):
        assert "is inside" in store.run("backup", store.data, f"file://{folder}", status=2)
        assert not folder.exists()
    assert "contains the data directory" in store.run(
        "backup", store.data, f"file://{store.folder}", status=2
    )


def test_served_folder_holds_neither_key_nor_target_and_has_only_metadata(tmp_path):
    store = SavedStore(tmp_path / "store")
    served = tmp_path / "served"
    (served / "photos").mkdir(parents=True)
    settings = {"storage": {"backend": "files", "files": {"path": str(served)}}}
    ServerProcess(store.folder, settings=settings).start().stop()
    refused(store, "in the served folder", "--key-file", key_file(served / "photos/key"))
    assert "inside the served folder" in store.run("backup", store.data, f"file://{served}/.b", status=2)
    output = store.back_up()
    assert "metadata only" in output
    assert f"{served} are not included" in output
    record = "served-folders.json"
    assert (store.restore() / record).read_bytes() == (store.data / record).read_bytes()


@pytest.mark.full
def test_options_of_the_other_kind_of_destination_are_refused(store, tmp_path):
    refused(store, "backups check", "--verify")
    refused(store, "backup.keep", "--keep", "30")
    for words in (["--take-over"], ["--key-file", store.key]):
        assert words[0] in store.run("backup", store.data, tmp_path / "plain", *words, status=2)
    assert not (tmp_path / "plain").exists()


def to_server(store, server):
    account = server.accounts[0]
    store.url = "s3://offsite/store"
    store.environ = {"AWS_EC2_METADATA_DISABLED": "true"}
    keys = {"access_key": account.access_key, "secret_key": account.secret_key}
    store.section = {"aws": {"endpoint_url": server.url, "region": "us-east-1", **keys}}


def test_own_server_is_refused_and_one_url_at_two_services_is_two_targets(store, tmp_path):
    own, first, second = servers = [
        ServerProcess(folder, buckets=["offsite"])
        for folder in (store.folder, tmp_path / "a", tmp_path / "b")
    ]
    try:
        for server in servers:
            server.start()
        to_server(store, own)
        assert "bucket of this store" in store.back_up(status=2)
        assert not [key for key in own.keys("offsite") if "points/" in key or "blobs/" in key]
        for number, server in enumerate((first, second, first, second)):
            own.s3.put_object(Bucket="photos", Key=str(number), Body=bytes([number]) * 100_000)
            to_server(store, server)
            assert f"backup {number // 2 + 1} " in store.back_up()
            assert store.objects(store.restore())[f"photos/{number}"] == bytes([number]) * 100_000
    finally:
        for server in servers:
            server.stop()


def test_invalid_url_is_recorded_without_its_password(store):
    output = run("backup", store.data, "s3://me:hidden@bucket/p", "--key-file", store.key, status=2)
    assert "hidden" not in output + str(recorded_runs(store.data))
