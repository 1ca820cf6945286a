"""The published and documented names of the test tools work, although their code is not in the core."""

import ast
import json
import os
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from pathlib import Path

import pytest
from bleepstore.testing import Server

from tests.support.repository import ROOT

PYTEST = ("-m", "pytest", "-p", "no:cacheprovider", "-W", "error")


SNAPSHOT = json.loads((ROOT / "specs/api-snapshot.json").read_text())
NAMES = {
    f"bleepstore.{module}": list(tree["members"])
    for module, tree in SNAPSHOT["modules"].items()
    if module.startswith(("testing", "pytest_plugin"))
}


def python(*arguments: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, *arguments],
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"} | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def test_folder_of_reexports_has_only_published_modules_without_code():
    """The import contract lets each file in this folder import the test tools."""
    folder = ROOT / "core/src/bleepstore/testing"
    for file in set(folder.rglob("*.py")) - {folder / "__init__.py"}:
        statements = [type(statement) for statement in ast.parse(file.read_text()).body]
        assert f"bleepstore.testing.{file.stem}" in NAMES
        assert statements == [ast.Expr, ast.ImportFrom, ast.Assign], file


@pytest.mark.system
def test_each_name_has_a_type_for_strict_mypy(tmp_path):
    lines = []
    for number, (module, names) in enumerate(NAMES.items()):
        lines += [f"from {module} import {name} as {name}_{number}" for name in names]
    # If the class were Any, mypy would report this comment as unused.
    lines += ["from bleepstore.testing import Server", "Server().unknown  # type: ignore[attr-defined]"]
    program = tmp_path / "program.py"
    program.write_text("\n".join(lines))
    done = python("-m", "mypy", "--strict", "--cache-dir", os.devnull, program)
    assert done.returncode == 0, done.stdout


CONFTEST = """
import pytest

pytest_plugins = ["bleepstore.pytest_plugin"]
# The templates of 0.8 have this call.
KITS = "key_providers metadata native_storage notifications plugin_hygiene s3 scrubbed_storage storage"
pytest.register_assert_rewrite(*(f"bleepstore.testing.{kit}" for kit in KITS.split()))
"""
PROJECT = """
from importlib import import_module
from unittest import mock

def test_assertions_are_rewritten():
    modules = "key_providers metadata.bucket_tests native_storage.names notifications plugin_hygiene"
    modules += " s3.expectations scrubbed_storage storage.reading"
    for name in modules.split():
        assert "@pytest_ar" in vars(import_module(f"bleepstore_testing.kits.{name}")), name

def test_fixture_uses_the_patched_class(request):
    with mock.patch("bleepstore.testing.Server") as patched:
        assert request.getfixturevalue("s3_server") is patched().__enter__()
"""


def test_project_gets_rewritten_assertions_and_can_patch_the_server_of_the_fixture(tmp_path):
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "test_project.py").write_text(PROJECT)
    done = python(*PYTEST, "-p", "anyio", tmp_path)
    assert "2 passed" in done.stdout, done.stdout


@pytest.fixture(scope="module")
def endpoint_variables() -> Iterator[dict[str, str]]:
    with Server() as server:
        yield {
            "BLEEPSTORE_ENDPOINT": server.endpoint,
            "AWS_ACCESS_KEY_ID": server.access_key,
            "AWS_SECRET_ACCESS_KEY": server.secret_key,
        }


def test_e2e_runs_from_a_checkout_without_an_installation(endpoint_variables):
    # With -S, Python does not read the .pth files of the editable installation.
    variables = endpoint_variables | {"PYTHONPATH": sysconfig.get_path("purelib")}
    assert python("-S", "-c", "import bleepstore_testing", **variables).returncode == 1
    done = python("-S", *PYTEST, ROOT / "tests/e2e/test_ranges.py", **variables)
    assert done.returncode == 0, done.stdout


@pytest.mark.parametrize(
    "statement",
    [
        "from bleepstore import testing",
        "import bleepstore.testing.storage",
    ],
)
def test_import_without_the_part_names_the_remedy(statement):
    done = python("-S", "-c", statement, PYTHONPATH=str(ROOT / "core/src"))
    error = done.stdout.splitlines()[-1]
    assert error.startswith("ModuleNotFoundError: bleepstore.")
    assert error.endswith(
        "needs bleepstore_testing, which this installation lacks: reinstall bleepstore-core"
    )


def test_entry_point_of_pytest_loads_without_the_part():
    done = python("-S", "-c", "import bleepstore.pytest_plugin", PYTHONPATH=str(ROOT / "core/src"))
    assert done.returncode == 0, done.stdout


def test_missing_library_is_not_reported_as_a_missing_part():
    folders = os.pathsep.join(str(ROOT / folder) for folder in ("core/src", "plugins/testing/src"))
    done = python("-S", "-c", "import bleepstore.pytest_plugin", PYTHONPATH=folders)
    assert done.stdout.endswith("No module named 'pytest'\n")


@pytest.mark.parametrize("option", ["bleepstore_mock_aws", "bleepstore_redirect"])
@pytest.mark.parametrize(("value", "runs"), [("false", True), ("true", False)])
def test_pytest_without_the_part_runs_no_test_that_expects_redirection(tmp_path, option, value, runs):
    (tmp_path / "pytest.ini").write_text(f"[pytest]\n{option} = {value}\n")
    (tmp_path / "test_it.py").write_text("def test_it(): pass\n")
    # With -S, Python finds pytest and the core, but not the editable installation of the part.
    folders = os.pathsep.join((str(ROOT / "core/src"), sysconfig.get_path("purelib")))
    arguments = ("-m", "pytest", "-p", "bleepstore.pytest_plugin", tmp_path)
    done = python("-S", *arguments, PYTHONPATH=folders, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert ("1 passed" in done.stdout) is runs
    assert ("reinstall bleepstore-core" in done.stdout) is not runs
