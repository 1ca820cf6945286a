"""Each release restores a target of format 1. Never create ``format_1.tar.xz`` again.

The archive has the target, its test key, and ``expected.json``. Backup 1 has a base. Backup 2 has the pages
and the names that differ from it. The store has a user, a root key, locked versions and a two-block blob.
"""

import hashlib
import json
import tarfile
from pathlib import Path

import pytest

from tests.faults.backups.saved_store import SavedStore
from tests.support.accounts import Account
from tests.support.encryption import encrypting_server, mode_of, to_read


@pytest.fixture
def frozen(tmp_path):
    with tarfile.open(Path(__file__).with_name("format_1.tar.xz")) as archive:
        for member in archive:
            (tmp_path / member.name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / member.name).touch(mode=0o600)
            (tmp_path / member.name).write_bytes(archive.extractfile(member).read())
    return SavedStore(tmp_path)


@pytest.mark.parametrize("number", [1, 2])
def test_backup_is_restored_with_versions_locks_users_and_keys(frozen, number):
    expected = json.loads((frozen.folder / "expected.json").read_text())
    root_key = {"root_key_file": str(frozen.folder / "new" / "data.root.key")}
    server = encrypting_server(frozen.folder / "new", encryption=root_key)
    frozen.run("restore", server.data, frozen.url, "--number", number)
    try:
        user = server.start().client(Account(*expected["user"]))
        versions = {}
        for bucket in ("locked", "plain"):
            for one in user.list_object_versions(Bucket=bucket)["Versions"]:
                address = {"Bucket": bucket, "Key": one["Key"], "VersionId": one["VersionId"]}
                reply = user.get_object(**address, **to_read(one["Key"]))
                digest = hashlib.sha256(reply["Body"].read()).hexdigest()
                versions["/".join(address.values())] = [digest, mode_of(reply), reply.get("ObjectLockMode")]
    finally:
        server.kill()
    assert versions == expected[str(number)]


def test_backups_are_checked_and_continued(frozen):
    frozen.run("backups", "check")
    frozen.run("restore", frozen.data, frozen.url)
    root_key = {"BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE": f"{frozen.data}.root.key"}
    frozen.run("backup", frozen.data, frozen.url, "--take-over", environ=root_key)
    assert [one["notes"] for one in frozen.json("backups", "list")["backups"]][-1] == []
