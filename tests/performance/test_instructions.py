"""``make instructions`` can drive the current server, and its counts can be repeated."""

import subprocess
import sys

import pytest

from tests.performance import instructions
from tests.support.repository import ROOT

ROWS = ["start", *instructions.CASES, "fork"]


def test_server_answers_each_case_while_its_clock_stands_still(tmp_path, monkeypatch):
    monkeypatch.setattr(instructions, "QUIET_TIME", 0.001)
    with instructions.running({}, tmp_path / "server", None) as server:
        assert list(instructions.measure(server, 1)) == ROWS
        with pytest.raises(RuntimeError, match="404"):
            server.request(instructions.Case("GET", "/bucket/missing"))


@pytest.mark.system
@pytest.mark.timeout(1800)
def test_two_counts_of_one_commit_agree():
    command = [sys.executable, "-m", "tests.performance.instructions", "--old", "HEAD"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    ratios = [float(line.split("|")[-2]) for line in done.stdout.splitlines()[2:]]
    assert ratios == [pytest.approx(1, abs=0.005)] * len(ROWS), done.stdout
