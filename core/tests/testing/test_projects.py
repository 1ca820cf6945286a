"""The server for tests in projects with their own modules, keys, imports of fixtures, or pyfakefs."""

import os
import subprocess
import sys
import sysconfig
from pathlib import Path

import boto3
import pytest
from bleepstore.testing import Server, _launcher

HIDING = "raise RuntimeError(f'the server has imported {__file__}')"


def run_pytest(folder: Path, files: dict[str, str], *options: str, **variables: str) -> str:
    """The last line of a run of pytest that loads no plugin by itself."""
    for name, text in files.items():
        (folder / name).write_text(text)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", *options],
        cwd=folder,
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", **variables},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.splitlines()[-1]


@pytest.mark.parametrize(
    "settings",
    [None, pytest.param({"buckets": ["logs"]}, marks=pytest.mark.full)],
    ids=["plain", "settings"],
)
def test_modules_of_a_project_hide_none_of_the_server(settings, tmp_path, monkeypatch, capfd):
    for folder in (Path.cwd(), tmp_path):
        for name in ("secrets", "queue", "_sqlite3", "yaml", "uvicorn", "pluggy"):
            (folder / f"{name}.py").write_text(HIDING)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    with Server(settings) as server:
        server.create_bucket("photos")
    assert "has imported" not in capfd.readouterr().err


def test_folders_of_a_project_come_last_unless_they_have_a_plugin(tmp_path, monkeypatch):
    project, plugin = tmp_path / "project", tmp_path / "plugin"
    (project / "bleepstore-data").mkdir(parents=True)
    (plugin / "bleepstore_audit").mkdir(parents=True)
    library, installed = str(Path(os.__file__).parent), sysconfig.get_path("purelib")
    monkeypatch.setenv("PYTHONPATH", f"{project}{os.pathsep}{plugin}")
    with monkeypatch.context() as patch:
        patch.setattr(sys, "path", [str(project), str(plugin), library, installed])
        assert _launcher._search_path() == [library, str(plugin), installed, str(Path.cwd()), str(project)]


def test_environment_replaces_the_default_session_and_restores_it(monkeypatch):
    shell = {"AWS_ACCESS_KEY_ID": "shell", "AWS_SECRET_ACCESS_KEY": "shell", "AWS_SECURITY_TOKEN": "shell"}
    for name, value in (shell | {"AWS_CREDENTIAL_EXPIRATION": "2999-01-01T00:00:00Z"}).items():
        monkeypatch.setenv(name, value)
    of_import = boto3.Session()
    monkeypatch.setattr(boto3, "DEFAULT_SESSION", of_import)
    assert of_import.get_credentials().access_key == "shell"
    monkeypatch.setenv("AWS_CREDENTIAL_EXPIRATION", "2001-01-01T00:00:00Z")
    with Server() as server, server.redirect(), server.environment():
        assert boto3.client("s3").list_buckets()["Buckets"] == []
        outer = boto3.DEFAULT_SESSION
        with pytest.raises(KeyError), server.environment():  # noqa: PT012 - the error ends the block
            assert boto3.DEFAULT_SESSION is None
            raise KeyError
        assert boto3.DEFAULT_SESSION is outer
    assert boto3.DEFAULT_SESSION is of_import


def test_session_of_a_boto3_that_is_imported_inside_environment_ends_with_it(monkeypatch):
    server = Server()
    server.endpoint = "http://127.0.0.1:0"
    monkeypatch.delitem(sys.modules, "boto3")
    monkeypatch.setattr(boto3, "DEFAULT_SESSION", None)
    with server.environment():
        assert "boto3" not in sys.modules
        sys.modules["boto3"] = boto3
        boto3.setup_default_session()
    assert boto3.DEFAULT_SESSION is None


IMPORTING_CONFTEST = """
import pytest
from bleepstore.pytest_plugin import s3_bucket, s3_client, s3_events, s3_fork, s3_server

@pytest.fixture(scope="session", params=["eu-west-1", "eu-west-2"])
def bleepstore_settings(request):
    return {"server": {"region": request.param}}
"""
EACH_FIXTURE = """
def region_of(request):
    return request.node.callspec.id

def test_server(s3_server, request):
    assert s3_server.region == region_of(request)

def test_client(s3_client, request):
    assert s3_client.meta.region_name == region_of(request)

def test_bucket(s3_bucket, request):
    reply = request.getfixturevalue("s3_client").get_bucket_location(Bucket=s3_bucket)
    assert reply["LocationConstraint"] == region_of(request)

def test_events(s3_events):
    assert list(s3_events) == []

def test_fork(s3_fork, request):
    assert s3_fork(request.getfixturevalue("s3_bucket"))
"""


@pytest.mark.full
@pytest.mark.parametrize("options", [(), ("-p", "bleepstore.pytest_plugin")], ids=["alone", "plugin"])
def test_each_imported_fixture_gets_each_parameter_of_the_settings(options, tmp_path):
    files = {"conftest.py": IMPORTING_CONFTEST, "test_it.py": EACH_FIXTURE}
    assert run_pytest(tmp_path, files, "-W", "error", *options).startswith("10 passed")


WITH_PATCHER = """
import os
from bleepstore.testing import Server
from pyfakefs.fake_filesystem_unittest import Patcher

with Patcher() as patcher:
    patcher.fs.create_file("/fake")
    with Server() as server:
        server.create_bucket("photos")
        assert (os.path.exists("/fake"), server.requests()) == (True, [])
assert not os.path.exists(server._folder)
"""


@pytest.mark.full
def test_server_starts_and_ends_under_pyfakefs():
    subprocess.run([sys.executable, "-c", WITH_PATCHER], check=True)


UNDER_PYFAKEFS = """
import os
from pathlib import Path
IMPORT

def test_first_use(fs):
    fs.add_real_directory(os.environ["BOTO"] + "core")
    fs.add_real_directory(os.environ["BOTO"] + "3")
    import boto3
    from bleepstore.testing import Server, mock_s3

    earlier = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:0")
    fs.create_file("/fake/cat", contents="meow")
    with mock_s3():
        earlier.create_bucket(Bucket="photos")
        earlier.upload_file("/fake/cat", "photos", "cat")
        with Server({"buckets": ["other"]}) as other:
            other.delete_bucket("other")
        boto3.client("s3").download_file("photos", "cat", "/fake/copy")
        assert len(mock_s3.requests("PutObject")) == 1
    assert Path("/fake/copy").read_text() == "meow"

def test_later_use_has_real_files(tmp_path):
    import boto3
    from bleepstore.testing import mock_s3

    (tmp_path / "dog").write_text("woof")
    with mock_s3():
        mock_s3.create_bucket("photos")
        boto3.client("s3").upload_file(tmp_path / "dog", "photos", "dog")
    assert not Path("/fake").exists()
"""


@pytest.mark.full
@pytest.mark.parametrize(
    "imported",
    ["from bleepstore.testing import mock_s3", "import boto3", ""],
    ids=["mock", "boto3", "nothing"],
)
def test_mock_starts_under_pyfakefs_and_leaves_no_folder(imported, tmp_path):
    (temporary := tmp_path / "temporary").mkdir()
    files = {"test_it.py": UNDER_PYFAKEFS.replace("IMPORT", imported)}
    variables = {"TMPDIR": str(temporary), "BOTO": str(Path(boto3.__file__).parent.with_name("boto"))}
    assert run_pytest(tmp_path, files, "-p", "pyfakefs.pytest_plugin", **variables).startswith("2 passed")
    assert list(temporary.glob("bleepstore-*")) == []
