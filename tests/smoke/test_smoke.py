"""The smoke test of the AWS CLI, against two workers: one answers the S3 kit in ``tests/e2e``."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.server import ServerProcess
from tests.support.warm_program import warm_program

pytestmark = pytest.mark.system

SCRIPT = Path(__file__).with_name("smoke_test.sh")


@contextmanager
def aws_cli() -> Iterator[str]:
    """The ``aws`` command: AWS_CLI, or the one of this environment."""
    if given := os.environ.get("AWS_CLI"):
        yield given
        return
    with warm_program(Path(sys.executable).with_name("aws"), "awscli.handlers") as program:
        yield str(program)


def test_the_aws_cli_works(tmp_path: Path) -> None:
    server = ServerProcess(tmp_path, workers=2)
    try:
        server.start()
        with aws_cli() as cli:
            done = subprocess.run(
                ["bash", str(SCRIPT), server.url],
                env={**os.environ, "AWS_CLI": cli, "TMPDIR": str(tmp_path)},
                capture_output=True,
                text=True,
                timeout=900,
            )
        print(done.stdout, done.stderr)
        assert done.returncode == 0
        assert "FAIL" not in done.stdout
        assert server.stop() == 0
    finally:
        server.kill()


def test_the_script_fails_where_nothing_answers(tmp_path: Path) -> None:
    """A smoke test that cannot fail proves nothing."""
    done = subprocess.run(
        ["bash", str(SCRIPT), "http://127.0.0.1:1"],
        env={**os.environ, "AWS_CLI": "false", "TMPDIR": str(tmp_path)},
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert done.returncode == 1
    assert "FAIL  s3 mb" in done.stdout
