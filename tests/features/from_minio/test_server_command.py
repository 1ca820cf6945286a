"""``bleepstore server`` as a process: its log, buckets, CORS, key file, and other commands next to it."""

import http.client
import json
import os
import shutil
import signal
import stat
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.exceptions import ClientError

from tests.support.accounts import Account
from tests.support.certificates import Authority
from tests.support.forking import fork
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

ROOT = Account("minioadmin", "minioadmin")
KEYS = {"MINIO_ACCESS_KEY": ROOT.access_key, "MINIO_SECRET_KEY": ROOT.secret_key}
LOOPBACK = {"BLEEPSTORE_SERVER_HOST": "127.0.0.1"}
SHOP = "https://shop.example"


def wait_for_log(server: ServerProcess, text: str) -> str:
    wait_for(lambda: server.log_lines(text), server.log_tail)
    return server.log.read_text()


@contextmanager
def running(directory: Path, *arguments: str, settings: Any = None, **more: str) -> Iterator[ServerProcess]:
    environ = {**KEYS, **LOOPBACK, "BLEEPSTORE_RUN_FILE": str(directory / "run.json"), **more}
    server = ServerProcess(directory, environ=environ, settings=settings or {})
    server.arguments = ["server", *arguments, str(server.data), "--address", ":0"]
    server.prelude = "import signal; signal.signal(signal.SIGHUP, signal.SIG_IGN)"  # as without a terminal
    try:
        server.start()
        wait_for_log(server, "bleepstore: API: " if "--json" not in arguments else '"API: ')
        yield server
        assert server.stop() == 0
        assert not (directory / "run.json").exists()
    finally:
        server.kill()


def command(directory: Path, *arguments: object, prelude: str = "", **environ: str) -> tuple[int, str]:
    """Exit code and output of a command with the run file of the server in ``directory``."""
    log = directory / "command.log"
    log.write_text("")
    environ = {**LOOPBACK, "BLEEPSTORE_RUN_FILE": str(directory / "run.json"), **environ}
    process = fork(log, [*map(str, arguments)], environ, prelude)
    try:
        return process.wait(), log.read_text()
    finally:
        process.kill()


def client(server: ServerProcess, keys: Account = ROOT) -> Any:
    pair = {"aws_access_key_id": keys.access_key, "aws_secret_access_key": keys.secret_key}
    return closing(boto3.client("s3", endpoint_url=server.url, region_name="us-east-1", **pair))


def buckets(server: ServerProcess, keys: Account = ROOT) -> list[str]:
    with client(server, keys) as s3:
        return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def send(
    server: ServerProcess, method: str, path: str, headers: Mapping[str, str]
) -> http.client.HTTPResponse:
    with closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=PATIENCE)) as connection:
        connection.request(method, path, headers=dict(headers))
        response = connection.getresponse()
        response.read()
        return response


def preflight(server: ServerProcess, path: str, origin: str) -> http.client.HTTPResponse:
    requested = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "content-type,x-a"}
    return send(server, "OPTIONS", path, {"Origin": origin, **requested})


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    directory = tmp_path_factory.mktemp("server")
    for name in ("images/prefix", "objects", "lost+found", "Not_Valid", "filled", "kept"):
        (directory / "data" / name).mkdir(parents=True)
    (directory / "data/filled/file").touch()
    (directory / "data/kept/.gitkeep").touch()
    with running(
        directory,
        *("--ftp", "hidden-option", "--anonymous"),
        BLEEPSTORE_SERVER_WORKERS="2",
        MINIO_IDENTITY_OPENID_CLIENT_SECRET="hidden-variable",
        MINIO_API_CORS_ALLOW_ORIGIN=f"{SHOP}, https://*.test?.example",
    ) as server:
        yield server


def test_several_workers_log_each_notice_once_and_no_values(shared: ServerProcess) -> None:
    log = shared.log.read_text()
    assert log.count("no effect here: --ftp, --anonymous, MINIO_IDENTITY_OPENID_CLIENT_SECRET;") == 1
    assert log.count("key file for users") == 1
    assert "hidden" not in log


def test_empty_folders_become_buckets_and_others_are_reported(shared: ServerProcess) -> None:
    assert buckets(shared) == ["images", "kept", "objects"]
    log = shared.log.read_text()
    assert "valid bucket names: Not_Valid\n" in log
    assert "because they contain files: filled;" in log
    content = os.urandom(200_000)
    with client(shared) as s3:
        s3.put_object(Bucket="objects", Key="blobs", Body=content)
        assert s3.get_object(Bucket="objects", Key="blobs")["Body"].read() == content


