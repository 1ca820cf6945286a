"""The wheels of all distributions are built and installed in an empty venv, and the server answers.

Needs pip's package index, for hatchling and for what the core depends on.
"""

import json
import re
import subprocess
import sys
import zipfile
from pathlib import Path
from urllib.request import urlopen

import pytest
from bleepstore import __version__
from bleepstore.optional.own_packages import BUNDLED

from tests.release.install.installers import has_the_default_plugins
from tests.release.install.installing import (
    CLOUDS,
    SERVER,
    make_environment,
    metadata_of,
    run,
    serving,
    stores_an_object,
)

pytestmark = [pytest.mark.system, pytest.mark.full]


@pytest.fixture(scope="module")
def environment(tmp_path_factory: pytest.TempPathFactory, our_wheels: dict[str, Path]) -> Path:
    """The programs of a venv with nothing but what ``pip install bleepstore`` brings."""
    chosen = (our_wheels[name] for name in SERVER)
    return make_environment(tmp_path_factory.mktemp("venv"), *map(str, chosen), by_pip=True)


def names(wheel: Path) -> set[str]:
    with zipfile.ZipFile(wheel) as file:
        return set(file.namelist())


def entry_points(wheel: Path) -> str:
    with zipfile.ZipFile(wheel) as file:
        (name,) = (n for n in file.namelist() if n.endswith("/entry_points.txt"))
        return file.read(name).decode()


def test_every_distribution_has_a_wheel(our_wheels):
    assert set(our_wheels) == {
        *SERVER,
        *(f"bleepstore-backend-{cloud}" for cloud in CLOUDS),
        "bleepstore-metadata-raft",
        "bleepstore-select",
    }


def test_the_distribution_without_code_has_metadata_alone(our_wheels):
    assert all(".dist-info/" in file for file in names(our_wheels["bleepstore"]))
    assert entry_points(our_wheels["bleepstore"]).split("\n\n") == [
        "[console_scripts]\nbleepstore = bleepstore.cli.main:main",
        "[pytest11]\nbleepstore = bleepstore.pytest_plugin\n",
    ]


def test_each_plugin_and_client_library_is_installed_by_an_extra_and_by_the_extra_all(our_wheels):
    extras: dict[str, set[str]] = {}
    for requirement in metadata_of(our_wheels["bleepstore"]).get_all("Requires-Dist", []):
        required, _, extra = requirement.partition("; extra == ")
        name, _, version = required.partition("==")
        assert version == __version__
        extras.setdefault(extra.strip("'\""), set()).add(name)
    server = {*SERVER} - {"bleepstore"}
    assert extras.pop("") == server
    libraries = {f"bleepstore-core[{extra}]" for extra in ("amqp", "inventory", "nats", "sqs")}
    plugins = set(our_wheels) - server - {"bleepstore"}
    assert extras.pop("all") == set().union(*extras.values()) == plugins | libraries


def test_distributions_with_code_are_typed_and_register_their_plugins(our_wheels):
    core = our_wheels["bleepstore-core"]
    assert {"bleepstore/py.typed", "bleepstore/hookspecs.py"} <= names(core)
    for package in BUNDLED:
        assert f"{package}/py.typed" in names(core)
        assert f" = {package}.plugin:plugin" in entry_points(core)
    for plugin in ("auth", "s3", "sqlite"):
        assert f"\n{plugin} = bleepstore.{plugin}.plugin:plugin" in entry_points(core)
    assert "bleepstore = bleepstore.cli.main:main" in entry_points(core)
    for backend in ("local", *CLOUDS):
        wheel = our_wheels[f"bleepstore-backend-{backend}"]
        assert f"bleepstore_backend_{backend}/py.typed" in names(wheel)
        assert f"{backend} = bleepstore_backend_{backend}.plugin:plugin" in entry_points(wheel)


def test_no_test_and_no_cloud_sdk_comes_along(environment, our_wheels):
    assert not any("tests/" in file for wheel in our_wheels.values() for file in names(wheel))
    listed = json.loads(
        run(sys.executable, "-m", "pip", "--python", str(environment / "python"), "list", "--format", "json")
    )
    installed = {item["name"].lower() for item in listed}
    assert installed >= {*SERVER}
    assert installed.isdisjoint({"boto3", "botocore", "google-cloud-storage", "azure-storage-blob", "pytest"})


def test_the_installed_command_lists_its_plugins(environment):
    has_the_default_plugins(environment)


def test_command_of_an_extra_says_how_to_install_it(environment, tmp_path):
    command = [environment / "bleepstore", "cluster", "status"]
    done = subprocess.run(command, capture_output=True, text=True, cwd=tmp_path, check=False)
    assert done.returncode == 2
    assert "raft" in done.stderr
    assert "not installed" in done.stderr
    assert "pip install " in done.stderr


def test_command_server_is_installed_without_the_scripts_of_the_image(environment, tmp_path):
    assert "--console-address" in run(str(environment / "bleepstore"), "server", "--help", cwd=tmp_path)
    assert {path.name for path in environment.iterdir()}.isdisjoint({"minio", "mc", "docker-entrypoint.sh"})


def test_the_installed_command_serves(environment, tmp_path):
    stores_an_object(environment, tmp_path)


def test_the_installed_console_has_its_pages_and_styles(environment, tmp_path):
    with serving(environment, tmp_path, "data"):
        (console,) = re.findall(r"console +(\S+)\n", (tmp_path / "log").read_text())
        with urlopen(console, timeout=60) as reply:
            page = reply.read().decode()
        styles = re.findall(r'<link rel="stylesheet" href="([^"]+)"', page)
        assert len(styles) > 1
        for style in styles:
            with urlopen(console + style, timeout=60) as reply:
                assert reply.headers.get_content_type() == "text/css"
