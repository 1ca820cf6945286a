"""What other commands say about backups at a URL, and an installation without their backend."""

import subprocess

import pytest

from tests.support.commands import run
from tests.support.encryption import key_file
from tests.support.partial_installation import KERNEL, install_only
from tests.support.shell import environment

pytestmark = pytest.mark.full


@pytest.mark.system
def test_missing_backend_fails_config_check_and_backup_but_no_other_command(store, tmp_path):
    python = install_only(tmp_path / "kernel", *KERNEL)
    store.url, store.section = "s3://offsite/store", {"aws": {"endpoint_url": "http://127.0.0.1:1"}}

    def partial(*words):
        line = [python, "-m", "bleepstore", *words, "--config", store.configure()]
        done = subprocess.run(line, env=environment(), capture_output=True, text=True, check=False)
        return done.returncode, done.stdout + done.stderr

    for words in (("config", "check"), ("backup", store.data, store.url)):
        status, output = partial(*words)
        assert status == 2
        assert "s3:// needs the backend aws: pip install" in output.splitlines()[-1]
    assert partial("scrub", store.data)[0] == 0
    status, output = partial("presign", "s3://photos/small", "--endpoint", "http://127.0.0.1:1")
    assert (status, "aws:" in output) == (0, False), output


def test_rotation_and_rekey_name_the_backups_only_if_there_are_some(store, tmp_path):
    root = {"BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE": str(key_file(tmp_path / "root.key"))}
    assert "backup" not in run("rekey", store.data, environ=root)
    assert "backup" not in run("key", "rotate", store.data, environ=root)
    store.run("backup", store.data, store.url, environ=root)
    assert "keep the old keys until they expire" in run("key", "rotate", store.data, environ=root)
    assert "sends the rewritten versions again" in run("rekey", store.data, environ=root)


def test_rotation_warns_if_the_root_key_encrypts_the_backups(store):
    root = {"BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE": str(store.key)}
    assert "has a root key of the store" in store.run("key", "rotate", store.data, environ=root)


def test_backup_to_a_folder_says_what_the_key_is_for(store, tmp_path):
    assert f"{store.key}, for the backups at a URL" in store.run("backup", store.data, tmp_path / "copy")
