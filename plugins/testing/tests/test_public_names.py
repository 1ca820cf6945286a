"""The published and documented names of the test tools work, although their code is not in the core."""

import ast
import json
import os
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from bleepstore.testing import Server
from bleepstore.testing.s3.areas import AREAS
from forwarding_files import source_module, targets

from tests.support.repository import ROOT

PREFIXES = ("bleepstore.testing", "bleepstore.pytest_plugin")
DOCUMENTED = {
    "bleepstore.testing.events": ["Events"],  # the type of the fixture s3_events
    "bleepstore.testing.s3": [],
    "bleepstore.testing.s3.areas": ["AREAS"],
    "bleepstore.testing.s3.expectations": ["Answer", "fetch", "refused", "send"],
    "bleepstore.testing.s3.fixtures": ["endpoint", "target"],
    "bleepstore.testing.s3.target": ["Account", "Target"],
}
"""The manual or tests/e2e of a release uses these names, which the API snapshot does not record."""
AREA_MODULES = [f"bleepstore.testing.s3.areas.{area}" for area in AREAS]
PYTEST = ("-m", "pytest", "-p", "no:cacheprovider", "-W", "error")


def recorded_modules(package: str, members: dict[str, Any]) -> Iterator[tuple[str, list[str]]]:
    """The test tools in the API snapshot, each with the names of its members."""
    for name, member in members.items():
        module = f"{package}.{name}"
        if member["kind"] == "module" and module.startswith(PREFIXES):
            yield module, list(member["members"])
            yield from recorded_modules(module, member["members"])


SNAPSHOT = json.loads((ROOT / "specs/api-snapshot.json").read_text())
NAMES = dict(recorded_modules("bleepstore", SNAPSHOT["modules"])) | DOCUMENTED


def python(*arguments: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, *arguments],
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"} | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def test_exactly_the_published_and_documented_modules_are_forwarded():
    forwarded = {name for name in targets() if name.startswith(PREFIXES)}
    assert forwarded == {*NAMES, *AREA_MODULES} - {"bleepstore.testing"}


def test_forwarding_folder_has_no_other_code():
    """The import contract lets each file in this folder import the test tools."""
    folder = ROOT / "core/src/bleepstore/testing"
    for file in set(folder.rglob("*.py")) - {folder / "__init__.py"}:
        statements = [type(statement) for statement in ast.parse(file.read_text()).body]
        assert statements == [ast.Expr, ast.ImportFrom, ast.ImportFrom, ast.If, ast.Expr], file


@pytest.mark.parametrize("module", NAMES)
def test_public_name_gives_the_object_of_the_code(module):
    public = import_module(module)
    source = import_module(source_module(module))
    for name in NAMES[module]:
        assert getattr(public, name) is getattr(source, name)
    assert public.__doc__ == source.__doc__
    assert getattr(public, "__all__", None) == getattr(source, "__all__", None)


def test_each_name_is_an_attribute_after_importing_only_the_package():
    uses = [f"{module}.{name}" for module, names in NAMES.items() for name in names]
    uses = [use for use in uses if use.startswith("bleepstore.testing.")]
    done = python("-c", "\n".join(["import bleepstore.testing", *uses]))
    assert done.returncode == 0, done.stdout


@pytest.mark.parametrize("package", ["bleepstore.testing", "bleepstore.testing.s3"])
@pytest.mark.parametrize("name", ["unknown", "process", "run", "a.b", "", "__wrapped__"])
def test_unknown_or_private_attribute_raises_attribute_error(package, name):
    assert not hasattr(import_module(package), name)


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


@pytest.mark.parametrize("create", [False, True])
@pytest.mark.parametrize(
    "path",
    [
        "bleepstore.pytest_plugin.s3_server",
        "bleepstore.testing.server.Popen",
        "bleepstore.testing.storage.damage_file",
        "bleepstore.testing.storage.all_layouts.StorageKit",
        "bleepstore.testing.s3.areas.AREAS",
        "bleepstore.testing.s3.areas.ranges.refused",
    ],
)
def test_patch_reaches_the_code_and_is_undone(path, create):
    module, _, name = path.rpartition(".")
    both = [import_module(module), import_module(source_module(module))]
    original = getattr(both[0], name)
    with mock.patch(path, create=create) as replacement:
        assert [getattr(holder, name) for holder in both] == [replacement, replacement]
    assert [getattr(holder, name) for holder in both] == [original, original]


def test_deletion_in_a_package_reaches_the_code(monkeypatch):
    monkeypatch.delattr("bleepstore.testing.storage.damage_file")
    assert not hasattr(import_module("bleepstore_testing.kits.storage"), "damage_file")


OLD_CONFTEST = """
import pytest

pytest_plugins = ["bleepstore.pytest_plugin"]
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
        assert "@pytest_ar" in vars(import_module(f"bleepstore.testing.{name}")), name

def test_fixture_uses_the_patched_class(request):
    with mock.patch("bleepstore.testing.Server") as patched:
        assert request.getfixturevalue("s3_server") is patched().__enter__()
"""


def test_project_gets_rewritten_assertions_and_can_patch_the_server_of_the_fixture(tmp_path):
    (tmp_path / "conftest.py").write_text(OLD_CONFTEST)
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


@pytest.mark.parametrize("mode", ["prepend", pytest.param("importlib", marks=pytest.mark.full)])
def test_area_runs_by_its_module_name(endpoint_variables, mode):
    options = ("--noconftest", f"--import-mode={mode}", "-p", "bleepstore.testing.s3.fixtures")
    done = python(*PYTEST, *options, "--pyargs", "bleepstore.testing.s3.areas.ranges", **endpoint_variables)
    assert done.returncode == 0, done.stdout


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
