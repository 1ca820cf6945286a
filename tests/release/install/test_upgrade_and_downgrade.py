"""Installers get the bundled plugins from each kind of source, upgrade the last release, and go back to it.

The steps are those of ``docs/operate/upgrading.md``. The tests need a package index, and a clone with that
release.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
from importlib.metadata import distributions as installed_distributions
from pathlib import Path

import pytest
from bleepstore import __version__
from bleepstore.optional.own_packages import BUNDLED

from tests.release.install.installers import files_of, has_the_default_plugins, installing_with, pull
from tests.release.install.installing import ROOT, UV, run, source_distributions_in
from tests.support.partial_installation import KERNEL
from tests.support.releases.archives import LAST_RELEASE
from tests.support.server import ServerProcess
from tests.support.status_client import call

pytestmark = [pytest.mark.system, pytest.mark.timeout(1800), pytest.mark.full]

OLD_VERSION = "0.8.0"
BODY = b"kept" * 50_000
TEST_SERVER = """
from bleepstore.testing import Server
with Server() as server:
    server.create_bucket("photos")
    server.reset()
"""


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return files_of(LAST_RELEASE, tmp_path_factory.mktemp("release"))


@pytest.fixture(scope="module")
def old_wheels(release: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("old-wheels")
    run(UV, "build", "--all-packages", "--wheel", "--out-dir", str(folder), str(release))
    return folder


def requirements(tool: str, source: str, version: str, files: Path, distributions: Path) -> list[str]:
    """The arguments that install a version. All versions use one clone in the current directory."""
    if source == "wheels":
        return [f"--find-links={distributions}", f"bleepstore=={version}"]
    if source == "sdists":
        archives = source_distributions_in(distributions)
        return [str(archives[name]) for name in KERNEL]

    clone = Path("clone").absolute()
    url = pull(clone, files)
    if source == "git":
        return ["--upgrade", url]
    if source == "editable":
        return ["-e", str(clone / "core"), "-e", str(clone / "plugins/backend-local")]
    # By default, uv installs a required member of its workspace as editable.
    options = ["--no-sources"] if tool == "uv" else []
    return [*options, str(clone / "core"), str(clone / "plugins/backend-local")]


def check_files(programs: Path, version: str) -> None:
    """The installer has left no file of another version, and has deleted none of this version."""
    (site,) = programs.parent.glob("lib/*/site-packages")
    listed = set()
    for distribution in installed_distributions(path=[str(site)]):
        if distribution.name.startswith("bleepstore"):
            assert distribution.version == version
            # `Distribution.files` omits missing files.
            lines = distribution.read_text("RECORD").splitlines()
            listed |= {site / line.partition(",")[0] for line in lines}
    assert [path for path in listed if not path.exists()] == []

    present = {path for path in site.glob("bleepstore*/**/*") if path.is_file() and path.suffix != ".pyc"}
    assert present - listed == set()


def check_installation(programs: Path, version: str) -> None:
    """Use each bundled plugin. The first call creates a store, and later calls read it."""
    check_files(programs, version)
    command = str(programs / "bleepstore")
    assert all(plugin["active"] for plugin in json.loads(run(command, "plugins", "--json")))

    server = ServerProcess(Path("server").absolute(), python=programs / "python")
    is_new = not server.data.exists()
    try:
        server.start()
        if is_new:
            server.s3.create_bucket(Bucket="photos")
            server.s3.put_object(Bucket="photos", Key="cat", Body=BODY)
            server.iam.create_user(UserName="carol")
        assert server.read("photos", "cat") == BODY
        assert server.iam.get_user(UserName="carol")["User"]["UserName"] == "carol"
        assert call(server, "GET", "server")["version"] == version
        assert server.stop() == 0
    finally:
        server.kill()

    assert "scrubbed 1 blob" in run(command, "scrub", str(server.data))
    run(str(programs / "python"), "-c", TEST_SERVER)


@pytest.mark.parametrize("source", ["folders", "editable", "sdists"])
@pytest.mark.parametrize("tool", ["pip", "uv"])
def test_new_installation_has_the_bundled_plugins(tool, source, programs, checkout, distributions):
    """``test_one_command.py`` has new installations from wheels and from git."""
    run(*installing_with(tool, programs), *requirements(tool, source, __version__, checkout, distributions))
    check_installation(programs, __version__)

    for package in BUNDLED:
        file = run(str(programs / "python"), "-c", f"import {package}; print({package}.__file__)")
        is_in_clone = Path(file).is_relative_to(Path("clone").absolute())
        assert is_in_clone == (source == "editable")


@pytest.mark.parametrize(
    ("tool", "source"),
    [
        ("pip", "folders"),
        ("pip", "editable"),
        ("pip", "git"),
        ("pip", "wheels"),
        ("uv", "folders"),
        ("uv", "editable"),
        ("uv", "git"),
        pytest.param("uv", "wheels", marks=pytest.mark.ci),
    ],
)
def test_upgrade_and_downgrade_keep_plugins_and_store(
    tool, source, programs, release, old_wheels, checkout, distributions
):
    old = (OLD_VERSION, release, old_wheels)
    new = (__version__, checkout, distributions)
    for version, files, archives in (old, new, old):
        run(*installing_with(tool, programs), *requirements(tool, source, version, files, archives))
        check_installation(programs, version)


def test_upgrade_from_git_url_and_back_keeps_plugins_and_store(installer, release, checkout, tmp_path):
    def installed() -> Path:
        """The programs of the environment. pipx and uv keep only a link in their own folder."""
        return (installer.programs / "bleepstore").resolve().parent

    repository = tmp_path / "repository"
    url = pull(repository, release)
    earlier = run("git", "rev-parse", "HEAD", cwd=repository).strip()
    installer("install", url)
    check_installation(installed(), OLD_VERSION)

    pull(repository, checkout)
    installer(*(installer.upgrade or ("install", "--upgrade", url)))
    has_the_default_plugins(installer.programs)
    check_installation(installed(), __version__)

    if installer.upgrade:
        installer("uninstall", "bleepstore")
    installer("install", f"{url}@{earlier}")
    check_installation(installed(), OLD_VERSION)


def test_make_renews_the_environment_after_a_pull_and_after_going_back(release, checkout, tmp_path):
    clone = tmp_path / "clone"
    # The Makefile includes files of the tests.
    shutil.copytree(ROOT / "tests", checkout / "tests", ignore=shutil.ignore_patterns("*.py*"))
    make = ("make", ".venv/.runtime", f"PYTHON={os.path.realpath(sys.executable)}")  # `make serve` needs it
    for version, files in ((OLD_VERSION, release), (__version__, checkout), (OLD_VERSION, release)):
        pull(clone, files)
        # `make test-full` exports SUITE, and a Makefile refuses a suite that it does not know.
        run(*make, cwd=clone, MAKEFLAGS="", SUITE="")
        check_installation(clone / ".venv/bin", version)
