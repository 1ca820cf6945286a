"""``bleepstore disks``, ``disks add`` and ``disks forget``, as an operator runs them."""

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest
from bleepstore_backend_local.disks.disk_list import read_list, write_list
from bleepstore_backend_local.disks.list_changes import identity

from tests.faults.disks.disk_server import content, files_on, lose, move_file, root_of
from tests.faults.disks.loop_disk import MB
from tests.support.cluster.cluster_commands import wait_until_green
from tests.support.cluster.cluster_nodes import client, running
from tests.support.commands import run_command
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.status_client import problems
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system
NOBODY = 65534


@pytest.fixture
def server(tmp_path):
    server = ServerProcess(tmp_path).start()
    yield server
    server.kill()


def disks(server, *arguments, code=0, **options):
    action = arguments[:1] if arguments[:1] in (("add",), ("forget",), ("list",)) else ()
    words = (*action, server.directory / "data", *arguments[len(action) :], "--config", server.configure())
    done = run_command("disks", *words, **options)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def added(server, name):
    (folder := server.directory / name).mkdir()
    disks(server, "add", folder)
    return folder


@contextlib.contextmanager
def writing_to(disk, *others):
    """Move the files that the block writes to ``disk``."""
    before = {other: files_on(other) for other in others}
    yield
    for other in others:
        for name in files_on(other) - before[other]:
            (disk / "blobs" / name[-2:]).mkdir(exist_ok=True)
            move_file(name, other, disk)


def test_list_shows_one_disk_then_both_then_the_missing_one(server, tmp_path):
    (only,) = json.loads(disks(server, "--json").stdout)["disks"]
    assert only["path"] == str(root_of(server))
    assert only["state"] == "active"
    assert only["missing"] is False
    (tmp_path / "second").mkdir()
    done = disks(server, "add", "second/", cwd=tmp_path)
    assert "adds no space" in done.stderr
    assert json.loads(disks(server, "list", "--json").stdout)["total"]["size"] == only["size"]
    (tmp_path / "second").rename(tmp_path / "away")
    assert server.stop() == 0
    done = run_command("disks", "data", cwd=tmp_path)
    assert done.returncode == 1
    assert done.stdout.splitlines()[2].endswith("missing: is not mounted")


@pytest.mark.full
def test_add_of_swapped_disk_names_its_own_path(server):
    second = added(server, "second")
    third = added(server, "third")
    second.rename(second.with_name("away"))
    third.rename(second)
    assert f"mount this one at {third}" in disks(server, "add", second, code=2).stderr


@pytest.mark.full
def test_list_and_forget_end_while_a_disk_hangs(server):
    second = added(server, "second")
    assert server.stop() == 0
    (second / "disk-id").unlink()
    os.mkfifo(second / "disk-id")
    quick = {**environment(), "BLEEPSTORE_STORAGE_LOCAL_DISK_TIMEOUT": "1s"}
    assert "missing: does not respond" in disks(server, env=quick, code=1).stdout
    assert "does not respond within 1 s" in disks(server, "add", second, env=quick, code=2).stderr
    assert "No objects were lost" in disks(server, "forget", second, "--yes", env=quick).stdout


@pytest.mark.full
def test_add_with_one_path_uses_the_configured_or_the_default_store(server, tmp_path):
    assert server.stop() == 0
    (tmp_path / "store.yaml").write_text("storage: {local: {root_dir: data/objects}}")
    (tmp_path / "elsewhere/second").mkdir(parents=True)
    assert (
        run_command("disks", "add", "elsewhere/second", "--config", "store.yaml", cwd=tmp_path).returncode
        == 0
    )
    (tmp_path / "data").rename(tmp_path / "elsewhere/bleepstore-data")
    assert (
        "already an active disk" in run_command("disks", "add", "second", cwd=tmp_path / "elsewhere").stdout
    )


@pytest.mark.full
def test_commands_refuse_a_gateway_and_a_missing_store(tmp_path):
    (tmp_path / "gateway.yaml").write_text("storage: {backend: aws, aws: {bucket: upstream}}")
    for arguments in ((), ("add", tmp_path), ("forget", tmp_path)):
        assert "there is no store" in run_command("disks", *arguments, cwd=tmp_path).stderr
        refused = run_command("disks", *arguments, "--config", "gateway.yaml", cwd=tmp_path)
        assert refused.returncode == 2
        assert "storage.backend: is aws" in refused.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["gateway.yaml"]


