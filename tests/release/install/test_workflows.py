"""The workflows of GitHub Actions pass actionlint, call commands that exist, and fit their runners."""

import os
import re
import subprocess

import pytest
import yaml

from tests.support.repository import ROOT
from tests.support.runs.suites import all_suites, has_name

WORKFLOWS = sorted((ROOT / ".github/workflows").glob("*.yml"))
LINTERS = ROOT / ".tools/actionlint/bin"
PREPARATION = "./.github/actions/prepare-debian"


def jobs_of(workflow: str) -> dict[str, dict]:
    return yaml.safe_load((ROOT / f".github/workflows/{workflow}.yml").read_text())["jobs"]


def recipes_of(target: str) -> str:
    """The commands that make would run in a fresh clone."""
    command = ["make", "--dry-run", "--always-make", "MAKE=true", "PYTHON=python", target]
    # Without the variables of the make that runs this test.
    return subprocess.check_output(command, cwd=ROOT, env={"PATH": os.environ["PATH"]}, text=True)


@pytest.mark.system
def test_actionlint_finds_nothing():
    environ = {**os.environ, "PATH": f"{LINTERS}{os.pathsep}{os.environ['PATH']}"}  # it calls shellcheck
    done = subprocess.run([LINTERS / "actionlint", *WORKFLOWS], env=environ, capture_output=True, text=True)
    assert done.returncode == 0
    assert done.stdout + done.stderr == ""


def test_workflows_run_all_levels_and_the_release_check():
    step = re.compile(r"run: (make [\w-]+|\.ci/run)")
    commands = {path.stem: step.findall(path.read_text()) for path in WORKFLOWS}
    assert commands == {
        "aws": [],
        "release": ["make release-check", "make test-containers"],
        "tests": [".ci/run", "make test"],
        "weekly": [
            "make test-full",
            "make test-terraform",
            "make test-containers",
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


@pytest.mark.system
@pytest.mark.parametrize("workflow", [path.stem for path in WORKFLOWS])
def test_jobs_on_plain_runners_have_the_installers_of_their_targets(workflow):
    for name, job in jobs_of(workflow).items():
        steps = yaml.safe_dump(job["steps"])
        for target in re.findall(r"run: make ([\w./-]+)", steps):
            recipes = recipes_of(target)  # it fails if a prerequisite has been moved
            if PREPARATION in steps:
                continue
            assert not re.search(r"system\.sh|debian_\w+\.sh|\b(go|mvn|npm) ", recipes), name
            if "conda-forge" in recipes:
                assert "setup-micromamba" in steps, name


def test_full_run_has_the_machine_of_pull_requests():
    """Pull requests then show whether the weekly job can start."""
    ci = jobs_of("tests")["ci"]
    full = jobs_of("weekly")["full"]
    preparation = ci["steps"][:-1]
    assert preparation[-1] == {"uses": PREPARATION}
    assert full["steps"][: len(preparation)] == preparation
    assert full["container"] == ci["container"]


def test_weekly_jobs_run_each_suite_once(monkeypatch):
    monkeypatch.chdir(ROOT)
    names = jobs_of("weekly")["full"]["strategy"]["matrix"]["suite"]
    suites = all_suites()
    selections = [[suite for suite in suites if has_name(suite, name)] for name in names]
    assert all(selections)
    assert sorted(suite for selection in selections for suite in selection) == sorted(suites)


def test_paths_in_workflows_and_recipes_exist():
    files = [*ROOT.glob(".github/**/*.yml"), ROOT / "Makefile", *ROOT.glob("tests/**/*.mk")]
    literal_path = re.compile(r"(?<=\s)(?:core|packaging|plugins|tests|tools)/[a-z\d_./-]*\w(?=\s)")
    for file in files:
        for path in literal_path.findall(file.read_text()):
            assert (ROOT / path).exists(), f"{file.name} names {path}"
