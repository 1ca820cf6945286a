"""``bleepstore import STORE MINIO_DIR`` with volumes that the real MinIO wrote."""

from __future__ import annotations

import errno
import hashlib
import json
import re
import shutil
import signal
import sqlite3
import struct
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from tests.faults.durability.disk_faults import DiskFaults
from tests.features.from_minio.mc_program import Mc
from tests.features.from_minio.volume_traffic import (
    Clients,
    read_objects,
    read_settings,
    versions,
    write_objects,
)
from tests.support.accounts import FIRST
from tests.support.cluster.cluster_nodes import running
from tests.support.commands import run_command
from tests.support.emulators import aws
from tests.support.emulators.faulty_http import Faults, listening
from tests.support.encryption import key_file
from tests.support.forking import Warm, fork
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.stored_versions import Command
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

MEASURED = """
import re, sys
from pathlib import Path
from bleepstore.cli.main import main
assert main(sys.argv[1:]) == 0
print(re.search(r"VmHWM:\\s*(\\d+)", Path("/proc/self/status").read_text())[1])
"""
"""Runs a command, and prints its peak memory in KiB."""
BEFORE_WRITE = """
import os, signal
from bleepstore_transfer.plugin_sources.{module} import {owner}
original = {owner}.{method}
async def replacement(self, *arguments):
    item = arguments and arguments[-1]
    if {condition}:
        {action}
    return await original(self, *arguments)
{owner}.{method} = replacement
"""
WITH_LEGAL_HOLDS = """
from dataclasses import replace
from bleepstore.metadata import Lock
from bleepstore_transfer.plugin_sources import bucket_import
items_of = bucket_import.items_of
def held(item):
    return replace(item, original=replace(item.original, lock=Lock(hold=True)))
bucket_import.items_of = lambda *arguments: [*map(held, items_of(*arguments))]
"""
"""MinIO cannot lock a version ``null``, but the source of another plugin may."""
ROOT_KEYS = {"MINIO_ROOT_USER": FIRST.access_key, "MINIO_ROOT_PASSWORD": FIRST.secret_key}
WITH_KEYS = f"import os; os.environ.update({aws.KEYS!r})"
KILL = "os.kill(os.getpid(), signal.SIGKILL)"
CLIENT = "from tests.support.wire.s3_client import S3Client"
AT_NULL_VERSION = "(item.bucket, item.key) == ('versioned', 'null-only')"


@dataclass(frozen=True)
class Volume:
    path: Path
    objects: dict[str, list[dict[str, Any]]]
    """The objects as MinIO served them. The same is true of ``settings``."""
    settings: dict[str, Any]

    def copy(self, folder: Path) -> Path:
        return shutil.copytree(self.path, folder / "volume")

    def assert_served_by(self, server: ServerProcess, *, was_running: bool = False) -> None:
        """``was_running``: during the import, so that the versions ``null`` of ``versioned`` got ids."""
        with closing(Clients(server.port)) as s3:
            objects = read_objects(s3)
            assert read_settings(s3) == self.settings
        for path, history in self.objects.items():
            for here, there in zip(objects[path], history, strict=True):
                if was_running and path.startswith("versioned/") and there["VersionId"] == "null":
                    assert here["VersionId"] != "null"
                    here["VersionId"] = "null"
        assert_same_objects(objects, self.objects)


def assert_same_objects(actual: dict[str, Any], expected: dict[str, Any]) -> None:
    assert actual.keys() == expected.keys()
    for path, history in expected.items():
        # Versions of the same millisecond get distinct dates. Only MinIO lists milliseconds.
        has_dates = len({version["LastModified"] for version in history}) == len(history)
        ignored = {} if has_dates else {"last-modified": ""}
        for here, there in zip(actual[path], history, strict=True):
            dates = [{"LastModified": has_dates and one["LastModified"][:19]} for one in (here, there)]
            assert here | ignored | dates[0] == there | ignored | dates[1], path


def write_volume(folder: Path, count: int) -> Volume:
    with aws.minio(folder) as minio, closing(Clients(urlsplit(minio.url).port)) as s3:
        write_objects(s3, count)
        Mc(folder / "mc", minio.url)("quota", "set", "s3/empty", "--size", "1KiB")
        return Volume(folder / "data", read_objects(s3), read_settings(s3))