def test_forget_lists_and_records_the_lost_objects_and_the_disk_can_return(server, tmp_path):
    second = added(server, "second")
    s3 = client(server)
    odd = "a\x1b[2J\nb"
    s3.create_bucket(Bucket="photos")
    s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
    with writing_to(second, root_of(server)):
        version = s3.put_object(Bucket="photos", Key=odd, Body=content("old"))["VersionId"]
        upload = s3.create_multipart_upload(Bucket="photos", Key="film")["UploadId"]
        for number in (1, 2):
            s3.upload_part(
                Bucket="photos", Key="film", UploadId=upload, PartNumber=number, Body=content("part")
            )
    with writing_to(root_of(server), second):
        s3.put_object(Bucket="photos", Key=odd, Body=content("new"))
    assert "disks drain" in disks(server, "forget", second, "--yes", code=2).stderr
    assert "is the root_dir" in disks(server, "forget", root_of(server), "--yes", code=2).stderr
    assert "is not a disk" in disks(server, "forget", tmp_path, "--yes", code=2).stderr

    away = second.rename(tmp_path / "away")
    done = disks(server, "forget", second, code=2)
    assert "loses 1 object" in done.stderr
    assert " 1 unfinished upload" in done.stderr
    assert "--yes" in done.stderr
    assert done.stdout.splitlines()[0] == f"lost photos/a\\x1b[2J\\nb (version {version})"
    assert len(read_list(root_of(server))) == 2
    *lost, summary = map(json.loads, disks(server, "forget", second, "--yes", "--json").stdout.splitlines())
    assert [(one["key"], one["version"], one["upload"]) for one in lost] == [
        (odd, version, None),
        ("film", None, upload),
    ]
    assert "BACKUP --missing" in " ".join(summary["messages"])
    status = run_command("status", "--config", server.configure(), "--endpoint", server.url).stdout
    # The running server also searches for the lost files, so either of the two may have written the cause.
    assert status.count("cannot be read: its file") == 2
    assert "disk-missing" not in status

    assert "are available again" in disks(server, "add", away).stdout
    assert s3.get_object(Bucket="photos", Key=odd, VersionId=version)["Body"].read() == content("old")
    s3.close()


def test_forget_records_the_cause_and_the_search_for_lost_files_keeps_it(server):
    # The third disk stays, because a store with only its data directory does not search.
    second = added(server, "second")
    third = added(server, "third")
    server.s3.create_bucket(Bucket="photos")
    with writing_to(second, third, root_of(server)):
        server.s3.put_object(Bucket="photos", Key="forgotten", Body=content("forgotten"))
    with writing_to(third, second, root_of(server)):
        server.s3.put_object(Bucket="photos", Key="removed", Body=content("removed"))
    assert server.stop() == 0
    lose(second)
    disks(server, "forget", second, "--yes")

    # Only the server's search finds this loss, so its problem shows that the search has run.
    (name,) = files_on(third)
    (third / "blobs" / name[-2:] / name).unlink()
    server.start()
    wait_for(lambda: "photos/removed" in [problem["subject"] for problem in problems(server)])

    texts = {problem["subject"]: problem["text"] for problem in problems(server, "damaged-object")}
    assert "abandoned" in texts["photos/forgotten"]
    assert "missing or damaged" in texts["photos/removed"]


def test_forget_with_another_missing_disk_needs_both_if_objects_are_lost(server):
    second = added(server, "second")
    third = added(server, "third")
    s3 = client(server)
    s3.create_bucket(Bucket="photos")
    with writing_to(third, second, root_of(server)):
        s3.put_object(Bucket="photos", Key="a", Body=content("a"))
    s3.close()
    for disk in (second, third):
        lose(disk)
    assert f"--also {third}" in disks(server, "forget", second, "--yes", code=2).stderr
    assert "lost photos/a\n" in disks(server, "forget", second, "--also", third, "--yes").stdout


@pytest.mark.full
def test_forget_of_drained_disks_asks_nothing_and_clears_the_mark(server, tmp_path):
    second = added(server, "second")
    third = added(server, "third")
    root = root_of(server)
    first, *further = read_list(root)
    write_list(root, [first, *(replace(disk, state="drained") for disk in further)])
    lose(third)
    disks(server)
    disks(server, "forget", third)
    (tmp_path / "link").symlink_to(second)
    assert "one disk again" in disks(server, "forget", "link/", cwd=tmp_path).stdout
    assert not list(second.iterdir())


