"""The files of a release: their metadata, their installation, and the first commands of the README.

``make release-check`` tests the files in ``dist``. ``.github/workflows/release.yml`` then publishes them.
"""

import re
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest
from bleepstore import __version__

from tests.release.install.installers import has_the_default_plugins
from tests.release.install.installing import (
    CLOUDS,
    OURS,
    ROOT,
    build_distributions,
    make_environment,
    metadata_of,
    readme_of,
    run,
    source_distributions_in,
    wheels_in,
)
from tests.release.pages.page_run import run_page

pytestmark = [pytest.mark.system, pytest.mark.timeout(900), pytest.mark.full]

FOLDERS = {
    "bleepstore" if folder == "." else f"bleepstore-{Path(folder).name}": ROOT / folder for folder in OURS
}
"""The folders of the distributions by their names."""


def without_targets(markdown: str) -> str:
    """The text without the targets of links."""
    return re.sub(r"\]\([^)]*\)", "]", markdown).strip()


def test_every_distribution_has_both_files_of_this_version(distributions):
    files = {path.name for path in distributions.iterdir() if path.suffix in (".gz", ".whl")}
    names = {name.replace("-", "_") for name in FOLDERS}
    assert files == {
        f"{name}-{__version__}{end}" for name in names for end in (".tar.gz", "-py3-none-any.whl")
    }


def test_source_distributions_build_the_same_wheels_as_the_repository(distributions, our_wheels, tmp_path):
    build_distributions(tmp_path, "--wheel")
    from_repository = {name: wheel.read_bytes() for name, wheel in wheels_in(tmp_path).items()}
    from_sources = {name: wheel.read_bytes() for name, wheel in our_wheels.items()}
    assert from_repository.keys() == from_sources.keys()
    assert [name for name, wheel in from_repository.items() if wheel != from_sources[name]] == []


def test_indexes_accept_the_metadata(distributions):
    files = [*source_distributions_in(distributions).values(), *wheels_in(distributions).values()]
    run(sys.executable, "-m", "twine", "check", "--strict", *map(str, files))


@pytest.mark.parametrize("name", FOLDERS)
def test_metadata_has_license_readme_and_requirements(name, our_wheels):
    metadata = metadata_of(our_wheels[name])
    folder = FOLDERS[name]
    assert metadata["Name"] == name
    assert metadata["Version"] == __version__
    assert metadata["License-Expression"] == "Apache-2.0"
    assert metadata["License-File"] == "LICENSE"
    with zipfile.ZipFile(our_wheels[name]) as file:
        license_file = file.read(f"{name.replace('-', '_')}-{__version__}.dist-info/licenses/LICENSE")
    assert license_file == (ROOT / "LICENSE").read_bytes()
    assert metadata["Description-Content-Type"] == "text/markdown"
    assert without_targets(readme_of(our_wheels[name])) == without_targets((folder / "README.md").read_text())
    requirements = metadata.get_all("Requires-Dist", [])
    assert [requirement for requirement in requirements if "@" in requirement] == []
    ours = {requirement.partition(";")[0] for requirement in requirements if "bleepstore" in requirement}
    assert {requirement.partition("==")[2] for requirement in ours} <= {__version__}
    assert (f"bleepstore-core=={__version__}" in ours) == (name != "bleepstore-core")


def test_wheel_of_the_console_contains_every_page(our_wheels):
    pages = [page.relative_to(ROOT) for folder in ("docs", "specs") for page in (ROOT / folder).rglob("*.md")]
    with zipfile.ZipFile(our_wheels["bleepstore-console"]) as file:
        assert {f"bleepstore_console/manual/{page}" for page in pages} <= set(file.namelist())


def test_source_distributions_contain_no_tests(distributions):
    for path in source_distributions_in(distributions).values():
        with tarfile.open(path) as archive:
            assert [name for name in archive.getnames() if name.split("/")[1] == "tests"] == []


@pytest.mark.parametrize("files_in", [wheels_in, source_distributions_in], ids=["wheels", "sources"])
def test_first_commands_of_the_readme_work_after_an_installation(files_in, distributions, tmp_path):
    """``make_environment`` also checks that the requirements of all installed distributions are met."""
    files = files_in(distributions)
    assert files.keys() == FOLDERS.keys()
    programs = make_environment(tmp_path / "environment", *map(str, files.values()))
    command = programs / "bleepstore"
    assert run(str(command), "--version", cwd=tmp_path) == f"bleepstore {__version__}\n"
    has_the_default_plugins(programs, *CLOUDS, "raft", "select")
    (tmp_path / "page").mkdir()
    output = run_page(ROOT / "README.md", tmp_path / "page", command, Path(sys.executable).parent)
    assert " 6 hello.txt\n" in output