@pytest.fixture(scope="module")
def volume(tmp_path_factory: pytest.TempPathFactory) -> Volume:
    return write_volume(tmp_path_factory.mktemp("minio"), 100)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path / "server")
    yield server
    server.kill()


@contextmanager
def clients(server: ServerProcess) -> Iterator[Clients]:
    with closing(Clients((server if server.process else server.start()).port)) as s3:
        yield s3


def run_import(server: ServerProcess, *arguments: object, status: int = 0, prelude: str = "") -> str:
    return Command(server, "import", then=arguments, prelude=prelude).finish(status)


def before_version(condition: str, action: str) -> str:
    """A prelude that acts before the import writes a version, which is ``item``."""
    where = {"module": "version_writer", "owner": "VersionWriter", "method": "write"}
    return BEFORE_WRITE.format(**where, condition=condition, action=action)


def files(folder: Path) -> dict[Path, object]:
    return {
        path: (path.stat().st_ctime_ns, path.is_file() and hashlib.sha256(path.read_bytes()).digest())
        for path in (folder, *folder.rglob("*"))
    }


def database(server: ServerProcess) -> list[str]:
    with closing(sqlite3.connect(server.directory / "data/metadata.db")) as connection:
        return list(connection.iterdump())


def peak_memory(store: Path, volume: Volume) -> int:
    command = [sys.executable, "-c", MEASURED, "import", store, volume.path]
    done = subprocess.run(command, env=environment(), capture_output=True, text=True, cwd=volume.path.parent)
    assert done.returncode == 0, done.stdout + done.stderr
    return int(done.stdout.split()[-1])


@pytest.mark.timeout(900)
def test_ten_thousand_objects_read_the_same_and_need_no_more_memory(volume, server, tmp_path):
    large = write_volume(tmp_path / "minio", 10_000)
    assert sum(map(len, large.objects.values())) >= 10_000
    peaks = peak_memory(tmp_path / "small", volume), peak_memory(server.directory / "data", large)
    assert peaks[1] < peaks[0] + 20 * 1024, peaks  # the caches of SQLite fill
    large.assert_served_by(server.start())  # the import had other keys


def test_import_into_running_server_leaves_volume_unchanged_and_second_run_changes_nothing(volume, server):
    before = files(volume.path)
    *_, summary, verdict = run_import(server.start(), volume.path, "--verify").splitlines()
    assert summary.endswith(": clean")
    assert verdict.startswith("source and copy are identical")
    volume.assert_served_by(server, was_running=True)
    with clients(server) as s3:
        assert s3.attempt("PUT", "/empty/too-large", bytes(2000)).code == "QuotaExceeded"
        newest, *older = (version["VersionId"] for version in volume.objects["versioned/null-between"])
        after = f"prefix=null-between&key-marker=null-between&version-id-marker={newest}"
        assert s3.ask("GET", f"/versioned?versions&{after}").body.count(b"<Version>") == len(older)
    server.stop()
    stored = database(server)
    output = run_import(server, volume.path, "--json", "--overwrite")
    (summary,) = (json.loads(line) for line in output.splitlines() if line.startswith("{"))
    assert summary["here already"] == summary["objects"] == sum(map(len, volume.objects.values()))
    assert database(server) == stored
    assert files(volume.path) == before


def test_server_command_owns_the_buckets_of_an_import_without_keys(volume, tmp_path):
    refused = run_command("server", volume.path, env=environment() | ROOT_KEYS)
    assert f"bleepstore import NEW {volume.path}" in refused.stderr
    assert run_command("import", tmp_path / "data", volume.path, cwd=tmp_path).returncode == 0
    server = ServerProcess(tmp_path, environ=ROOT_KEYS)
    server.log.touch()  # the child may open it after the first read
    server.process = fork(
        server.log, ["server", str(tmp_path / "data"), "--address", "127.0.0.1:0"], ROOT_KEYS, ""
    )
    try:
        server.wait_until_ready()
        volume.assert_served_by(server)
    finally:
        server.kill()


