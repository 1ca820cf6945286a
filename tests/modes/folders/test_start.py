"""``serve --files``: the banner, and the mistakes that are refused before anything is written."""

import json
import re
import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.config.served_folders.served_folder import check_store
from bleepstore.settings import ConfigError, Settings, StorageSettings
from bleepstore.sqlite import directory_locks
from bleepstore_backend_files.settings import FilesSettings

from tests.modes.folders.folder_server import write
from tests.support.commands import run, run_command
from tests.support.server import ServerProcess

RECORD = "served-folders.json"


def tree(folder: Path) -> dict[Path, bytes | None]:
    return {path: path.read_bytes() if path.is_file() else None for path in folder.rglob("*")}


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """The current folder, with ``share/photos/cat.jpg``. A start that is not refused fails the test."""
    write(tmp_path / "share/photos/cat.jpg")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr("bleepstore.cli.launcher.logs.configure", lambda **_: pytest.fail("it starts"))
    return tmp_path


@pytest.fixture
def server(here: Path) -> Iterator[ServerProcess]:
    """It serves ``share`` with the data directory ``data``, and has no configuration of its storage."""
    line = ["serve", here / "data", "--port", "0", "--console-address", "off", "--files", here / "share"]
    created = ServerProcess(here, arguments=[*map(str, line)])
    yield created
    created.kill()


def refusal(line: str, capsys: pytest.CaptureFixture[str]) -> str:
    """The message of a command that fails and changes no file."""
    before = tree(Path.cwd())
    assert main(shlex.split(line)) == 2
    assert tree(Path.cwd()) == before
    return capsys.readouterr().err


MISTAKES = {
    "state --read-only": "add --files FOLDER",
    "state --as-bucket pics": "--as-bucket applies only to a served folder",
    "state --exclude venv": "--exclude applies only to a served folder",
    "state --files share --as-bucket 'My Pics'": "must not be reserved: use my-pics",
    "state --files share --as-bucket pics --bucket other": "--bucket: lists other, but --as-bucket makes",
    "state --files share --exclude a/b": "without a slash",
    "state --files ~/gone": "{here}/gone: the folder to serve does not exist",
    "state --files share/photos/cat.jpg": "is not a folder",
    "state --files share --config local.yaml": "is local, but --files serves a folder",
    "state --files .": "as in `bleepstore serve {here}-state --files {here}`",
    "share/photos/state --files share --read-only": "data directory is inside",
    "link/state --files share": "data directory is inside",
    "share --files share": "is also the data directory",
    ". --files share": "is inside the data directory",
    "state --files share --config link/empty.yaml": "configuration: {here}/link/empty.yaml is in a bucket",
    "state --files share --config key.yaml": "auth.key_file: {here}/share/new/users.key is in a bucket",
    "state --files share --config tls.yaml": "server.tls.key: {here}/link/cat.jpg is in a bucket",
    "state --files share --config cluster.yaml": "only a single server",
    "state --files minio": "is a MinIO data directory",
    "state --files local": "is a BleepStore data directory",
    "local --files share": "holds a local store",
    "served": "start it with `bleepstore serve {here}/served --files '/my files' --read-only`",
}


@pytest.mark.parametrize("line", MISTAKES)
def test_mistake_is_refused_with_remedy(here: Path, capsys: pytest.CaptureFixture[str], line: str) -> None:
    (here / "link").symlink_to("share/photos")
    files = {
        "local.yaml": "storage: {backend: local}",
        "link/empty.yaml": "{}",
        "key.yaml": "auth: {key_file: share/new/users.key}",
        "tls.yaml": "server: {tls: {certificate: key.yaml, key: link/cat.jpg}}",
        "cluster.yaml": "metadata: {engine: raft}",
        "minio/.minio.sys/format.json": '{"format": "xl-single"}',
        "local/metadata.db": "SQLite format 3\0",
        "local/objects/store-id": "",
        f"served/{RECORD}": json.dumps({"path": "/my files", "read_only": True}),
    }
    for name, text in files.items():
        write(here / name, text.encode())
    assert MISTAKES[line].format(here=here) in refusal(f"serve {line}", capsys)


@pytest.mark.parametrize("line", [".state --files .", "state --files old", "state --files share/../share"])
def test_harmless_place_is_accepted(here: Path, line: str) -> None:
    write(here / "old/.minio.sys/format.json", b'{"format": "fs"}')
    write(here / "bleepstore.yaml", b"{}")
    with pytest.raises(pytest.fail.Exception, match="it starts"):
        main(["serve", *line.split()])


