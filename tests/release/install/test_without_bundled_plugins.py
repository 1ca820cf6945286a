"""An installation from wheels is still an S3 server after its four bundled packages are deleted.

The clients and the S3 tests run in the environment of the tests, because the kit is one of these packages.
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from hashlib import sha256
from http.client import HTTPConnection
from pathlib import Path
from urllib.request import urlopen

import pytest
from bleepstore.objects.encryption.root_keys import new_key
from bleepstore.optional.bundled_parts import BUNDLED_PARTS
from bleepstore.optional.own_packages import BUNDLED

from tests.release.install.installing import ROOT, SERVER, environment, make_environment, run
from tests.support.accounts import FIRST, SECOND, THIRD, Account
from tests.support.encryption import refused
from tests.support.partial_installation import KERNEL
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for
from tests.support.wire.sigv4_by_hand import Signer

pytestmark = [pytest.mark.system, pytest.mark.timeout(900)]

BASIC_AREAS = ("buckets", "objects", "listing", "multipart", "ranges", "copies", "deletes", "presigned")
READER = Account("reader", "secret-of-the-reader")
BODY = b"larger than an inline object " * 10_000
SETTINGS = {
    "metadata": {"durability": "relaxed"},
    "upkeep": {"interval": 1},
    "users": [
        {"access_key": READER.access_key, "secret_key": READER.secret_key, "rights": ["read-only:kept"]}
    ],
}


def install_and_strip(folder: Path, wheels: list[Path]) -> Path:
    """Create an environment, and delete the bundled packages. Returns its Python."""
    programs = make_environment(folder, *map(str, wheels))
    (site,) = folder.glob("lib/*/site-packages")
    for package in BUNDLED:
        shutil.rmtree(site / package)
    return programs / "python"


@pytest.fixture(scope="module")
def core_alone(tmp_path_factory: pytest.TempPathFactory, our_wheels: dict[str, Path]) -> Path:
    """The core and the local backend. The entry points of the deleted packages are also removed."""
    folder = tmp_path_factory.mktemp("core")
    python = install_and_strip(folder, [our_wheels[name] for name in KERNEL])
    (file,) = folder.glob("lib/*/site-packages/bleepstore_core-*/entry_points.txt")
    lines = file.read_text().splitlines(keepends=True)
    file.unlink()  # it can be a hard link into the cache of uv
    file.write_text("".join(line for line in lines if not any(package in line for package in BUNDLED)))
    return python


@pytest.fixture(scope="module")
def with_default_plugins(tmp_path_factory: pytest.TempPathFactory, our_wheels: dict[str, Path]) -> Path:
    """All that ``pip install bleepstore`` installs. The entry points of the deleted packages remain."""
    return install_and_strip(tmp_path_factory.mktemp("default"), [our_wheels[name] for name in SERVER])


@pytest.fixture(
    scope="module", params=["core_alone", pytest.param("with_default_plugins", marks=pytest.mark.full)]
)
def python(request: pytest.FixtureRequest) -> Path:
    return request.getfixturevalue(request.param)


@pytest.fixture(scope="module")
def server(python: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    # With two workers, the supervisor also runs.
    folder = tmp_path_factory.mktemp("server")
    server = ServerProcess(folder, python=python, workers=2, settings=SETTINGS, buckets=["kept"])
    try:
        server.start()
        server.s3.put_object(Bucket="kept", Key="cat", Body=BODY)
        yield server
        assert server.stop() == 0
    finally:
        server.kill()
    assert not server.log_lines("Traceback"), server.log_tail()


def bleepstore(python: Path, *arguments: str | Path, status: int = 0) -> str:
    """Run a command that must end with this status. Returns all its output."""
    command = [python, "-m", "bleepstore", *arguments]
    done = subprocess.run(command, env=environment(), capture_output=True, text=True, timeout=PATIENCE)
    output = done.stdout + done.stderr
    assert done.returncode == status, output
    assert "Traceback" not in output
    return output


def signed_get(server: ServerProcess, path: str) -> tuple[int, str]:
    """The status and the body of the reply to the root account."""
    host = f"{server.host}:{server.port}"
    signer = Signer(FIRST.access_key, FIRST.secret_key)
    signed = signer.sign("GET", path, {"Host": host}, sha256().hexdigest())
    with closing(HTTPConnection(host, timeout=PATIENCE)) as connection:
        connection.request("GET", path, headers=signed.headers)
        reply = connection.getresponse()
        return reply.status, reply.read().decode()


def test_remaining_plugins_are_active(python):
    plugins = json.loads(bleepstore(python, "plugins", "--json"))
    assert all(plugin["active"] for plugin in plugins)
    assert {plugin["name"] for plugin in plugins}.isdisjoint(part.name for part in BUNDLED_PARTS)


def test_basic_areas_of_e2e_pass(server):
    files = [str(ROOT / f"tests/e2e/test_{area}.py") for area in BASIC_AREAS]
    output = run(
        *(sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *files),
        BLEEPSTORE_ENDPOINT=server.url,
        AWS_ACCESS_KEY_ID=THIRD.access_key,
        AWS_SECRET_ACCESS_KEY=THIRD.secret_key,
        BLEEPSTORE_E2E_ALT_ACCESS_KEY=SECOND.access_key,
        BLEEPSTORE_E2E_ALT_SECRET_KEY=SECOND.secret_key,
    )
    assert re.search(r"^\d+ passed in ", output, re.MULTILINE), output


def test_deleted_object_frees_its_space(server):
    sample = b"this object will be deleted"
    server.s3.put_object(Bucket="kept", Key="deleted", Body=sample + BODY)
    assert server.files_with(sample)
    server.s3.delete_object(Bucket="kept", Key="deleted")
    wait_for(lambda: not server.files_with(sample), "the removal of the file")


def test_policy_of_a_configured_user_applies(server):
    s3 = server.client(READER)
    assert s3.get_object(Bucket="kept", Key="cat")["Body"].read() == BODY
    with refused(403, "AccessDenied"):
        s3.delete_object(Bucket="kept", Key="cat")


def test_health_checks_answer(server):
    for path in ("/_bleepstore/health/live", "/_bleepstore/health/ready", "/minio/health/live"):
        with urlopen(server.url + path, timeout=PATIENCE) as reply:
            assert reply.status == 200
    bleepstore(server.python, "health", "--endpoint", server.url)


def test_iam_and_sts_answer_501(server):
    with refused(501, "NotImplemented", "plugin iam"):
        server.iam.list_users()
    with refused(501, "NotImplemented", "plugin iam"):
        server.client(service="sts").get_caller_identity()


@pytest.mark.parametrize(
    ("path", "plugin"),
    [
        ("/_bleepstore/v1/server", "admin"),
        ("/_bleepstore/v1/status", "admin"),
        ("/_bleepstore/metrics", "monitoring"),
        ("/minio/v2/metrics/cluster", "monitoring"),
    ],
)
def test_admin_calls_and_metrics_answer_501(server, path, plugin):
    status, body = signed_get(server, path)
    assert status == 501
    assert re.search(f"plugin.* {plugin}", body)


@pytest.mark.parametrize(
    ("command", "plugin"),
    [
        ("status", "admin"),
        ("user", "iam"),
        ("scrub", "upkeep"),
        ("key", "keys"),
        ("conformance", "rehearsal"),
    ],
)
def test_command_names_its_missing_plugin(python, command, plugin):
    output = bleepstore(python, command, "--help", status=2)
    assert f"command {command} needs" in output
    assert f"plugin {plugin}" in output
    assert "not installed" in output


def test_settings_that_need_a_missing_plugin_cause_warnings(core_alone):
    settings = {
        "encryption": {"root_key": new_key()},
        "metrics": {"token": "the-token-of-prometheus"},
        "server": {"for_tests": True},
        "upkeep": {"scrub_days": 7},
    }
    Path("bleepstore.yaml").write_text(json.dumps(settings))
    output = bleepstore(core_alone, "config", "check")
    plugins = re.findall(r"warning: .* the plugin (\w+) is not installed", output)
    assert plugins == ["keys", "monitoring", "rehearsal", "upkeep"]


def test_section_of_a_missing_plugin_is_refused(core_alone):
    Path("bleepstore.yaml").write_text("alerts: {}")
    assert "needs the plugin monitoring" in bleepstore(core_alone, "config", "check", status=2)


def test_backup_restores(server, tmp_path):
    bleepstore(server.python, "backup", server.data, tmp_path / "backup")
    restored = ServerProcess(tmp_path, python=server.python, settings=server.settings)
    bleepstore(server.python, "restore", restored.data, tmp_path / "backup")
    try:
        assert restored.start().read("kept", "cat") == BODY
    finally:
        restored.kill()


@pytest.mark.full
def test_import_and_export_work_but_rescan_is_refused(with_default_plugins):
    Path("files/photos").mkdir(parents=True)
    Path("files/photos/cat").write_bytes(BODY)
    bleepstore(with_default_plugins, "import", "data", "files")
    bleepstore(with_default_plugins, "export", "data", "exported")
    assert Path("exported/photos/cat").read_bytes() == BODY
    assert "needs the upkeep plugin" in bleepstore(with_default_plugins, "rescan", "data", status=2)


@pytest.mark.parametrize("command", ["serve data --port 0", "config check"])
def test_served_folder_is_refused_and_unchanged(with_default_plugins, command):
    Path("files").mkdir()
    Path("bleepstore.yaml").write_text("storage: {backend: files, files: {path: files}}")
    output = bleepstore(with_default_plugins, *command.split(), status=2)
    assert "served folder" in output
    assert "plugin upkeep" in output
    assert list(Path("files").iterdir()) == []
