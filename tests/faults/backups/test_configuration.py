"""What other commands say about backups at a URL, and an installation without their backend."""

import re
import subprocess

import pytest

from tests.support.partial_installation import KERNEL, install_only
from tests.support.repository import ROOT
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.status_client import problems
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full


@pytest.mark.system
def test_missing_backend_fails_config_check_and_backup_but_no_other_command(store, tmp_path):
    python = install_only(tmp_path / "kernel", *KERNEL)
    store.url = "s3://offsite/store"
    store.section = {"aws": {"endpoint_url": "http://127.0.0.1:1"}}

    def partial(*words):
        line = [python, "-m", "bleepstore", *words, "--config", store.configure()]
        done = subprocess.run(line, env=environment(), capture_output=True, text=True, check=False)
        return done.returncode, done.stdout + done.stderr

    for words in (("config", "check"), ("backup", store.data, store.url)):
        status, output = partial(*words)
        assert status == 2
        assert re.search("s3:// .*backend aws.*pip install", output.splitlines()[-1])
    assert partial("scrub", store.data)[0] == 0
    status, output = partial("presign", "s3://photos/small", "--endpoint", "http://127.0.0.1:1")
    assert status == 0, output
    assert "aws:" not in output, output


@pytest.mark.ci
def test_rotation_warns_if_the_root_key_encrypts_the_backups(store):
    root = {"BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE": str(store.key)}
    output = store.run("key", "rotate", store.data, environ=root)
    assert "store's root keys" in output
    assert "remove this key" in output


@pytest.mark.system
@pytest.mark.parametrize(
    ("has_key", "cause"), [(False, "No such file"), (True, "file:// needs the backend files: pip install")]
)
def test_server_with_only_variables_serves_without_key_or_backend(store, tmp_path, has_key, cause):
    variables = {"BLEEPSTORE_BACKUP_TO": store.url, "BLEEPSTORE_BACKUP_KEY_FILE": str(store.key)}
    server = ServerProcess(tmp_path / "server", environ=variables, workers=2)
    if has_key:
        server.python = install_only(tmp_path / "kernel", *KERNEL)
    else:
        store.key.unlink()
    try:
        server.start().s3.create_bucket(Bucket="photos")
        (problem,) = wait_for(lambda: problems(server, "backup-failed"))
        assert cause in str(problem)
    finally:
        server.stop()


def test_permissions_in_the_manual_are_enough(store, tmp_path):
    page = (ROOT / "docs/operate/backup.md").read_text()
    on_bucket, *on_files = re.findall(r"`(s3:\w+)`", page.split("**Permissions.**")[1].split("\n- ")[0])
    statements = [
        {"Effect": "Allow", "Action": on_bucket, "Resource": "arn:aws:s3:::offsite"},
        {"Effect": "Allow", "Action": on_files, "Resource": "arn:aws:s3:::offsite/store/*"},
    ]
    keys = {"access_key": "backups", "secret_key": "the-secret-of-backups"}
    users = [{**keys, "policy": {"Version": "2012-10-17", "Statement": statements}}]
    offsite = ServerProcess(tmp_path / "offsite", settings={"users": users}, buckets=["offsite"])
    try:
        store.url = "s3://offsite/store"
        store.section = {"aws": {"endpoint_url": offsite.start().url, "region": "us-east-1", **keys}}
        store.back_up()
        store.put({"photos/in-parts": bytes(20_000_000)})
        store.back_up()
        store.run("backups", "remove", "1", "--yes")
        store.run("backups", "check")
    finally:
        offsite.stop()
