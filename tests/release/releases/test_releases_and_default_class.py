"""Release 0.5 would ignore a default storage class, and cannot read policies with later actions."""

import subprocess
import sys

import pytest
from bleepstore.auth.policies.actions import ACTIONS
from bleepstore.s3.bucket.policy_level import NEW_ACTIONS

from tests.support.commands import run
from tests.support.default_classes import TIERING, default_of, set_default
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import PATIENCE


def python_of(code, *arguments):
    command = [sys.executable, *map(str, arguments)]
    return subprocess.run(command, env=environment() | code, capture_output=True, text=True, timeout=PATIENCE)


def test_each_action_that_release_0_5_lacks_needs_a_feature_level(tmp_path):
    program = "from bleepstore.auth.policies.actions import ACTIONS; print(*ACTIONS)"
    released = python_of(environment_of("75fe60f", tmp_path), "-c", program).stdout.split()
    assert ACTIONS - set(released) == NEW_ACTIONS


def test_release_0_5_refuses_store_and_backup_after_the_first_default(tmp_path):
    code = environment_of("75fe60f", tmp_path / "code")
    server = ServerProcess(tmp_path / "server")
    try:
        bucket = server.start().bucket("key")
        set_default(server.s3, bucket, "STANDARD")
        server.code = code
        assert server.restart().read(bucket, "key") == b"key"
        server.code = {}
        set_default(server.restart().s3, bucket)
        server.code = code
        with pytest.raises(RuntimeError, match="needs feature level 19"):
            server.restart()

        run("backup", server.data, tmp_path / "backup")
        server = ServerProcess(tmp_path / "restored")
        assert (
            python_of(code, "-m", "bleepstore", "restore", server.data, tmp_path / "backup").returncode == 0
        )
        server.code = code
        with pytest.raises(RuntimeError, match="needs feature level 19"):
            server.start()
        server.code = {}
        assert default_of(server.start().s3, bucket) == TIERING
    finally:
        server.kill()
