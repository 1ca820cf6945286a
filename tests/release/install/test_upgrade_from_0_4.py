"""Installers upgrade release 0.4, whose core had the features and transfer, and go back to it.

The steps are those of ``docs/operate/upgrading.md``. Needs a package index, and a clone that has the release.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.release.install.installers import (
    commit_all,
    files_of,
    has_the_default_plugins,
    installing_with,
    pull,
)
from tests.release.install.installing import ROOT, UV, environment, run, serving, wheels_in
from tests.release.install.test_clouds import client_of
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.timeout(1800), pytest.mark.full]

RELEASE = "bc53116"
MANUAL = (ROOT / "docs/operate/upgrading.md").read_text(encoding="utf-8")
NEW_DISTRIBUTIONS = re.findall(r"`pip uninstall ([^`]+)`", MANUAL)[0].split()
RULE = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "old/"}, "Expiration": {"Days": 1}}
UNLISTED_FILES = """
import importlib.metadata, pathlib, sysconfig
site = pathlib.Path(sysconfig.get_path("purelib"))
listed = {file.locate() for one in importlib.metadata.distributions() for file in one.files}
found = [path for path in site.glob("bleepstore*/**/*") if path.is_file() and path.suffix != ".pyc"]
print(*(path for path in found if path not in listed), *site.glob("bleepstore*-0.4.*"), end="")
print(*(name for name in ("features", "transfer") if any(site.glob(f"bleepstore/{name}/**/*.py*"))), end="")
"""
"""Prints the files of an environment that are left of release 0.4."""


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return files_of(RELEASE, tmp_path_factory.mktemp("release"))


@pytest.fixture(scope="module")
def old_wheels(release: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("old-wheels")
    run(UV, "build", "--all-packages", "--wheel", "--out-dir", str(folder), str(release))
    return folder


@contextmanager
def store(programs: Path) -> Iterator[Any]:
    """A client of the store in the current directory. A day of its lifecycle rules is one second."""
    with serving(programs, Path.cwd(), "data", environ={"BLEEPSTORE_LIFECYCLE_DAY": "1s"}) as endpoint:
        yield client_of(endpoint)


def create_store(programs: Path) -> None:
    assert run(str(programs / "bleepstore"), "--version") == "bleepstore 0.4.0\n"
    with store(programs) as s3:
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="cat", Body=b"kept")
        s3.put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": [RULE]})


def expires_and_exports(programs: Path) -> None:
    """The rule that release 0.4 has stored is applied, and ``export`` works."""
    with store(programs) as s3:
        s3.put_object(Bucket="photos", Key="old/dog")
        wait_for(lambda: s3.list_objects_v2(Bucket="photos", Prefix="old/")["KeyCount"] == 0)
    run(str(programs / "bleepstore"), "export", "data", "exported")
    assert Path("exported/photos/cat").read_bytes() == b"kept"
    shutil.rmtree("exported")


def is_upgraded(programs: Path, *extras: str) -> None:
    has_the_default_plugins(programs, *extras)
    python = (programs / "bleepstore").resolve().with_name("python")
    assert run(str(python), "-c", UNLISTED_FILES) == ""
    run(UV, "pip", "check", "--python", str(python))
    expires_and_exports(programs)


def test_upgrade_from_git_url_and_back_keeps_the_features(installer, release, checkout, tmp_path):
    repository = tmp_path / "repository"
    url = pull(repository, release)
    earlier = run("git", "rev-parse", "HEAD", cwd=repository).strip()
    installer("install", url)
    create_store(installer.programs)

    pull(repository, checkout)
    installer(*(installer.upgrade or ("install", "--upgrade", url)))
    is_upgraded(installer.programs)

    installer("uninstall", *(["bleepstore"] if installer.upgrade else ["--yes", *NEW_DISTRIBUTIONS]))
    installer("install", f"{url}@{earlier}")
    assert run(str(installer.programs / "bleepstore"), "--version") == "bleepstore 0.4.0\n"
    expires_and_exports(installer.programs)


@pytest.mark.parametrize("tool", ["pip", "uv"])
def test_upgrade_from_wheels_adds_features_and_transfer(tool, programs, old_wheels, distributions):
    install = installing_with(tool, programs)
    run(*install, f"--find-links={old_wheels}", "bleepstore[raft]==0.4.0")
    create_store(programs)
    run(*install, f"--find-links={distributions}", "--upgrade", "bleepstore[raft]")
    is_upgraded(programs, "raft")


@pytest.mark.parametrize("source", ["wheels", "folders", "git"])
def test_upgrade_of_single_distributions_names_the_commands_for_the_new_ones(
    source, programs, old_wheels, our_wheels, checkout
):
    folders = {"bleepstore-core": "core", "bleepstore-backend-local": "plugins/backend-local"}
    install = installing_with("pip", programs)
    url = commit_all(checkout).replace("file://", "file://localhost")  # older releases of pip need a host
    run(*install, *(str(wheels_in(old_wheels)[name]) for name in folders))
    create_store(programs)
    requirements = {
        "wheels": [str(our_wheels[name]) for name in folders],
        "folders": [str(checkout / folder) for folder in folders.values()],
        "git": [f"{name} @ {url}#subdirectory={folder}" for name, folder in folders.items()],
    }
    run(*install, "--upgrade", *requirements[source])

    def output_of(*words: str) -> str:
        command = [programs / "bleepstore", *words]
        done = subprocess.run(command, env=environment(), capture_output=True, text=True, check=False)
        return done.stdout + done.stderr

    def remedies(endpoint: str) -> list[str]:
        problems = json.loads(output_of("status", "--json", "--endpoint", endpoint))["problems"]
        return [problem["remedy"] for problem in problems if problem["kind"] == "missing-feature"]

    with store(programs) as s3:
        (remedy,) = wait_for(lambda: remedies(s3.meta.endpoint_url))
    for message in (remedy, output_of("export", "data", "exported")):
        (arguments,) = re.findall(r"pip install ([^`\n]+)", message)
        run(*install, *shlex.split(arguments))
    expires_and_exports(programs)


def test_make_renews_the_environment_of_a_checkout_after_a_pull(release, checkout, tmp_path):
    repository = tmp_path / "repository"
    make = ("make", ".venv/.runtime", f"PYTHON={os.path.realpath(sys.executable)}")  # what `make serve` needs
    pull(repository, release)
    run(*make, cwd=repository, MAKEFLAGS="")
    create_store(repository / ".venv/bin")
    shutil.copytree(ROOT / "tests", checkout / "tests", ignore=shutil.ignore_patterns("*.py*"))  # *.mk
    pull(repository, checkout)
    run(*make, cwd=repository, MAKEFLAGS="")
    is_upgraded(repository / ".venv/bin")