def test_killed_import_continues_without_duplicates(volume, server):
    where = {"module": "part_import", "owner": "PartSplitter", "method": "check_end"}
    for prelude in (
        BEFORE_WRITE.format(**where, condition=True, action=KILL),
        before_version("item.bucket == 'suspended' and item.size == 9", KILL),
        before_version("(item.bucket, item.key, item.version) == ('versioned', 'null-last', None)", KILL),
    ):
        run_import(server, volume.path, status=-signal.SIGKILL, prelude=prelude)
        with clients(server) as s3:
            assert s3.attempt("GET", "/plain?lifecycle").status == 404
        server.stop()
    run_import(server, volume.path)
    volume.assert_served_by(server.start())
    with clients(server) as s3:
        assert b"<Upload>" not in s3.ask("GET", "/locked?uploads").body


@pytest.mark.ci
def test_client_loses_no_version_while_null_versions_are_imported(volume, server):
    server.start()
    writes = "[c.ask(method, '/versioned/new', b'x') for method in ('PUT', 'PUT', 'DELETE')]"
    action = f"{CLIENT}; c = S3Client({server.port}); {writes}"
    prelude = before_version(AT_NULL_VERSION, action)

    output = run_import(server, volume.path, "--bucket", "versioned", prelude=prelude)

    listing = server.s3.list_object_versions(Bucket="versioned", Prefix="new")
    assert len(listing.get("Versions", ())) == 2
    assert "6 with new ids" in output


@pytest.mark.ci
def test_server_enables_the_versioning_that_a_killed_import_has_suspended(volume, server):
    prelude = before_version(AT_NULL_VERSION, KILL)
    run_import(server, volume.path, "--bucket", "versioned", status=-signal.SIGKILL, prelude=prelude)

    server.start()
    assert server.s3.get_bucket_versioning(Bucket="versioned")["Status"] == "Enabled"

    server.s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Suspended"})
    server.stop()
    server.start()
    assert server.s3.get_bucket_versioning(Bucket="versioned")["Status"] == "Suspended"


def test_null_version_with_a_new_id_hides_no_later_write_and_stays_deleted(volume, server):
    key = {"Bucket": "versioned", "Key": "null-only"}
    arguments = (volume.path, "--bucket", "versioned", "--prefix", "null-only")
    server.start()
    action = f"{CLIENT}; S3Client({server.port}).ask('PUT', '/versioned/null-only', b'later')"
    run_import(server, *arguments, prelude=before_version(AT_NULL_VERSION, action))
    assert server.read("versioned", "null-only") == b"later"

    _, imported = server.s3.list_object_versions(Bucket="versioned")["Versions"]
    server.s3.delete_object(**key, VersionId=imported["VersionId"])
    assert "1 deleted here" in run_import(server, *arguments)


def test_overwrite_makes_a_null_version_current_in_a_running_server(volume, server):
    s3 = server.start().s3
    s3.create_bucket(Bucket="other")
    s3.put_object(Bucket="other", Key="folder/file", Body=b"own")
    s3.put_bucket_versioning(Bucket="other", VersioningConfiguration={"Status": "Enabled"})
    arguments = (volume.path, "--bucket", "plain", "--into", "other", "--prefix", "folder/file")
    assert "changed other/folder/file" in run_import(server, *arguments, status=1)

    run_import(server, *arguments, "--overwrite", "--verify")

    assert len(server.read("other", "folder/file")) == 9
    assert server.read("other", "folder/file", VersionId="null") == b"own"
    assert "1 here already" in run_import(server, *arguments, "--overwrite")


def test_null_version_with_a_new_id_gets_its_legal_hold(volume, server):
    arguments = (volume.path, "--bucket", "versioned", "--prefix", "null-only")
    run_import(server.start(), *arguments)
    lock = {"ObjectLockEnabled": "Enabled"}
    server.s3.put_object_lock_configuration(Bucket="versioned", ObjectLockConfiguration=lock)

    run_import(server, *arguments, prelude=WITH_LEGAL_HOLDS)

    assert server.s3.head_object(Bucket="versioned", Key="null-only")["ObjectLockLegalHoldStatus"] == "ON"


