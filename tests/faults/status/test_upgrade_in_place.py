"""A server whose files are replaced while it runs imports no handler of the new release, and says so."""

import json
import shutil
from pathlib import Path

import bleepstore
import httpx
import pytest
from bleepstore.terminal import CommandFailed
from botocore.exceptions import ClientError

from tests.support.encryption import key_file
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.commit_code import sources_of
from tests.support.releases.release_code import environment_of
from tests.support.repository import ROOT
from tests.support.server import ServerProcess
from tests.support.status_client import call, problems, status_command, wait_for_problem
from tests.support.waiting import wait_for

BROKEN = "raise ImportError('this module needs the core of another release')"
FAILING_STATUS = """
async def fail(call):
    raise AttributeError("this call needs the core of another release")

object.__setattr__(CALLS[0], "handler", fail)
"""


def install(code, folder):
    """Write the packages of the core and of the plugin ``admin`` again, as an installer does."""
    for package in (code / "core/src/bleepstore", code / "plugins/admin/src/bleepstore_admin"):
        shutil.copytree(package, folder / package.name, copy_function=shutil.copy, dirs_exist_ok=True)


def append(file, text):
    file.write_text(f"{file.read_text()}\n{text}\n")


def kinds_in_status(server):
    return [problem["kind"] for problem in json.loads(status_command(server, "--json").stdout)["problems"]]


@pytest.fixture(scope="module")
def upgraded(tmp_path_factory):
    """A server with two workers and no admin call so far. None of its new modules can be imported."""
    folder = tmp_path_factory.mktemp("upgraded")
    install(ROOT, folder / "installed")
    environ = {"PYTHONPATH": str(folder / "installed")}
    server = ServerProcess(folder, forked=False, workers=2, environ=environ)
    try:
        server.start()
        for module in (folder / "installed").rglob("*.py"):
            module.write_text(BROKEN)
        yield server
    finally:
        server.kill()


def test_status_asks_for_restart_if_admin_api_cannot_be_imported(upgraded):
    shown = status_command(upgraded)
    assert shown.returncode == 1
    assert "restart-needed" in shown.stdout
    assert "Start the server" not in shown.stdout


@pytest.mark.parametrize("path", ["/_bleepstore/v1/server", "/_bleepstore/metrics", "/minio/admin/v3/info"])
def test_request_that_cannot_import_its_code_asks_for_restart(upgraded, path):
    reply = httpx.get(upgraded.url + path)
    assert reply.status_code == 503
    assert "must be restarted" in reply.text


def test_upgrade_is_logged_if_no_further_module_can_be_imported(upgraded):
    wait_for(lambda: upgraded.log_lines("problem restart-needed began"))


def test_admin_calls_of_another_release_are_refused(tmp_path):
    install(ROOT, tmp_path / "installed")
    server = ServerProcess(tmp_path, forked=False, environ={"PYTHONPATH": str(tmp_path / "installed")})
    try:
        server.start()
        append(tmp_path / "installed/bleepstore/__init__.py", "# another release")
        with pytest.raises(CommandFailed, match="must be restarted"):
            call(server, "GET", "server")
        assert kinds_in_status(server) == ["restart-needed"]
    finally:
        server.kill()


@pytest.mark.full
@pytest.mark.parametrize("addition", ["", BROKEN, FAILING_STATUS], ids=["real", "no import", "call fails"])
def test_status_asks_for_restart_of_last_release(tmp_path, addition):
    installed = tmp_path / "installed"
    code = environment_of(LAST_RELEASE, tmp_path / "entry-points")
    install(sources_of(LAST_RELEASE), installed)
    server = ServerProcess(tmp_path, forked=False, code={"PYTHONPATH": f"{installed}:{code['PYTHONPATH']}"})
    try:
        server.start()
        install(ROOT, installed)
        append(installed / "bleepstore_admin/calls/status_calls.py", addition)
        assert kinds_in_status(server) == ["restart-needed"]
    finally:
        server.kill()


def test_next_backup_of_last_release_asks_for_restart(tmp_path):
    installed = tmp_path / "installed"
    local = "plugins/backend-local/src/bleepstore_backend_local"
    code = environment_of(LAST_RELEASE, tmp_path / "entry-points")
    install(sources_of(LAST_RELEASE), installed)
    shutil.copytree(sources_of(LAST_RELEASE) / local, installed / "bleepstore_backend_local")
    server = ServerProcess(tmp_path, forked=False, code={"PYTHONPATH": f"{installed}:{code['PYTHONPATH']}"})
    key = key_file(tmp_path / "backup.key")
    server.settings = {"backup": {"to": (tmp_path / "backups").as_uri(), "key_file": str(key), "every": "1s"}}
    try:
        server.start().bucket()
        wait_for(lambda: server.log_lines("backup 1 has"))

        # The modules that the server names for its child process have moved to another package.
        shutil.rmtree(installed / "bleepstore_backend_local")
        shutil.copytree(ROOT / local, installed / "bleepstore_backend_local")
        install(ROOT, installed)
        server.bucket()
        (failure, *_) = wait_for(lambda: server.log_lines("the backup to"))
        assert "restart the server" in failure
        assert "restart-needed" in kinds_in_status(server)
    finally:
        server.kill()


def test_backup_whose_module_has_moved_asks_for_restart(tmp_path):
    prelude = "from bleepstore_backup.targets.schedule import child_run\nchild_run.COMMAND = 'moved.command'"
    key = key_file(tmp_path / "backup.key")
    settings = {"backup": {"to": (tmp_path / "backups").as_uri(), "key_file": str(key)}}
    server = ServerProcess(tmp_path, settings=settings, prelude=prelude)
    try:
        problem = wait_for_problem(server.start(), "backup-failed")
    finally:
        server.kill()
    assert "restart the server" in problem["text"]


def test_failing_status_without_upgrade_asks_neither_for_start_nor_for_restart(tmp_path):
    prelude = f"from bleepstore_admin.calls.status_calls import CALLS\n{FAILING_STATUS}"
    server = ServerProcess(tmp_path, prelude=prelude)
    try:
        shown = status_command(server.start()).stdout
    finally:
        server.kill()
    assert "server-silent" in shown
    assert "The server is running" in shown


def test_unused_operation_is_refused_until_the_restart(tmp_path):
    package = tmp_path / "installed" / "bleepstore"
    shutil.copytree(Path(bleepstore.__file__).parent, package, ignore=shutil.ignore_patterns("testing"))
    server = ServerProcess(tmp_path, forked=False, environ={"PYTHONPATH": str(package.parent)}).start()
    try:
        server.s3.create_bucket(Bucket="photos")
        assert problems(server, "restart-needed") == []
        with (package / "__init__.py").open("a") as file:
            file.write("# another release\n")

        server.s3.put_object(Bucket="photos", Key="cat", Body=b"cat")
        server.s3.create_bucket(Bucket="videos")
        with pytest.raises(ClientError, match=r"ServiceUnavailable.*must be restarted"):
            server.s3.delete_object(Bucket="photos", Key="cat")
        assert server.s3.get_object(Bucket="photos", Key="cat")["Body"].read() == b"cat"
        assert wait_for_problem(server, "restart-needed")["severity"] == "critical"

        server.restart()
        server.s3.delete_object(Bucket="photos", Key="cat")
        assert problems(server, "restart-needed") == []
    finally:
        server.kill()
