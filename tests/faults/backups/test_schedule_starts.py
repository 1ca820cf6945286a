"""The child process gets the settings of its server, however that was started."""

import asyncio
from pathlib import Path

import pytest
from bleepstore.app import create_app
from bleepstore.backups.recorded_runs import recorded_runs
from bleepstore.settings import Duration, Settings
from bleepstore_backup.settings import BackupSettings
from bleepstore_testing.server.server import Server

from tests.faults.backups.saved_store import FILES, SavedStore
from tests.faults.backups.scheduled import (
    CREDENTIALS,
    backing_up,
    section_of,
    target_of,
    use_service,
    wait_for_backup,
)
from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.status_client import problems, status, status_command
from tests.support.waiting import async_wait_for, wait_for

pytestmark = pytest.mark.full

BODY = bytes(range(256)) * 500


@pytest.fixture
def empty(tmp_path):
    return SavedStore(tmp_path / "store")


def test_relative_key_edited_file_and_modules_in_the_current_folder_do_no_harm(store):
    environ = {"BLEEPSTORE_BACKUP_KEY_FILE": store.key.name}
    prelude = f"import os; os.chdir({str(store.folder)!r})"
    with backing_up(store, environ=environ, prelude=prelude) as server:
        for name in ("bleepstore.py", "pickle.py", "bleepstore.yaml"):
            (store.folder / name).write_text("raise SystemExit('[')\n: [")
        wait_for_backup(server)
        server.bucket("key")
        wait_for_backup(server)
        assert not server.log_lines("backup-failed")


def test_server_of_the_image_saves_the_users_of_its_volume(empty):
    environ = {
        "MINIO_ROOT_USER": FIRST.access_key,
        "MINIO_ROOT_PASSWORD": FIRST.secret_key,
        "BLEEPSTORE_SERVER_HOST": "127.0.0.1",
        "BLEEPSTORE_RUN_FILE": str(empty.folder / "run.json"),
        **{f"BLEEPSTORE_BACKUP_{name.upper()}": value for name, value in section_of(empty).items()},
    }
    arguments = ["server", str(empty.data), "--address", ":0"]
    server = ServerProcess(empty.folder, environ=environ, arguments=arguments, buckets=["new"])
    try:
        server.start().s3.put_object(Bucket="new", Key="k", Body=BODY)
        server.iam.create_user(UserName="app")
        server.iam.create_access_key(UserName="app")
        wait_for_backup(server)
        assert server.log_lines(empty.url)
    finally:
        server.stop()
    assert "auth.key_file" not in server.log.read_text().partition("Required")[2]
    assert empty.objects(empty.restore()) == {"new/k": BODY}


def test_served_folder_has_backups_of_its_metadata_only(empty):
    (files := empty.folder / "files" / "bucket").mkdir(parents=True)
    (files / "name").write_bytes(BODY)
    server = ServerProcess(empty.folder, settings={"backup": section_of(empty)})
    server.arguments = ["serve", str(empty.data), "--files", str(files.parent), "--port", "0"]
    server.arguments += ["--config", str(server.configure())]
    try:
        wait_for_backup(server.start())
        assert target_of(server)["newest"]["metadata_only"]
        assert "metadata only" in status_command(server).stdout
        assert not problems(server)
    finally:
        server.stop()


@pytest.mark.system
def test_gateway_with_workers_backs_up_to_a_bucket(empty, tmp_path):
    service = ServerProcess(tmp_path / "service", buckets=["offsite", "upstream"])
    try:
        use_service(empty, service.start().url)
        storage = {"backend": "aws", "aws": {**empty.section["aws"], "bucket": "upstream"}}
        with backing_up(empty, settings={"storage": storage}, environ=CREDENTIALS, workers=2) as server:
            server.bucket("key")
            assert wait_for_backup(server).metadata_only
            assert status(server)["protection"]["backup"]["metadata_only"]
            assert problems(server) == []
            assert FIRST.secret_key not in "".join(server.log_lines("bleepstore.backup"))
    finally:
        service.stop()


def test_application_with_settings_from_code_backs_up_after_a_change_of_folder(store, monkeypatch):
    monkeypatch.chdir(store.folder)
    section = BackupSettings(to=store.url, key_file=Path(store.key.name), every=Duration(1000))
    app = create_app(Settings(sections={"backup": section}), data=store.data)

    async def serve():
        await app.start()
        try:
            monkeypatch.chdir(store.target)
            return await async_wait_for(lambda: [run for run in recorded_runs(store.data) if run.finished])
        finally:
            await app.stop()

    run = asyncio.run(serve())[0]
    assert run.failure == ""
    assert run.command.split()[1:4] == ["backup", str(store.data), store.url]
    assert store.objects(store.restore()) == FILES


def test_server_for_tests_backs_up(empty):
    with Server({"backup": section_of(empty)}):
        wait_for(lambda: any(empty.target.glob("points/*")))