def test_folder_after_the_start_becomes_a_bucket(shared: ServerProcess) -> None:
    (shared.data / "late").mkdir()
    wait_for(lambda: "late" in buckets(shared))
    with client(shared) as s3:
        s3.delete_bucket(Bucket="late")


@pytest.mark.full
def test_sighup_reports_no_changes(shared: ServerProcess) -> None:
    shared.process.send_signal(signal.SIGHUP)
    wait_for_log(shared, "no changed settings")


def test_commands_find_port_and_keys_in_the_run_file(shared: ServerProcess) -> None:
    assert stat.S_IMODE((shared.directory / "run.json").stat().st_mode) == 0o600
    assert command(shared.directory, "health") == (0, f"{shared.url}: ready\n")
    code, output = command(shared.directory, "admin", "usage", MINIO_ROOT_USER_FILE="absent")
    assert code == 0, output
    assert "images" in output, output


@pytest.mark.parametrize("path", ["/images/key", "/missing/key", "/"])
@pytest.mark.parametrize("origin", [SHOP, "https://a.b.test1.example"])
def test_listed_origin_passes_preflight_and_reads_errors(
    shared: ServerProcess, path: str, origin: str
) -> None:
    allowed = preflight(shared, path, origin)
    assert allowed.status == 200
    assert allowed.headers["access-control-allow-origin"] == origin
    assert allowed.headers["access-control-allow-methods"] == "PUT"
    assert allowed.headers["access-control-allow-headers"] == "content-type, x-a"
    refused = send(shared, "GET", path, {"Origin": origin})
    assert refused.status in (403, 404)
    assert refused.headers["access-control-allow-origin"] == origin
    assert refused.headers["access-control-allow-credentials"] == "true"
    assert "ETag" in refused.headers["access-control-expose-headers"]


def test_other_origin_gets_no_cors_headers(shared: ServerProcess) -> None:
    origin = f"{SHOP}.other.example"
    assert preflight(shared, "/images/key", origin).status == 403
    assert "access-control-allow-origin" not in send(shared, "GET", "/images/key", {"Origin": origin}).headers


def test_reply_without_origin_varies_by_origin(shared: ServerProcess) -> None:
    with client(shared) as s3:
        headers = s3.head_bucket(Bucket="images")["ResponseMetadata"]["HTTPHeaders"]
    assert "Origin" in headers["vary"]
    assert "access-control-allow-origin" not in headers


def test_rules_of_a_bucket_replace_the_default_origins(shared: ServerProcess) -> None:
    with client(shared) as s3:
        with pytest.raises(ClientError, match="NoSuchCORSConfiguration"):
            s3.get_bucket_cors(Bucket="kept")
        rule = {"AllowedOrigins": ["https://own.example"], "AllowedMethods": ["PUT"], "AllowedHeaders": ["*"]}
        s3.put_bucket_cors(Bucket="kept", CORSConfiguration={"CORSRules": [rule]})
    assert preflight(shared, "/kept/key", "https://own.example").status == 200
    assert preflight(shared, "/kept/key", SHOP).status == 403
    assert "access-control-allow-origin" not in send(shared, "GET", "/kept/key", {"Origin": SHOP}).headers


@pytest.mark.full
def test_second_start_creates_no_buckets(tmp_path: Path) -> None:
    for name in ("deleted", "images"):
        (tmp_path / "data" / name).mkdir(parents=True)
    with running(tmp_path, "--json") as server, client(server) as s3:
        s3.delete_bucket(Bucket="deleted")
        assert preflight(server, "/images/key", "https://any.example").status == 200
    assert all(json.loads(line)["message"] for line in server.log.read_text().splitlines())
    with running(tmp_path, "--quiet") as server:
        assert buckets(server) == ["images"]
        assert "Ctrl-C" not in server.log.read_text()


@pytest.mark.full
def test_certs_dir_turns_on_https(tmp_path: Path) -> None:
    authority = Authority.issue(tmp_path)
    authority.certificate.rename(tmp_path / "public.crt")
    authority.key.rename(tmp_path / "private.key")
    with running(tmp_path, "-S", str(tmp_path), settings={"server": {"tls": {}}}) as server:
        assert command(tmp_path, "health") == (0, f"https://127.0.0.1:{server.port}: ready\n")
        assert command(tmp_path, "admin", "server")[0] == 0


@pytest.mark.full
def add_alice(directory: Path) -> Account:
    code, output = command(directory, "user", "add", "alice", "--rights", "admin")
    assert code == 0, output
    exports = dict(line.removeprefix("export ").split("=") for line in output.splitlines() if "=" in line)
    return Account(exports["AWS_ACCESS_KEY_ID"], exports["AWS_SECRET_ACCESS_KEY"])


