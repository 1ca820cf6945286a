"""Problems, metrics, the admin API, the commands and the console show each disk."""

import asyncio
import json
import os
import subprocess
from dataclasses import replace
from pathlib import Path

import httpx
import pytest
import yaml
from bleepstore.terminal import CommandFailed
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disks.disk_list import locked_list, write_list
from bleepstore_backend_local.disks.drain_progress import DrainProgress, write_progress
from bleepstore_backend_local.disks.list_changes import identity
from bleepstore_backend_local.disks.moving.mover_lock import mover_lock
from jsonschema import Draft202012Validator

from tests.faults.disks.disk_server import files_on, root_of
from tests.faults.disks.loop_disk import MB
from tests.features.from_minio.mc_program import Mc
from tests.support.accounts import FIRST, SECOND, Account
from tests.support.cluster.cluster_nodes import running
from tests.support.commands import run_command
from tests.support.minio_admin import minio_admin
from tests.support.query_calls import connect
from tests.support.repository import ROOT
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.status_client import (
    call,
    problems,
    status,
    status_command,
    wait_for_problem,
    wait_until_resolved,
)
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.system

API = yaml.safe_load((ROOT / "schemas" / "admin-api.openapi.yaml").read_text())


@pytest.fixture
def server(tmp_path):
    server = ServerProcess(tmp_path, workers=2, settings={"metadata": {"durability": "relaxed"}})
    try:
        yield server.start()
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


def added(server, folder):
    folder.mkdir(exist_ok=True)
    add_disk(root_of(server), folder)
    return folder


def get(server, path):
    return httpx.get(server.url + path, timeout=PATIENCE, trust_env=False)


def metrics(server):
    lines = get(server, "/_bleepstore/metrics").text.splitlines()
    samples = (line.rpartition(" ") for line in lines if line.startswith("bleepstore_disk_"))
    return {name.removeprefix("bleepstore_disk_"): float(value) for name, _, value in samples}


def admin_server(server):
    keys = {"BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key}
    return run_command("admin", "server", "--endpoint", server.url, env=environment() | keys).stdout


def console_page(server, account=FIRST):
    with httpx.Client(
        base_url=server.console, headers={"Origin": server.console}, trust_env=False
    ) as browser:
        browser.timeout = PATIENCE
        browser.post("/sign-in", data={"access_key": account.access_key, "secret_key": account.secret_key})
        return browser.get("/server").text


def row(text, disk):
    return next(" ".join(line.split()) for line in text.splitlines() if f" {disk} " in f" {line}")


def validate(name, document):
    Draft202012Validator({**API, "$ref": f"#/components/schemas/{name}"}).validate(document)


def user_with(server, action):
    iam = connect(server.url, "iam", FIRST, attempts=20)
    name = action.replace(":", "-").replace("*", "all")
    iam.create_user(UserName=name)
    policy = {"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": action, "Resource": "*"}}
    iam.put_user_policy(UserName=name, PolicyName="rights", PolicyDocument=json.dumps(policy))
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return Account(key["AccessKeyId"], key["SecretAccessKey"])


def test_store_with_one_disk_has_no_list_of_disks(server):
    assert not {"disks", "storage_bytes"} & {*status(server)["nodes"][0], *call(server, "GET", "server")}
    assert "DISK" not in status_command(server).stdout + admin_server(server)
    assert metrics(server) == {}


@pytest.mark.full
def test_relative_root_dir_is_shown_with_its_absolute_path(server, tmp_path):
    added(server, tmp_path / "second")
    assert server.stop() == 0

    async def first_path():
        backend = LocalBackend(Path(os.path.relpath(root_of(server))))
        await backend.attach(identity(root_of(server))[0])
        try:
            return (await backend.disks())[0].path
        finally:
            await backend.stop()

    assert asyncio.run(first_path()) == str(root_of(server))