def test_lock_reaches_a_copy_whose_etag_is_hidden_and_stays_released_until_overwrite(
    volume, server, tmp_path
):
    server.settings = {"encryption": {"root_key_file": str(key_file(tmp_path / "key"))}}
    s3 = server.start().s3
    s3.create_bucket(Bucket="locked")
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms"}}
    s3.put_bucket_encryption(Bucket="locked", ServerSideEncryptionConfiguration={"Rules": [rule]})
    arguments = (volume.path, "--bucket", "locked", "--prefix", "0", "--verify")
    key = {"Bucket": "locked", "Key": "0"}
    run_import(server, *arguments, prelude=WITH_LEGAL_HOLDS)
    assert s3.head_object(**key)["ObjectLockLegalHoldStatus"] == "ON"

    s3.put_object_legal_hold(**key, LegalHold={"Status": "OFF"})
    assert "incomplete locked/0" in run_import(server, *arguments, status=1, prelude=WITH_LEGAL_HOLDS)
    run_import(server, *arguments, "--overwrite", prelude=WITH_LEGAL_HOLDS)
    assert s3.head_object(**key)["ObjectLockLegalHoldStatus"] == "ON"


def test_verify_names_versions_that_were_deleted_hidden_or_added_here(volume, server):
    arguments = (volume.path, "--bucket", "versioned", "--verify")
    s3 = server.start().s3
    run_import(server, *arguments)
    oldest = volume.objects["versioned/null-between"][-1]["VersionId"]
    s3.delete_object(Bucket="versioned", Key="null-between", VersionId=oldest)
    s3.delete_object(Bucket="versioned", Key="null-only")
    for key in ("null-first", "null-marker", "own"):
        s3.put_object(Bucket="versioned", Key=key, Body=b"x")

    output = run_import(server, *arguments, status=1)

    assert set(re.findall(r"^(.+) versioned/(\S+): ", output, re.MULTILINE)) == {
        ("deleted here", "null-between"),
        ("changed", "null-only"),
        ("changed", "null-first"),
        ("extra", "null-marker"),
        ("extra", "own"),
    }
    assert output.splitlines()[-1].startswith("source and copy differ")


def test_damaged_files_are_named_and_no_older_version_becomes_current(volume, server, tmp_path):
    copy = volume.copy(tmp_path)
    newest = max(copy.glob("versioned/null-last/*/part.1"), key=lambda path: path.stat().st_mtime_ns)
    damaged = [newest, *copy.glob("plain/parts/*/part.2"), *copy.glob("versioned/null-between/*/part.1")]
    for path in damaged:
        path.write_bytes(path.read_bytes()[:-8] + bytes(8))
    cut = copy / "plain/folder/file/xl.meta"
    cut.write_bytes(cut.read_bytes()[:60])
    output = run_import(server, copy, status=1)
    for key in ("versioned/null-last", "plain/parts", "plain/folder/file", "versioned/null-between"):
        (line,) = (line for line in output.splitlines() if line.startswith(f"unreadable {key}: "))
        # One MD5 in 64 looks like the random UUID of --no-compat, and the message then names both causes.
        assert "damaged: " in line or "--no-compat, or it is damaged" in line
        assert "s3:// --endpoint" in line
    assert "held back versioned/null-last: older versions" in output
    expected = volume.objects | {"versioned/null-between": volume.objects["versioned/null-between"][:2]}
    for key in ("versioned/null-last", "plain/parts", "plain/folder/file"):
        del expected[key]
    with clients(server) as s3:
        assert_same_objects(read_objects(s3), expected)
    server.stop()
    run_import(server, volume.path)  # as after a repair
    volume.assert_served_by(server.start())


@pytest.mark.parametrize("store", [".", "store", "../link/plain/store"])
def test_store_inside_the_volume_is_refused(volume, tmp_path, store):
    copy = volume.copy(tmp_path)
    (tmp_path / "link").symlink_to(copy)
    before = files(copy)
    done = run_command("import", copy / store, copy)
    assert done.returncode == 2
    assert "never writes to its source" in done.stderr
    assert files(copy) == before


