"""A run reads an unchanged database once, and never takes a changed or damaged one for it."""

import pytest
from bleepstore_backup.targets import backup_command
from bleepstore_backup.targets.saving import run

from tests.faults.backups.aging_store import change
from tests.support.encryption import key_file
from tests.support.server import ServerProcess

CONFIGURED = {
    "buckets": ["lake", {"images": {"public": "read", "cors": ["https://shop.example"]}}],
    "users": [{"access_key": "app", "secret_key": "the-secret-of-app", "groups": ["readers"]}],
    "groups": {"readers": {"rights": ["read-only:lake"]}},
    "metadata": {"durability": "relaxed"},
}


@pytest.mark.full
def test_run_after_restart_neither_copies_nor_checks_the_database(aging, monkeypatch):
    key_file(root_key := aging.folder / "root.key")
    settings = CONFIGURED | {"encryption": {"root_key_file": str(root_key)}}
    server = ServerProcess(aging.folder, settings=settings).start()
    try:
        server.s3.put_object(Bucket="lake", Key="secret", Body=b"text", ServerSideEncryption="AES256")
        aging.back_up()
        monkeypatch.delattr(run, "copy_database")
        monkeypatch.delattr(backup_command, "first_damage")
        for step in (lambda: None, server.restart, server.restart, server.stop):
            step()
            assert aging.json("backup", aging.data)["unchanged"]
    finally:
        server.stop()


def test_write_of_the_same_size_after_restart_is_saved(aging):
    aging.back_up()
    with aging.served() as server:
        server.s3.put_object(Bucket="photos", Key="small", Body=b"IN THE DATABASE")
        aging.back_up()
    assert aging.saved(2)["photos/small"] == b"IN THE DATABASE"


@pytest.mark.parametrize("restarts", [False, True])
def test_flipped_bit_in_unchanged_store_fails_the_run(aging, restarts):
    aging.back_up()
    if restarts:
        with aging.served():
            pass
    database = aging.data / "metadata.db"
    change(database, database.read_bytes().index(b"large"))
    assert "bleepstore salvage" in aging.back_up(status=2)
