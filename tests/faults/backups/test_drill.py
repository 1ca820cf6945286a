"""A server backs itself up. Then everything is lost but the URL, its credentials and the key."""

import os
import shlex
import shutil
import zlib
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.faults.backups.busy_store import PLAIN_TEXT, BusyStore
from tests.faults.backups.saved_store import FILES
from tests.faults.backups.scheduled import backing_up, wait_for_backup
from tests.faults.backups.target_kinds import BUCKET, kinds
from tests.support.commands import run
from tests.support.encryption import encrypting_server, key_file

pytestmark = pytest.mark.full


def descriptions(service, url):
    """All that a reader of the target learns about its files, besides their content."""
    prefix = url.removeprefix(f"{service.root}/")
    if service.kind == "folder":
        paths = Path(url.removeprefix("file://")).rglob("*")
        return [os.getxattr(path, name) for path in paths for name in os.listxattr(path)]
    if service.kind == "gcp":
        return [one._properties for one in service.client.list_blobs(prefix=prefix)]
    if service.kind == "azure":
        return [dict(one) for one in service.client.list_blobs(prefix, include=["metadata"])]
    return [service.client.head_object(Bucket=BUCKET, Key=f"{prefix}/{name}") for name in service.files(url)]


@pytest.mark.parametrize("service", kinds(ci=("folder",)), indirect=True)
def test_server_is_restored_from_url_credentials_and_key_and_the_target_shows_nothing(service, tmp_path):
    url = service.new_url()
    key = key_file(tmp_path / "backup.key")
    environ = service.access()
    root_key = key_file(tmp_path / "root.key")
    lost = encrypting_server(tmp_path / "machine")
    lost.environ = environ
    try:
        busy = BusyStore(lost.start())
        busy.overwrite()
        assert lost.files_with(PLAIN_TEXT)
        section = {"to": url, "key_file": str(key), "every": "1s"}
        lost.restart(backup=section, encryption={"root_key_file": str(root_key)})
        busy.add_version()
        wait_for_backup(lost)
        store_id = lost.rows("SELECT store_id FROM state")[0][0]
    finally:
        lost.stop()
    keys = [one.read_bytes().strip() for one in (key, root_key)]
    shutil.rmtree(lost.directory)
    root_key.unlink()

    files = service.files(url)
    visible = b"".join([*files.values(), repr([*files, descriptions(service, url)]).encode()])
    user = busy.users[0]
    for secret in (b"secret", PLAIN_TEXT, b"SQLite", *keys, *map(str.encode, (store_id, user.access_key))):
        assert secret not in visible
    assert all(len(zlib.compress(one)) >= len(one) for name, one in files.items() if name[0] != ".")

    new = encrypting_server(tmp_path / "new machine")
    output = run("restore", new.data, url, "--key-file", key, environ=environ)
    assert output.index("--take-over") < output.index("Start the server:")
    words = shlex.split(output.partition("Start the server:\n")[2].splitlines()[0])
    assert words[-3:] == ["bleepstore", "serve", str(new.data)]
    new.environ = dict(word.split("=", 1) for word in words[:-3])
    try:
        busy.check(new.start(), busy.promise())
    finally:
        new.kill()


@pytest.mark.parametrize("service", kinds("folder", "minio", ci=("folder",)), indirect=True)
def test_time_before_the_deletion_of_all_objects_brings_them_back(service, store):
    with backing_up(service.receive(store), environ=store.environ) as server:
        wait_for_backup(server)
        moment = datetime.now(UTC).isoformat(timespec="milliseconds")
        for key in server.keys("photos"):
            server.s3.delete_object(Bucket="photos", Key=key)
            wait_for_backup(server)
    assert store.objects(store.restore()) == {}
    assert store.objects(store.restore("--at", moment)) == FILES