@pytest.mark.parametrize("includes_keys", [True, False])
def test_start_says_whether_backups_at_a_url_have_the_key_file(tmp_path: Path, includes_keys: bool) -> None:
    key = tmp_path / "backup.key"
    target = tmp_path / "target"
    restored = tmp_path / "restored"
    target.mkdir()
    assert command(tmp_path, "key", "create", key)[0] == 0
    with running(tmp_path):
        alice = add_alice(tmp_path)

    backup = {
        "BLEEPSTORE_BACKUP_TO": target.as_uri(),
        "BLEEPSTORE_BACKUP_KEY_FILE": str(key),
        "BLEEPSTORE_BACKUP_EVERY": "1s",
        "BLEEPSTORE_BACKUP_INCLUDE_KEYS": str(includes_keys).lower(),
    }
    with running(tmp_path, **backup) as server:
        notice = server.log_lines("key file for users")[-1]
        assert ("backups at a URL include it" in notice) == includes_keys
        assert ("keep a copy" in notice) != includes_keys
        wait_for(lambda: "none yet" not in command(tmp_path, "status")[1], server.log_tail)
    shutil.rmtree(tmp_path / "data")

    code, output = command(tmp_path, "restore", restored / "data", target.as_uri(), "--key-file", key)
    assert code == 0, output
    assert ("Users cannot authenticate" in output) != includes_keys
    with running(restored) as server:
        if includes_keys:
            assert buckets(server, alice) == []
        else:
            with pytest.raises(ClientError):
                buckets(server, alice)


def test_key_file_is_left_out_of_folder_backups_and_found_by_serve(tmp_path: Path) -> None:
    data = tmp_path / "data"
    backup = tmp_path / "backup"
    restored = tmp_path / "restored/data"
    with running(tmp_path) as server:
        assert any("plain folder" in line for line in server.log_lines("keep a copy"))
        alice = add_alice(tmp_path)
        code, output = command(tmp_path, "backup", data, backup)
        assert code == 0, output
        assert f"auth.key_file: {data}/users.key" in output, output
    key = (data / "users.key").read_bytes().strip()
    assert not any(key in path.read_bytes() for path in backup.rglob("*") if path.is_file())
    assert not (tmp_path / "data.key").exists()
    assert command(tmp_path, "scrub", data)[0] == 0
    assert f"to {tmp_path}/new/users.key" in command(tmp_path, "salvage", data, tmp_path / "new")[1]
    assert f"or {restored}/users.key" in command(tmp_path, "restore", restored, backup)[1]
    shutil.copy(data / "users.key", restored)
    serve = ServerProcess(restored.parent, accounts=(ROOT,))
    try:
        assert buckets(serve.start(), alice) == []
        assert preflight(serve, "/", SHOP).status == 403
    finally:
        serve.kill()
    moved = (data / "users.key").rename(tmp_path / "moved.key")  # as the manual advises
    with running(tmp_path, BLEEPSTORE_AUTH_KEY_FILE=str(moved)) as server:
        assert buckets(server, alice) == []
        assert command(tmp_path, "user", "add", "bob", "--rights", "admin")[0] == 0
    secrets = (key, alice.secret_key.encode())
    assert not any(one in path.read_bytes() for one in secrets for path in data.rglob("*") if path.is_file())
    assert not (data / "users.key").exists()


@pytest.mark.parametrize("files", [{}, {".minio.sys/format.json": '{"format": "fs"}'}, {"metadata.db": ""}])
def test_volume_of_minio_is_refused_and_unchanged(tmp_path: Path, files: dict[str, str]) -> None:
    data = tmp_path / "data"
    (data / ".minio.sys").mkdir(parents=True)
    (data / "images").mkdir()
    for name, text in files.items():
        (data / name).write_text(text)
    before = sorted(data.rglob("*"))
    code, output = command(tmp_path, "server", data, "--address", ":0", **KEYS)
    assert code == 2, output
    assert "bleepstore import" in output, output
    assert sorted(data.rglob("*")) == before


@pytest.mark.parametrize("arguments", [("server", "--address", ":0"), ("serve", "--port", "0")])
def test_directory_of_another_user_is_refused_with_the_remedy(tmp_path: Path, arguments: tuple[str]) -> None:
    owner = tmp_path.stat()
    other_user = "import os; os.getuid = os.getgid = lambda: 54321; os.access = lambda *_, **__: False"
    code, output = command(tmp_path, *arguments, tmp_path, prelude=other_user, **KEYS)
    assert code == 2, output
    assert f"chown -R 54321:54321 {tmp_path}`" in output, output
    assert f'user: "{owner.st_uid}:{owner.st_gid}"' in output
