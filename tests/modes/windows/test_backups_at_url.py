"""Encrypted backups at a `file://` URL on Windows, and stores and backups that were made on Linux."""

import json
import tarfile
from pathlib import Path

from bleepstore.interprocess import system
from bleepstore.objects.encryption.root_keys import new_key
from bleepstore.storage.disk_files import write_file

from tests.modes.windows.test_store_commands import BODIES, content, fill, run
from tests.support.waiting import wait_for

RELEASE = "75fe60f"
ARCHIVE = Path(__file__).parents[2] / "release" / "releases" / "stores" / f"{RELEASE}.tar.xz"


def test_scheduled_backup_is_continued_by_hand_and_restores(store, tmp_path):
    url = (tmp_path / "my tąrget").as_uri()
    configuration = tmp_path / "server.yaml"
    write_file(tmp_path / "backup.key", new_key().encode())
    configuration.write_text(json.dumps({"backup": {"to": url, "key_file": "backup.key"}}))
    fill(store.start())
    store.kill()
    store.start("--config", configuration)
    wait_for(lambda: f"{url}: backup 1" in store.log, "the scheduled backup")
    store.s3.delete_object(Bucket="notes", Key="large")
    run("backups", "get", "s3://notes/large", store.directory, "--config", configuration)
    store.s3.put_object(Bucket="notes", Key="later", Body=bytes(100_000))
    run("backup", store.directory, "--config", configuration)
    assert "WARNING bleepstore.backup" not in store.log, store.log
    store.kill()
    store.directory = tmp_path / "restored"
    run("restore", store.directory, url, "--key-file", tmp_path / "backup.key")
    assert content(store.start()) == BODIES | {"later": bytes(100_000)}


def test_store_and_backup_of_linux_are_intact(store, tmp_path, caplog):
    """The store has snapshots, users and encrypted objects."""
    with tarfile.open(ARCHIVE) as archive:
        members = [member for member in archive if not member.name.startswith(f"{RELEASE}/share")]
        archive.extractall(tmp_path, members, filter="data")
    folder = tmp_path / RELEASE
    for key in folder.glob("*.key"):
        system.make_private(key)
    configuration = ("--config", folder / "source.yaml")
    run("scrub", folder / "data", *configuration)
    backups = ((folder / "target").as_uri(), "--key-file", folder / "backup.key")
    run("restore", tmp_path / "restored", *backups, "--verify", *configuration)
    said = run("restore", tmp_path / "served", folder / "state-backup", code=2)
    assert "Windows has no served folders" in said
    run("compact", folder / "data")
    store.directory = tmp_path / "salvaged"
    run("salvage", folder / "data", store.directory, *configuration)
    assert b"\r" not in (store.directory / "objects" / "store-id").read_bytes()
    s3 = store.start(*configuration).s3
    assert len(s3.get_object(Bucket="encrypted", Key="sse-s3")["Body"].read()) == 200
    assert "extended attribute" not in caplog.text
