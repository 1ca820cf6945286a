"""``packaging/upload.py`` with twine and a local index: no published file requires a free name."""

import io
import json
import os
import re
import subprocess
import sys
import tarfile
import threading
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.release.install.installing import OURS, ROOT
from tests.release.install.local_index import LocalIndex

pytestmark = [pytest.mark.system, pytest.mark.timeout(900), pytest.mark.full]


@pytest.fixture
def index() -> Iterator[LocalIndex]:
    with LocalIndex() as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def upload(folder: Path, index: LocalIndex, *options: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, ROOT / "packaging/upload.py", folder, "--repository-url", index.url, *options]
    environ = {**os.environ, "TWINE_USERNAME": "test", "TWINE_PASSWORD": "test"}
    return subprocess.run(command, env=environ, capture_output=True, text=True)


def write_project(
    folder: Path,
    name: str,
    *,
    requires: str = "pluggy",
    build_requires: str = "hatchling",
    version: str = "1",
    has_url: bool = True,
) -> None:
    """Write a wheel and a source distribution that have only metadata."""
    stem = f"{name.replace('-', '_')}-{version}"
    metadata = f"Metadata-Version: 2.4\nName: {name}\nVersion: {version}\nRequires-Dist: {requires}\n"
    if has_url:
        metadata += "Project-URL: Source, https://example.com/\n"
    with zipfile.ZipFile(folder / f"{stem}-py3-none-any.whl", "w") as wheel:
        wheel.writestr(f"{stem}.dist-info/METADATA", metadata)
    sources = {"PKG-INFO": metadata, "pyproject.toml": f'build-system.requires = ["{build_requires}"]'}
    with tarfile.open(folder / f"{stem}.tar.gz", "w:gz") as archive:
        for file_name, text in sources.items():
            member = tarfile.TarInfo(f"{stem}/{file_name}")
            member.size = len(text)
            archive.addfile(member, io.BytesIO(text.encode()))


@pytest.fixture
def small_release(tmp_path: Path) -> Path:
    write_project(tmp_path, "bleepstore", requires="bleepstore-core")
    write_project(tmp_path, "bleepstore-core")
    return tmp_path


def test_first_upload_takes_four_days_and_is_safe_after_each_file(linked_distributions, index):
    for project_count in (4, 8, 12):
        stopped = upload(linked_distributions, index)
        assert stopped.returncode == 1
        assert len(index.projects) == project_count
        assert "Too many new projects" in stopped.stdout
        assert "The upload is incomplete" in stopped.stderr
        index.created_today = 0
    assert upload(linked_distributions, index).returncode == 0
    assert len(index.uploads) == 2 * len(OURS)

    published = set()
    for (project, _), form in index.uploads.items():
        required = set(re.findall(r"bleepstore[\w-]*", " ".join(form["requires_dist"])))
        assert required <= published, project
        assert required or project == "bleepstore-core"
        published.add(project)


def test_order_follows_extras_and_build_requirements(tmp_path, index):
    write_project(tmp_path, "bleepstore", requires="BleepStore_A[fast]==1; extra == 'a'")
    write_project(tmp_path, "bleepstore-a", build_requires="bleepstore-b")
    write_project(tmp_path, "bleepstore-b", requires="bleepstore-b[fast]; extra == 'all'")
    assert upload(tmp_path, index).returncode == 0
    assert index.projects == ["bleepstore-b", "bleepstore-a", "bleepstore"]


def test_upload_stops_at_a_project_of_another_account(small_release, index):
    index.projects_of_others.add("bleepstore-core")
    stopped = upload(small_release, index)
    assert stopped.returncode == 1
    assert index.projects == []
    assert "403" in stopped.stdout


def test_repeated_upload_with_changed_files_fails(small_release, index):
    assert upload(small_release, index).returncode == 0
    write_project(small_release, "bleepstore-core", requires="rich")
    stopped = upload(small_release, index)
    assert stopped.returncode == 1
    assert "File already exists" in stopped.stdout


def test_each_file_is_uploaded_with_its_attestation(small_release, index):
    names = sorted(path.name for path in small_release.glob("bleepstore*"))
    for name in names:
        (small_release / f"{name}.publish.attestation").write_text(json.dumps(name))
    assert upload(small_release, index, "--attestations").returncode == 0
    received = sorted(json.loads(form["attestations"][0]) for form in index.uploads.values())
    assert received == [[name] for name in names]


@pytest.mark.parametrize(
    ("core", "message"),
    [
        ({"has_url": False}, "REPOSITORY_FILES="),
        ({"requires": "bleepstore; extra == 'all'"}, "bleepstore-core requires bleepstore, so no order"),
        ({"build_requires": "bleepstore"}, "bleepstore-core requires bleepstore, so no order"),
        ({"requires": "bleepstore-new"}, "has no wheel of bleepstore-new"),
        ({"version": "2"}, "has the versions 1, 2"),
    ],
)
def test_unsafe_release_uploads_nothing(small_release, index, core, message):
    write_project(small_release, "bleepstore-core", **core)
    refused = upload(small_release, index)
    assert refused.returncode == 1
    assert index.projects == []
    assert message in refused.stderr


@pytest.mark.parametrize("name", ["bleepstore-1.tar.gz", "bleepstore-1-py3-none-any.whl"])
def test_damaged_or_missing_file_uploads_nothing(small_release, index, name):
    os.truncate(small_release / name, 50)
    assert f"{name} cannot be read" in upload(small_release, index).stderr
    (small_release / name).unlink()
    assert "of bleepstore: run make release-check" in upload(small_release, index).stderr
    assert index.projects == []
