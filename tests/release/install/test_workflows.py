"""The workflows of GitHub Actions pass actionlint, and call commands that exist."""

import os
import re
import subprocess

import pytest

from tests.support.repository import ROOT

WORKFLOWS = sorted((ROOT / ".github/workflows").glob("*.yml"))
LINTERS = ROOT / ".tools/actionlint/bin"


@pytest.mark.system
def test_actionlint_finds_nothing():
    environ = {**os.environ, "PATH": f"{LINTERS}{os.pathsep}{os.environ['PATH']}"}  # it calls shellcheck
    done = subprocess.run([LINTERS / "actionlint", *WORKFLOWS], env=environ, capture_output=True, text=True)
    assert (done.returncode, done.stdout + done.stderr) == (0, "")


def test_workflows_run_all_levels_and_the_release_check():
    step = re.compile(r"run: (?:sudo .* )?(make [\w-]+|\.ci/run)")
    commands = {path.stem: step.findall(path.read_text()) for path in WORKFLOWS}
    assert commands == {
        "release": ["make release-check"],
        "tests": [".ci/run", "make test"],
        "weekly": [
            "make test-full",
            "make test-terraform",
            "make test-newest",
            "make test-model",
            "make test-macos",
            "make instructions",
        ],
    }
    rules = "".join(path.read_text() for path in (ROOT / "Makefile", *ROOT.glob("tests/**/*.mk")))
    targets = {f"make {name}" for name in re.findall(r"^([\w-]+):", rules, re.MULTILINE)}
    assert {command for called in commands.values() for command in called} <= {".ci/run", *targets}
    assert os.access(ROOT / ".ci/run", os.X_OK)