@pytest.mark.full
def test_missing_disk_is_shown_everywhere_until_it_is_back(server, tmp_path):
    disk = added(server, tmp_path / "second")
    assert status(server)["safe"]
    assert metrics(server)[f'free_bytes{{path="{disk}"}}'] > 0
    assert row(status_command(server).stdout, disk).endswith("% active")

    away = disk.rename(tmp_path / "away")
    problem = wait_for_problem(server, "disk-missing")
    assert problem["subject"] == str(disk)
    assert problem["severity"] == "critical"
    assert problem["text"].startswith(f"The disk {disk} is not mounted.")
    assert f"`bleepstore disks forget {server.data} {disk} --config " in problem["remedy"]
    assert get(server, "/_bleepstore/health/ready").status_code == 200
    for text in (status_command(server).stdout, admin_server(server)):
        assert row(text, disk) == f"{disk} - - missing: is not mounted"
    for _ in range(5):  # any worker may answer
        samples = {name: value for name, value in metrics(server).items() if str(disk) in name and value}
        assert samples == {f'state{{path="{disk}",state="active"}}': 1}
    assert metrics(server)[f'present{{path="{disk}"}}'] == 0
    validate("Status", status(server))
    validate("Server", call(server, "GET", "server"))
    assert "It is not mounted." in console_page(server)
    assert "1 drive online, 1 drive offline" in Mc(tmp_path / "mc", server.url)("admin", "info", "s3")

    away.rename(disk)
    wait_until_resolved(server)


@pytest.mark.full
def test_missing_disk_is_not_a_problem_after_it_is_forgotten(server, tmp_path):
    disk = added(server, tmp_path / "second")
    disk.rename(tmp_path / "away")
    wait_for_problem(server, "disk-missing")
    result = run_command("disks", "forget", server.directory / "data", disk, "--yes")
    assert result.returncode == 0, result.stderr
    wait_until_resolved(server)
    assert metrics(server) == {}


@pytest.mark.full
def test_absent_drained_disk_is_not_a_problem(server, tmp_path):
    disk = added(server, tmp_path / "second")
    with locked_list(root_of(server)) as (first, second):
        write_list(root_of(server), [first, replace(second, state="drained")])
    disk.rename(tmp_path / "away")
    result = status_command(server)
    assert result.returncode == 0
    assert row(result.stdout, disk) == f"{disk} - - drained"
    assert f'present{{path="{disk}"}}' not in metrics(server)


@pytest.mark.full
def test_progress_of_a_drain_is_shown_by_each_worker(server, tmp_path):
    root = root_of(server)
    with mover_lock(root) as is_mover:  # so the server does not finish the drain
        assert is_mover
        disk = added(server, tmp_path / "second")
        with locked_list(root) as (first, second):
            write_list(root, [first, replace(second, state="draining")])
        write_progress(root, second.id, DrainProgress(moved_bytes=1, left_bytes=3))
        for _ in range(5):
            samples = metrics(server)
            assert samples[f'drain_progress_ratio{{path="{disk}"}}'] == 0.25
            assert samples[f'state{{path="{disk}",state="draining"}}'] == 1
        for text in (status_command(server).stdout, admin_server(server)):
            assert row(text, disk).endswith("draining, 25% done")
        assert "25% done" in console_page(server)


@pytest.mark.full
def test_warning_for_the_first_disk_ends_by_following_its_remedies(loop_disk, tmp_path):
    loop_disk("data", 100 * MB)
    large = loop_disk("large", 400 * MB).folder
    server = ServerProcess(tmp_path, settings={"metadata": {"durability": "relaxed"}})
    try:
        s3 = connect(server.start().url, "s3", FIRST)
        s3.create_bucket(Bucket="photos")
        while not (listed := problems(server, "disk-nearly-full")):
            s3.put_object(Bucket="photos", Key=str(len(files_on(root_of(server)))), Body=bytes(4 * MB))
        assert f"`bleepstore disks add {server.data} DISK --config " in listed[0]["remedy"]
        assert run_command("disks", "add", tmp_path / "data", large).returncode == 0
        assert run_command("disks", "drain", tmp_path / "data", root_of(server)).returncode == 0
        wait_until_resolved(server)
        assert " for objects, " in status_command(server).stdout
    finally:
        server.kill()


