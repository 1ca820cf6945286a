"""The backends of ``bleepstore plugin new`` and the example: their servers, READMEs and pytest-asyncio."""

import json
import random
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import httpx
import pytest
from bleepstore.testing.storage import damage_file
from bleepstore_testing.templates.distribution import Skeleton
from botocore.exceptions import BotoCoreError, ClientError

from tests.release.install.installing import PIP, ROOT, run
from tests.release.releases.test_release_plugins import install
from tests.support.commands import command
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

BODY = random.Random(1).randbytes(200_000)
BACKENDS = {"shelf": "shelf-data", "cumulus": "cumulus-data", "sqlitefs": "blobs.db"}
"""The names, each with the place of its blobs in the data directory."""
ORDERS = {
    "anyio_first": ("-p", "anyio.pytest_plugin", "-p", "pytest_asyncio.plugin"),
    "asyncio_first": ("-p", "pytest_asyncio.plugin", "-p", "anyio.pytest_plugin"),
}
"""pytest loads plugins in the order of the files of their distributions, which differs between machines."""
MIXED_PROJECT = """
import asyncio
import pytest
from bleepstore_testing.kits.metadata.kit_store import KitBase

async def make_loop():
    return asyncio.get_running_loop()

loop = pytest.fixture(make_loop, name="loop")

class TestKit(KitBase):
    async def test_fixture_has_the_same_loop(self, loop):
        assert loop is asyncio.get_running_loop()

async def test_without_a_mark_after_a_kit():
    await asyncio.sleep(0)
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the sources of each backend, and ``site``, where they are installed."""
    folder = tmp_path_factory.mktemp("backends")
    Skeleton("shelf").write(folder / "shelf")
    Skeleton("cumulus", native=True).write(folder / "cumulus")
    shutil.copytree(ROOT / "examples/backend-sqlitefs", folder / "sqlitefs")
    for name in BACKENDS:
        install(folder / name, folder / "site")
    return folder


@pytest.fixture(scope="module")
def with_asyncio(folder: Path) -> dict[str, str]:
    """The variables for a run of pytest with pytest-asyncio."""
    run(*PIP, "install", "--no-deps", "--target", str(folder / "asyncio"), "pytest-asyncio")
    return {"PYTHONPATH": f"{folder / 'site'}:{folder / 'asyncio'}", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}


def damage(name: str, place: Path) -> None:
    if name == "shelf":
        (blob,) = (place / "blobs").iterdir()
        damage_file(blob)
        return
    file, table = (place, "pieces") if name == "sqlitefs" else (place / "cloud.db", "chunks")
    with closing(sqlite3.connect(file)) as database, database:
        assert database.execute(f"UPDATE {table} SET data = zeroblob(length(data))").rowcount == 1


@pytest.mark.parametrize("name", BACKENDS)
def test_backend_uses_the_data_directory_and_serves_no_damaged_byte(folder, tmp_path, name):
    environ = {"PYTHONPATH": str(folder / "site")}
    settings = {"storage": {"backend": name}}
    server = ServerProcess(tmp_path / "server", settings=settings, environ=environ, forked=False).start()
    try:
        server.s3.create_bucket(Bucket="bucket")
        server.s3.put_object(Bucket="bucket", Key="key", Body=BODY)
        assert server.s3.get_object(Bucket="bucket", Key="key")["Body"].read() == BODY
        assert not Path("bleepstore-data").exists()
        export = ("export", str(server.data), str(tmp_path / "copy"), "--config", str(server.configure()))
        run(*command(), *export, **environ)
        assert (tmp_path / "copy/bucket/key").read_bytes() == BODY
        damage(name, server.data / BACKENDS[name])
        with pytest.raises((ClientError, BotoCoreError)):
            server.s3.get_object(Bucket="bucket", Key="key", Range="bytes=99990-100010")["Body"].read()
    finally:
        server.stop()


@pytest.mark.parametrize("name", BACKENDS)
def test_server_is_not_ready_while_the_storage_is_gone(folder, tmp_path, name):
    place = tmp_path / "mounted"
    section = {"path": str(place / "blobs.db")} if name == "sqlitefs" else {"root": str(place)}
    environ = {"PYTHONPATH": str(folder / "site")}
    settings = {"storage": {"backend": name, name: section}}
    server = ServerProcess(tmp_path / "server", settings=settings, environ=environ, forked=False).start()

    def readiness() -> int:
        return httpx.get(f"{server.url}/_bleepstore/health/ready", trust_env=False).status_code

    def problems() -> dict[str, str]:
        words = ("status", "--json", "--endpoint", server.url, "--config", str(server.configure()))
        done = subprocess.run([*command(), *words], env={**environment(), **environ}, capture_output=True)
        return {problem["kind"]: problem["text"] for problem in json.loads(done.stdout)["problems"]}

    try:
        server.s3.create_bucket(Bucket="bucket")
        server.s3.put_object(Bucket="bucket", Key="key", Body=BODY)
        assert readiness() == 200

        place.rename(tmp_path / "away")
        wait_for(lambda: readiness() == 503)
        assert str(place) in wait_for(lambda: problems().get("storage-unavailable"))
        with pytest.raises(ClientError, match="SlowDown"):
            server.read("bucket", "key")
        with pytest.raises(ClientError, match="SlowDown"):
            server.s3.put_object(Bucket="bucket", Key="other", Body=BODY)
        assert not place.exists()

        (tmp_path / "away").rename(place)
        wait_for(lambda: readiness() == 200)
        wait_for(lambda: problems() == {})
        assert server.read("bucket", "key") == BODY
    finally:
        server.stop()


@pytest.mark.parametrize(("mode", "order"), [("strict", "asyncio_first"), ("auto", "anyio_first")])
@pytest.mark.parametrize("name", BACKENDS)
def test_backend_passes_all_its_tests_with_pytest_asyncio(folder, with_asyncio, name, mode, order):
    options = ("-q", *ORDERS[order], f"--asyncio-mode={mode}")
    report = run(sys.executable, "-m", "pytest", *options, cwd=folder / name, **with_asyncio)
    assert " passed in " in report.splitlines()[-1]


@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize("scope", ["function", "session"])
def test_kit_and_other_tests_pass_in_auto_mode_of_pytest_asyncio(with_asyncio, tmp_path, order, scope):
    (tmp_path / "test_project.py").write_text(MIXED_PROJECT)
    options = ("-o", "asyncio_mode=auto", "-o", f"asyncio_default_fixture_loop_scope={scope}", "-W", "error")
    report = run(sys.executable, "-m", "pytest", *ORDERS[order], *options, cwd=tmp_path, **with_asyncio)
    assert "2 passed" in report


def test_scrub_moves_no_file_of_the_new_backend(folder):
    environ = {"PYTHONPATH": str(folder / "site"), "BLEEPSTORE_STORAGE_BACKEND": "shelf"}
    server = ServerProcess(Path.cwd() / "server", environ=environ, forked=False).start()
    server.stop()
    line = [*command(), "scrub", str(server.data), "--trash"]
    done = subprocess.run(line, env={**environment(), **environ}, capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert "cannot move its files" in done.stderr
    assert "`bleepstore scrub`" in (folder / "shelf/README.md").read_text()
