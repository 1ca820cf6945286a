"""A server whose data directory is lost does not start with an empty store."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from bleepstore.app import create_app
from bleepstore.app.application import StartFailed
from bleepstore.cli.options import configuration

from tests.faults.backups.printed import printed
from tests.faults.backups.saved_store import FILES, SavedStore
from tests.faults.backups.scheduled import CREDENTIALS, section_of, silent_service, use_service
from tests.modes.folders.folder_server import write
from tests.support.commands import run
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE

KEY = f"{'k' * 64}\n"


@pytest.fixture
def server(store: SavedStore) -> Iterator[ServerProcess]:
    """The server of ``store``, whose data directory is lost."""
    store.back_up()
    shutil.rmtree(store.data)
    server = ServerProcess(store.folder, settings={"backup": section_of(store, "1h")})
    yield server
    server.kill()


@pytest.fixture
def new_server(tmp_path: Path) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path / "server")
    server.directory.mkdir()
    yield server
    server.kill()


def refusal_of(server: ServerProcess) -> str:
    with pytest.raises(RuntimeError, match="the server ended with 2"):
        server.start()
    return server.log.read_text()


@pytest.mark.parametrize("workers", [1, pytest.param(2, marks=pytest.mark.full)])
def test_start_is_refused_if_the_target_has_backups_and_the_printed_restore_works(server, store, workers):
    server.workers = workers
    refusal = refusal_of(server)
    assert "choose another backup.to" in refusal
    assert not server.data.exists()

    run(*printed(refusal, "restore"))
    assert store.objects(server.data) == FILES
    server.start()


def test_start_is_refused_next_to_the_key_file_until_it_is_moved_away(new_server):
    key = new_server.directory / "data.key"
    key.write_text(KEY)
    assert f"move {key} away" in refusal_of(new_server)
    assert not new_server.data.exists()

    key.rename(key.with_name("old.key"))
    new_server.start()


@pytest.mark.parametrize("has_empty_database", [False, True])
def test_start_on_an_empty_mount_point_is_refused(server, has_empty_database):
    server.data.mkdir()
    if has_empty_database:
        (server.data / "metadata.db").touch()
    before = [*server.data.iterdir()]
    refusal_of(server)
    assert [*server.data.iterdir()] == before


def test_refusal_names_both_steps_to_an_empty_store(server):
    (server.directory / "data.key").write_text(KEY)
    refusal = refusal_of(server)
    assert "data.key away" in refusal
    assert "choose another backup.to" in refusal


def test_refusal_names_no_restore_from_a_target_without_backups(server, store, tmp_path):
    (server.directory / "data.key").write_text(KEY)
    unused = (tmp_path / "unused").as_uri()
    server.settings = {"backup": section_of(store, "1h") | {"to": unused}}

    command = printed(refusal_of(server), "restore")

    assert unused not in command
    run(*(store.url if word == "OTHER_BACKUP" else word for word in command))
    assert store.objects(server.data) == FILES


def test_import_names_no_restore_from_an_empty_target_in_the_environment(server, store, tmp_path):
    (server.directory / "data.key").write_text(KEY)
    write(tmp_path / "files/inbox/a")
    unused = (tmp_path / "unused").as_uri()
    environ = {"BLEEPSTORE_BACKUP_TO": unused, "BLEEPSTORE_BACKUP_KEY_FILE": str(store.key)}

    refusal = run("import", server.data, tmp_path / "files", environ=environ, status=2)

    assert unused not in printed(refusal, "restore")


def test_minio_command_line_is_refused_and_the_printed_restore_works(server, store):
    server.arguments = ["server", str(server.data), "--address", "127.0.0.1:0"]
    server.environ = {
        "MINIO_ROOT_USER": "operator",
        "MINIO_ROOT_PASSWORD": "a long password",
        "MINIO_BROWSER": "off",
        "BLEEPSTORE_BACKUP_TO": store.url,
        "BLEEPSTORE_BACKUP_KEY_FILE": str(store.key),
    }
    refusal = refusal_of(server)
    assert not server.data.exists()

    run(*printed(refusal, "restore"))
    assert store.objects(server.data) == FILES


@pytest.mark.parametrize("options", [(), ("--dry-run",)])
def test_import_is_refused_if_the_target_has_backups(server, store, tmp_path, options):
    write(tmp_path / "files/inbox/a")
    refusal = server.run("import", then=[tmp_path / "files", *options], status=2)
    assert not server.data.exists()

    run(*printed(refusal, "restore"))
    assert store.objects(server.data) == FILES


def test_import_is_refused_next_to_the_key_file(new_server, tmp_path):
    write(tmp_path / "files/inbox/a")
    (new_server.directory / "data.key").write_text(KEY)
    assert "data.key away" in run("import", new_server.data, tmp_path / "files", status=2)
    assert not new_server.data.exists()


@pytest.mark.parametrize("command", ["scrub", "rescan", "compact", "rekey"])
def test_command_creates_no_store_in_an_empty_database_file(server, command):
    database = write(server.data / "metadata.db", b"")
    server.run(command, status=2)
    assert database.stat().st_size == 0
    assert "refusing to create an empty store" in refusal_of(server)


@pytest.mark.anyio
async def test_embedded_application_is_refused(server):
    loaded, plugins = configuration(server.configure())
    app = create_app(loaded.settings, plugins, data=server.data)
    with pytest.raises(StartFailed) as refusal:
        await app.start()
    assert printed(str(refusal.value), "restore")[1] == str(server.data)
    assert not server.data.exists()


def test_plain_backup_at_the_target_is_restored_by_its_path(store, tmp_path):
    run("backup", store.data, tmp_path / "plain")
    shutil.rmtree(store.data)
    store.url = (tmp_path / "plain").as_uri()
    server = ServerProcess(store.folder, settings={"backup": section_of(store)})
    try:
        run(*printed(refusal_of(server), "restore"))
    finally:
        server.kill()
    assert store.objects(server.data) == FILES


@pytest.mark.ci
def test_start_is_refused_if_a_bucket_has_backups(store, new_server):
    new_server.start().s3.create_bucket(Bucket="offsite")
    use_service(store, new_server.url)
    server = ServerProcess(store.folder, settings={"backup": section_of(store, "1h")}, environ=CREDENTIALS)
    server.run("backup", then=[store.url])
    shutil.rmtree(store.data)
    try:
        files = write(store.folder / "files/inbox/a").parent.parent
        assert "another backup.to" in server.run("import", then=[files], status=2)
        run(*printed(refusal_of(server), "restore"), environ=CREDENTIALS)
    finally:
        server.kill()
    assert store.objects(server.data) == FILES


@pytest.mark.full
def test_silent_target_does_not_stop_a_first_start(server, store):
    with silent_service(store):
        server.settings = {"backup": section_of(store, "1h")}
        server.environ = CREDENTIALS
        server.start_timeout = 2 * PATIENCE
        server.start()


def test_keys_that_were_created_for_a_new_store_do_not_stop_its_first_start(new_server, tmp_path):
    root_key = new_server.directory / "data.key"
    run("key", "create", root_key)
    run("key", "create", tmp_path / "new-backup.key")
    new_server.settings = {
        "encryption": {"root_key_file": str(root_key)},
        "backup": {
            "to": (tmp_path / "unmounted" / "new").as_uri(),
            "key_file": str(tmp_path / "new-backup.key"),
        },
    }
    new_server.start()


def test_test_server_starts_next_to_a_key_file(new_server):
    (new_server.directory / "data.key").write_text(KEY)
    new_server.settings = {"server": {"for_tests": True}}
    new_server.start()


def test_restore_takes_its_url_from_the_configuration(server, store):
    server.run("restore")
    assert store.objects(server.data) == FILES


def test_restore_needs_no_argument_if_the_configuration_also_has_the_directory(server, store):
    server.settings = {**server.settings, "data_dir": str(server.data)}
    run("restore", "--config", server.configure())
    assert store.objects(server.data) == FILES


def test_single_argument_of_restore_is_the_backup_if_it_is_one(store, tmp_path):
    run("backup", store.data, tmp_path / "plain")
    settings = {"data_dir": str(tmp_path / "new"), "backup": section_of(store)}
    run("restore", tmp_path / "plain", "--config", ServerProcess(store.folder, settings=settings).configure())
    assert store.objects(tmp_path / "new") == FILES


def test_restore_without_a_backup_names_the_setting():
    assert "backup.to" in run("restore", status=2)