def test_config_check_finds_data_directory_in_folder(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write(
        here / "bleepstore.yaml", b"{data_dir: share/state, storage: {backend: files, files: {path: share}}}"
    )
    assert "inside the served folder" in refusal("config check", capsys)


def test_command_keeps_folder_read_only(here: Path, server: ServerProcess) -> None:
    before = tree(here / "share")
    server.arguments = [*server.arguments, "--read-only"]
    server.start().stop()
    assert f"  folder      {here}/share\n              read-only\n" in server.log.read_text()
    writable = write(here / "writable.yaml", b"storage: {backend: files, files: {path: share}}")
    write(here / "source/photos/new.jpg")
    assert run_command("rescan", server.data, "--fix", "--config", writable).returncode in (0, 1)
    assert "read-only" in run("import", server.data, here / "source", status=1)
    assert tree(here / "share") == before


@pytest.mark.full
@pytest.mark.parametrize("was_served", [False, True])
def test_read_only_command_leaves_later_commands_writable(
    here: Path, server: ServerProcess, was_served: bool
) -> None:
    if was_served:
        server.start().stop()
    write(here / "source/photos/new.jpg")
    for mode, source in (("true", ()), ("false", (here / "source",))):
        text = f"storage: {{backend: files, files: {{path: share, read_only: {mode}}}}}"
        run("import", server.data, *source, "--config", write(here / "mode.yaml", text.encode()))
    assert (here / "share/photos/new.jpg").exists()


@pytest.mark.anyio
async def test_worker_accepts_the_database_that_another_worker_is_creating(here, monkeypatch):
    settings = Settings(
        storage=StorageSettings(backend="files"),
        sections={"storage.files": FilesSettings(path=here / "share")},
    )
    database = write(here / "data/metadata.db", b"half of the first page")
    token = directory_locks.new_token()
    with await directory_locks.admit(here / "data/metadata.db-server", token):
        monkeypatch.setenv(directory_locks.TOKEN, token)
        assert check_store(settings, database).path == here / "share"

        monkeypatch.setenv(directory_locks.TOKEN, directory_locks.new_token())
        with pytest.raises(ConfigError, match="does not serve a folder"):
            check_store(settings, database)


WRAPPER = """
from bleepstore.app.plugins.hooks import Hooks
from bleepstore.storage.forwarding import ForwardingBackend

def with_wrapper(self, name, *arguments, original=Hooks.all, **options):
    if name == "storage_wrappers":
        return [lambda storage, metadata: ForwardingBackend(storage)]
    return original(self, name, *arguments, **options)

Hooks.all = with_wrapper
"""


@pytest.mark.full
def test_storage_wrapper_around_folder_is_refused(here: Path, server: ServerProcess) -> None:
    before = tree(here / "share")
    server.prelude = WRAPPER
    with pytest.raises(RuntimeError, match="ForwardingBackend wraps the served folder"):
        server.start()
    assert tree(here / "share") == before


@pytest.mark.full
def test_store_of_another_kind_is_refused(
    here: Path, server: ServerProcess, capsys: pytest.CaptureFixture[str]
) -> None:
    server.start().stop()
    assert "remove the real files" in server.log.read_text()
    assert "--claim" not in run("serve", here / "second", "--files", here / "share", "--port", 0, status=2)
    (server.data / RECORD).unlink()  # a gateway to a cloud has the same files now
    assert main(["serve", "data", "--files", "share"]) == 2
    assert "not serve a folder" in capsys.readouterr().err
    (server.data / RECORD).write_text("{}")
    server.start()


@pytest.mark.full
def test_start_without_files_option_warns_and_can_be_undone(here: Path, server: ServerProcess) -> None:
    before = tree(here / "share")
    arguments = server.arguments
    server.arguments = ["serve", str(here / "share"), "--port", "0", "--console-address", "off"]
    server.start().stop()
    assert re.search("has photos/, .*not serve", server.log.read_text())
    assert "move metadata.db*, objects and status out" in run(*arguments, status=2)
    (here / "moved").mkdir()
    for pattern in ("metadata.db*", "objects", "status"):
        for path in list((here / "share").glob(pattern)):
            path.rename(here / "moved" / path.name)
    assert tree(here / "share") == before
    server.arguments = arguments
    server.start()


@pytest.mark.full
def test_second_writable_server_prints_only_its_refusal(here: Path, server: ServerProcess) -> None:
    server.start()
    run("backup", server.data, here / "backup")
    run("restore", here / "second", here / "backup")
    output = run("serve", here / "second", *server.arguments[2:], status=2)
    last = output.splitlines()[-1]
    assert last.startswith(f"bleepstore: {here / 'share'} ")
    assert "already served" in last
    assert "writable server" in last
    assert last.endswith("with --read-only")


@pytest.mark.full
def test_steps_in_refusal_of_salvage_run_as_printed(here: Path, server: ServerProcess) -> None:
    server.start().stop()
    run("backup", server.data, here / "saved")
    text = run_command("salvage", server.data, here / "new").stderr
    restore, unmark, serve = map(shlex.split, re.findall("`([^`]+)`", text))
    run(*restore[1:])
    (here / "new").rename(here / "restored")
    assert unmark[:-1] == ["rm", "-r"]
    shutil.rmtree(unmark[-1])
    new = ServerProcess(here, arguments=[*serve[1:], "--port", "0", "--console-address", "off"])
    try:
        new.start()
    finally:
        new.kill()


@pytest.mark.full
def test_refusal_of_salvage_for_a_gateway_names_only_the_new_directory(here: Path) -> None:
    write(here / "old/metadata.db")
    write(here / "c.yaml", b"storage: {backend: aws, aws: {bucket: b, endpoint_url: 'http://127.0.0.1:0'}}")
    text = run("salvage", here / "old", here / "new", "--config", here / "c.yaml", status=2)
    assert f"import --claim {here}/new --config {here}/c.yaml`" in text
    assert f"{here}/old" not in text