@pytest.mark.full
def test_damaged_or_removed_list_is_a_problem_until_it_is_rebuilt(server, tmp_path):
    disk = added(server, tmp_path / "second")
    path = root_of(server) / "disks.json"
    assert status(server)["safe"]
    for spoil, fault in ((lambda: path.write_text("{"), "is damaged"), (path.unlink, "is missing")):
        spoil()
        problem = wait_for_problem(server, "disk-list-damaged")
        assert f"{path} {fault}" in problem["text"]
        assert f"`bleepstore disks add {server.data} {disk} --config " in problem["remedy"]
        assert run_command("disks", "add", server.directory / "data", disk).returncode == 0
        wait_until_resolved(server)


@pytest.mark.full
def test_read_only_disk_is_a_problem_until_it_is_writable(loop_disk, server):
    disk = loop_disk("second", 20 * MB).folder
    added(server, disk)

    def remount(mode):  # it is refused while a trial write has its file open
        wait_for(
            lambda: not subprocess.run(["mount", "-o", f"remount,{mode}", disk], check=False).returncode, mode
        )

    remount("ro")
    problem = wait_for_problem(server, "disk-unwritable")
    assert problem["text"].startswith(f"The disk {disk} ")
    assert "read-only" in problem["text"].lower()
    assert row(status_command(server).stdout, disk).endswith("active, but is read-only")
    remount("rw")
    wait_until_resolved(server)
    assert not list((disk / "tmp").iterdir())


def test_disk_that_refuses_files_is_a_problem_before_any_write_fails(server, tmp_path):
    disk = added(server, tmp_path / "second")
    (disk / "tmp").rename(disk / "other")
    problem = wait_for_problem(server, "disk-unwritable")
    assert f"disk {disk} " in problem["text"]
    assert "No such file or directory" in problem["text"]
    (disk / "other").rename(disk / "tmp")
    wait_until_resolved(server)


@pytest.mark.full
def test_disks_are_hidden_from_other_accounts_and_users(server, tmp_path):
    disk = added(server, tmp_path / "second")
    disk.rename(tmp_path / "away")
    wait_for_problem(server, "disk-missing")
    for account in (user_with(server, "s3:*"), SECOND):
        server.accounts = (account,)
        for name in ("status", "server"):
            with pytest.raises(CommandFailed, match="AccessDenied"):
                call(server, "GET", name)
        assert str(disk) not in console_page(server, account)
        refused = Mc(tmp_path / "mc", server.url, account.access_key, account.secret_key)
        assert str(disk) not in refused.attempt("admin", "info", "--json", "s3").stdout


def test_nodes_show_the_disks_of_others(tmp_path):
    with running(tmp_path, None) as nodes:
        _, new, other = nodes
        name = call(other, "GET", "server")["node"]
        disk = added(other, tmp_path / "second")
        disk.rename(tmp_path / "away")
        assert wait_for_problem(new, "disk-missing")["node"] == name
        assert row(status_command(new).stdout, disk) == f"{name} {disk} - - missing: is not mounted"
        wait_for(lambda: get(other, "/_bleepstore/health/ready").status_code == 200, "a ready node")
        page = console_page(new)
        assert f"Node {name}" in page
        assert "<td>1</td>" in page, "the weight"
        assert "It is not mounted." in page
        drives = [len(one["drives"]) for one in json.loads(minio_admin(new.url).info())["servers"]]
        assert sorted(drives) == [1, 1, 2]
        assert [node.tracebacks for node in nodes] == [[], [], []]
