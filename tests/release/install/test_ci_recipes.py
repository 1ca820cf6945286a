"""The recipes of ``docs/testing/ci.md`` run, without GitHub, GitLab and a container engine.

The project of each recipe has one test, which uploads a file with the AWS CLI.
"""

import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest
import yaml

from tests.features.from_minio.image_process import Container, instruction
from tests.release.install.installers import commit_all
from tests.release.install.installing import ROOT, environment, run
from tests.release.pages.page_run import free_port
from tests.support.code_blocks import files
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.system
RECIPES = files("testing/ci.md")
WORKFLOW = RECIPES[".github/workflows/test.yml"]
PROGRAMS = Path(sys.executable).parent
UPLOADED = "to s3://uploads/Makefile"


def run_job(script, folder, variables, programs=PROGRAMS):
    """Run a script in a new project, and return its output. Its processes are then killed, as by a runner."""
    assert variables["AWS_ENDPOINT_URL"].startswith("http://127.0.0.1:")
    (folder / "Makefile").write_text(f"test:\n\t{PROGRAMS}/aws s3 cp Makefile s3://uploads/\n")
    path = f"{programs}{os.pathsep}{os.environ['PATH']}"
    environ = {"PATH": path, "HOME": str(folder), "TMPDIR": str(folder), "AWS_EC2_METADATA_DISABLED": "true"}
    log = folder / "job.log"
    with log.open("w") as output:
        options = {"cwd": folder, "env": environ | variables, "stdout": output, "stderr": output}
        with subprocess.Popen(["bash", "-ec", script], start_new_session=True, **options) as job:
            try:
                assert job.wait(5 * PATIENCE) == 0, log.read_text()
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(job.pid, signal.SIGKILL)
    return log.read_text()


def run_last_step_of_workflow(folder, programs=PROGRAMS):
    port = str(free_port())
    job = yaml.safe_load(WORKFLOW.replace(":9000", f":{port}"))["jobs"]["test"]
    ports = {"BLEEPSTORE_SERVER_PORT": port, "BLEEPSTORE_CONSOLE_ADDRESS": "127.0.0.1:0"}
    return run_job(job["steps"][-1]["run"], folder, job["env"] | ports, programs)


def run_next_to_image(script, folder, variables, host, server_variables):
    assert variables["AWS_ENDPOINT_URL"] == f"http://{host}:9000"
    container = Container(folder, server_variables | {"BLEEPSTORE_SERVER_PORT": str(free_port())})
    with container.serving():
        wait_for(lambda: container.execute(*instruction("HEALTHCHECK")).returncode == 0)
        output = run_job(script, folder, variables | {"AWS_ENDPOINT_URL": container.url})
        assert "PutObject" in container.execute("bleepstore", "admin", "requests").stdout
    return output


def test_workflow_passes_actionlint(tmp_path):
    (tmp_path / "test.yml").write_text(WORKFLOW)
    linters = ROOT / ".tools/actionlint/bin"
    assert run(str(linters / "actionlint"), "test.yml", cwd=tmp_path, PATH=str(linters)) == ""


def test_workflow_starts_a_server_for_the_tests(tmp_path):
    assert UPLOADED in run_last_step_of_workflow(tmp_path)


@pytest.mark.full
@pytest.mark.timeout(900)
def test_workflow_installs_a_commit_from_git(installers, checkout, tmp_path):
    url = commit_all(checkout).removeprefix("git+")
    commit = run("git", "rev-parse", "HEAD", cwd=checkout).strip()
    step = yaml.safe_load(WORKFLOW)["jobs"]["test"]["steps"][1]["run"]
    step = step.replace("REPOSITORY", url).replace("COMMIT", commit)
    folders = {"PIPX_HOME": str(tmp_path / "pipx"), "PIPX_BIN_DIR": str(tmp_path / "bin")}
    run("bash", "-ec", step, PATH=f"{installers}{os.pathsep}{environment()['PATH']}", **folders)
    assert (tmp_path / "bin/bleepstore").exists()
    assert UPLOADED in run_last_step_of_workflow(tmp_path, tmp_path / "bin")


@pytest.mark.full
def test_gitlab_job_reaches_its_service(tmp_path):
    job = yaml.safe_load(RECIPES[".gitlab-ci.yml"])["test"]
    (service,) = job["services"]
    assert f'docker push "{service["name"]}"' in RECIPES["image.sh"]
    script = "\n".join(job["script"])
    assert UPLOADED in run_next_to_image(
        script, tmp_path, job["variables"], service["alias"], service["variables"]
    )


@pytest.mark.full
def test_compose_tests_reach_their_server(tmp_path):
    services = yaml.safe_load(RECIPES["compose.yaml"])["services"]
    tests = services["tests"]
    (host,) = tests["depends_on"]
    server = services[host]["environment"]
    assert UPLOADED in run_next_to_image(tests["command"], tmp_path, tests["environment"], host, server)