def test_store_has_format_2_only_while_it_has_a_further_disk(server, tmp_path):
    assert server.stop() == 0
    (tmp_path / "used").mkdir()
    (tmp_path / "used/file").touch()

    disks(server)
    disks(server, "add", tmp_path / "used", code=2)
    assert identity(root_of(server))[1] == 1

    second = added(server, "second")
    assert identity(root_of(server))[1] == 2

    disks(server, "forget", second)
    assert identity(root_of(server))[1] == 1


def fill(path):
    """Leave no free block."""
    for size in (1024 * 1024, 4096, 4096):
        with contextlib.suppress(OSError), path.open("ab", buffering=0) as file:
            while file.write(bytes(size)):
                pass
    assert shutil.disk_usage(path).free < 4096


@pytest.mark.full
@pytest.mark.parametrize("is_running", [True, False], ids=["running", "stopped"])
def test_add_works_while_the_first_disk_has_no_free_block(loop_disk, tmp_path, is_running):
    first = loop_disk("data", 64 * MB)
    second = loop_disk("second", 200 * MB)
    server = ServerProcess(tmp_path).start()
    try:
        with contextlib.closing(client(server)) as s3:
            s3.create_bucket(Bucket="photos")
            s3.put_object(Bucket="photos", Key="a", Body=content("a"))
        assert is_running or server.stop() == 0
        fill(first.folder / "filler")
        assert not disks(server, "add", second.folder).stderr
        assert [disk["missing"] for disk in json.loads(disks(server, "--json").stdout)["disks"]] == [
            False,
            False,
        ]
    finally:
        server.kill()


def test_add_refuses_read_only_disk_and_bind_mount_of_a_listed_disk(loop_disk, server, tmp_path):
    disk = loop_disk("second", 16 * MB).folder
    bound = tmp_path / "bound"
    subprocess.run(["mount", "-o", "remount,ro", disk], check=True)
    assert "read-only file system" in disks(server, "add", disk, code=2).stderr
    subprocess.run(["mount", "-o", "remount,rw", disk], check=True)
    disks(server, "add", disk)
    bound.mkdir()
    subprocess.run(["mount", "--bind", disk, bound], check=True)
    try:
        assert "under another path" in disks(server, "add", bound, code=2).stderr
    finally:
        subprocess.run(["umount", bound], check=True)


@pytest.mark.full
def test_commands_of_root_create_only_files_of_the_servers_user(server):
    if os.geteuid() != 0:
        pytest.skip("files of another user need root")
    assert server.stop() == 0
    with tempfile.TemporaryDirectory() as name:
        top = Path(name)
        top.chmod(0o755)
        data = shutil.copytree(server.directory / "data", top / "data")
        subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", data], check=True)
        (top / "private").mkdir(mode=0o700)
        for folder in ("second", "third", "private/disk"):
            (top / folder).mkdir()
        assert "cannot reach it" in run_command("disks", "add", data, top / "private/disk").stderr
        assert (top / "private/disk").stat().st_uid == 0
        shutil.rmtree(top / "private")
        for folder in ("second", "third"):
            assert run_command("disks", "add", data, top / folder).returncode == 0
        shutil.rmtree(top / "third")
        done = run_command("disks", "forget", data, top / "third", "--yes")
        assert done.returncode == 0, done.stderr
        assert {(path.stat().st_uid, path.stat().st_gid) for path in top.rglob("*")} == {(NOBODY, NOBODY)}


@pytest.mark.full
def test_forget_on_a_node_lists_only_what_no_node_has_and_list_needs_no_quorum(tmp_path):
    with running(tmp_path, None) as nodes, contextlib.closing(client(nodes[0])) as s3:
        node, *others = nodes
        wait_until_green(node)
        second = added(node, "second")
        dead = added(node, "dead")
        s3.create_bucket(Bucket="photos")
        with writing_to(dead, second, root_of(node)):
            s3.put_object(Bucket="photos", Key="gone", Body=content("gone"))
        (name,) = files_on(dead)
        with writing_to(dead, second, root_of(node)):
            s3.put_object(Bucket="photos", Key="kept", Body=content("kept"))
        wait_for(lambda: not any(one.in_flight() for one in nodes), "complete copies")
        lose(dead)
        for other in others:
            (root_of(other) / "blobs" / name[-2:] / name).unlink(missing_ok=True)
        output = disks(node, "forget", dead, "--yes").stdout
        assert [line for line in output.splitlines() if line.startswith("lost ")] == ["lost photos/gone"]
        assert "from the other nodes" in output
        for other in others:
            other.kill()
        assert str(second) in disks(node).stdout
        added(node, "third")