@pytest.mark.ci
@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"version": "2"}, "unknown format"),
        ({"format": "xl", "xl": {"sets": [["a", "b"]]}}, "several drives"),
    ],
)
def test_unknown_volume_is_named_and_creates_no_store(volume, tmp_path, changes, reason):
    path = tmp_path / "volume/.minio.sys/format.json"
    path.parent.mkdir(parents=True)
    path.write_text(json.dumps(json.loads((volume.path / ".minio.sys/format.json").read_text()) | changes))
    done = run_command("import", tmp_path / "store", tmp_path / "volume")
    assert done.returncode == 1
    assert reason in done.stdout
    assert "running MinIO" in done.stdout
    assert not (tmp_path / "store").exists()


def test_running_minio_and_its_encrypted_objects_are_reported(server, tmp_path):
    environ = {"MINIO_KMS_SECRET_KEY": "key:" + "a" * 43 + "="}
    with aws.minio(tmp_path / "minio", environ) as minio, closing(Clients(urlsplit(minio.url).port)) as s3:
        s3.ask("PUT", "/photos")
        s3.put("/photos/plain", 5)
        s3.set_versioning("photos", "Enabled")
        s3.put("/photos/plain", 6)
        s3.put("/photos/secret", 5, {"x-amz-server-side-encryption": "AES256"})
        output = run_import(server, tmp_path / "minio/data", status=1)
        remedy = ("s3://", "--endpoint", minio.url, "--bucket", "photos", "--replica")
        summary = run_import(server, *remedy, prelude=WITH_KEYS).splitlines()[-1]
    assert "2 here already" in summary, summary
    assert " 1 imported" in summary, summary
    assert f"MinIO is still running on it (process {minio.pid})" in output
    assert re.search(r"unreadable photos/secret: version \S+: encrypted", output)
    assert " 2 imported" in output


def test_notifications_are_copied_and_do_not_fire_for_imported_objects(server, tmp_path):
    rule = "<Queue>arn:minio:sqs::JOBS:webhook</Queue><Event>s3:ObjectCreated:*</Event>"
    queue = f"<QueueConfiguration>{rule}</QueueConfiguration>"
    document = f"<NotificationConfiguration>{queue}</NotificationConfiguration>"
    with listening(Faults(lambda _: (200, {}, b""))) as consumer:
        environ = {
            "MINIO_NOTIFY_WEBHOOK_ENABLE_JOBS": "on",
            "MINIO_NOTIFY_WEBHOOK_ENDPOINT_JOBS": consumer.endpoint,
        }
        with (
            aws.minio(tmp_path / "minio", environ) as minio,
            closing(Clients(urlsplit(minio.url).port)) as s3,
        ):
            s3.ask("PUT", "/photos")
            s3.put("/photos/imported", 5)
            s3.ask("PUT", "/photos?notification", document.encode())
        without_target = run_command("import", tmp_path / "other", tmp_path / "minio/data", cwd=tmp_path)
        assert "not copied photos: notifications" in without_target.stdout
        server.environ = environ
        run_import(
            server.start(), tmp_path / "minio/data", prelude=f"import os; os.environ.update({environ!r})"
        )
        with clients(server) as s3:
            s3.put("/photos/written", 5)
        wait_for(lambda: any(b"photos/written" in request.body for request in list(consumer.seen)), "event")
        assert not any(b"imported" in request.body for request in list(consumer.seen))


def test_file_that_changes_during_the_import_is_reported(volume, server, tmp_path):
    copy = volume.copy(tmp_path)
    prelude = before_version(True, f"os.utime({str(copy / 'plain/large/xl.meta')!r})")
    output = run_import(server, copy, "--bucket", "plain", status=1, prelude=prelude)
    assert "plain/large/xl.meta changed during the import" in output


