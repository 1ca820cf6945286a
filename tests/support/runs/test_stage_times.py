"""``.ci/run`` ends with the time of each stage."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.repository import ROOT


@pytest.mark.system
@pytest.mark.parametrize("status", [0, 3])
def test_ci_prints_each_stage_and_keeps_output_and_status(tmp_path: Path, status: int) -> None:
    (tmp_path / ".ci").mkdir()
    (tmp_path / ".ci/run").write_text((ROOT / ".ci/run").read_text())
    for name in ("tests", ".python-version"):
        (tmp_path / name).symlink_to(ROOT / name)
    variables = (ROOT / "Makefile").read_text().partition("\n.PHONY")[0]
    (tmp_path / "Makefile").write_text(
        f"{variables}\ncheck:\n\t@echo error >&2; exit {status}\n"
        ".tools/python/.installed test-pythons test-ci:\n\t@echo output of $@\n"
    )
    environ = {"PATH": os.environ["PATH"]}
    done = subprocess.run(["sh", ".ci/run"], cwd=tmp_path, env=environ, capture_output=True, text=True)
    assert bool(done.returncode) == bool(status)
    assert done.stderr.splitlines()[0] == "error"
    output, _, table = done.stdout.partition("processor  stage\n")
    assert "output of test-ci" in output
    stages = {line.rpartition(" s  ")[2].strip() for line in table.splitlines()}
    assert stages > {"check  FAILED" if status else "check", "test-pythons", "test-ci"}