def test_options_select_rename_and_replace(volume, server):
    count = sum(map(len, volume.objects.values()))
    assert f"{count} to import" in run_import(server, volume.path, "--dry-run")
    assert not (server.directory / "data").exists()
    assert "select it with --bucket" in run_import(server, volume.path, "--into", "other", status=2)
    assert "has no bucket absent" in run_import(server, volume.path, "--bucket", "absent", status=2)
    renamed = (volume.path, "--bucket", "plain", "--into", "other")
    assert "without --prefix copies them" in run_import(server, *renamed, "--prefix", "folder/")
    with clients(server) as s3:
        assert [entry.findtext("{*}Key") for entry in versions(s3, "other")] == ["folder/", "folder/file"]
        s3.put("/other/folder/file", 3)
        assert "changed other/folder/file" in run_import(server, *renamed, "--dry-run", status=1)
        assert s3.attempt("HEAD", "/other/large").status == 404
        run_import(server, *renamed, "--overwrite")
        assert len(s3.ask("GET", "/other/folder/file").body) == 9
        assert b"arn:aws:s3:::other/public/*" in s3.ask("GET", "/other?policy").body


@pytest.mark.ci
def test_bucket_whose_rules_would_act_on_the_import_is_postponed(volume, server):
    arguments = (volume.path, "--bucket", "plain")
    run_import(server, *arguments)
    with clients(server) as s3:
        s3.ask("DELETE", "/plain/large")
        assert re.search("postponed plain: .*lifecycle", run_import(server, *arguments, status=1))
        s3.ask("DELETE", "/plain?lifecycle")
        assert " 1 imported" in run_import(server, *arguments)
        s3.ask("GET", "/plain?lifecycle")


def test_default_encryption_applies_to_imported_objects(volume, server, tmp_path):
    server.settings = {"encryption": {"root_key_file": str(key_file(tmp_path / "key"))}}
    run_import(server, volume.path, "--verify")
    volume.assert_served_by(server.start())
    (part,) = volume.path.glob("plain/parts/*/part.1")
    sample = part.read_bytes()[100:200]
    server.kill()
    assert not any(sample in path.read_bytes() for path in server.directory.rglob("*") if path.is_file())


def test_gateway_gets_the_current_versions_and_names_the_rest(volume, server, tmp_path):
    with aws.bleepstore(tmp_path / "cloud") as cloud:
        with closing(cloud.client()) as client:
            client.create_bucket(Bucket=aws.BUCKET)
        section = aws.settings(cloud, "bleepstore", bucket=aws.BUCKET, region="us-east-1")
        server.settings = {"storage": {"backend": "aws", "aws": section}}
        server.environ = aws.KEYS
        output = run_import(server, volume.path, status=1, prelude=WITH_KEYS)
        assert "not copied versioned: older versions" in output
        assert "incomplete locked/parts" in output
        summary = run_import(server, volume.path, status=1, prelude=WITH_KEYS).splitlines()[-1]
        assert " imported" not in summary
        assert " incomplete" in summary
        with clients(server) as s3:
            served = read_objects(s3)

    def current(objects: dict[str, Any]) -> dict[str, Any]:
        newest = {path: history[0] for path, history in objects.items() if "etag" in history[0]}
        return {path: (one["etag"], one["sha256"], one.get("parts")) for path, one in newest.items()}

    assert current(served) == current(volume.objects)


def test_import_on_one_node_is_served_by_another(volume, tmp_path):
    with running(tmp_path, None) as nodes:
        Command(nodes[0], "import", then=[volume.path]).finish()
        volume.assert_served_by(nodes[1], was_running=True)


def test_import_continues_after_a_full_disk(volume, server, tmp_path):
    faults = DiskFaults(tmp_path, server.directory / "data")
    run_import(server, volume.path, "--bucket", "empty")
    numbers = struct.pack("3i", errno.ENOSPC, errno.ENOSPC, 0)  # as DiskFaults.failing writes them
    fill = f"os.write(os.open(os.environ['DISK_FAULTS'], os.O_WRONLY), {numbers!r})"
    prelude = before_version("item.key == 'large'", fill)
    with closing(Warm(faults.environment)) as warm:
        output = Command(server, "import", then=[volume.path], prelude=prelude, warm=warm).finish(2)
    assert "full" in output or "space" in output
    run_import(server, volume.path)
    volume.assert_served_by(server.start())
