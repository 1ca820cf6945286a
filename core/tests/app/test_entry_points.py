"""The server finds the same plugins as ``importlib_metadata``, and imports it only for unusual installs."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.ci

COMPARE = """
import json, sys
{before}
from bleepstore.app.discovery import _owner
from bleepstore.app.entry_points import installed_plugins

def described(points):
    loaded = lambda point: point.load() if point.module == "extra" else None
    return sorted((point.name, point.module, *_owner(point), loaded(point)) for point in points)

ours = described(installed_plugins())
used_library = "importlib_metadata" in sys.modules
from importlib_metadata import entry_points
assert ours == described(entry_points(group="bleepstore"))
print(json.dumps([[point for point in ours if point[1] == "extra"], used_library]))
"""
POINTS = (
    "[console_scripts]\nx = extra:main\n\n[bleepstore]\n# a comment\n extra = extra:Plugin.name\n[more]\na=b"
)
FOUND = [["extra", "extra", "My-Extra", "1.0", "loaded"]]


def install(
    site: Path, folder: str = "my_extra-1.0.dist-info", points: str = POINTS, version: str = "1.0"
) -> Path:
    (site / folder).mkdir(parents=True)
    metadata = "METADATA" if folder.endswith(".dist-info") else "PKG-INFO"
    (site / folder / metadata).write_text(f"Metadata-Version: 2.1\nName: My-Extra\nVersion: {version}\n")
    (site / folder / "entry_points.txt").write_text(points)
    (site / "extra.py").write_text("class Plugin: name = 'loaded'")
    return site


def compare(*path: Path | str, before: str = "") -> list[object]:
    """The entry points of the module ``extra``, and whether the library was needed to find them."""
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(map(str, path))}
    command = [sys.executable, "-P", "-c", COMPARE.format(before=before)]
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return list(json.loads(done.stdout))


def test_wheels_and_editable_installs_are_found_without_the_library(tmp_path):
    assert compare(install(tmp_path), tmp_path / "missing") == [FOUND, False]


def test_plugin_in_the_current_directory_is_found(tmp_path):
    before = f"import os; os.chdir({str(install(tmp_path))!r}); sys.path.insert(0, '')"
    assert compare(before=before) == [FOUND, False]


def test_plugin_in_a_zip_file_is_found(tmp_path):
    archive = shutil.make_archive(str(tmp_path / "plugins"), "zip", install(tmp_path / "site"))
    assert compare(archive) == [FOUND, True]


@pytest.mark.parametrize(
    ("site", "folder"), [("site", "My_Extra.egg-info"), ("My_Extra-1.0.egg", "EGG-INFO")]
)
def test_plugin_in_an_egg_is_found(tmp_path, site, folder):
    assert compare(install(tmp_path / site, folder)) == [FOUND, True]


def test_plugin_of_a_custom_finder_is_found(tmp_path):
    before = f"""
class Finder:
    def find_spec(self, *arguments):
        return None

    def find_distributions(self, context):
        from importlib_metadata import Distribution
        return [Distribution.at({str(install(tmp_path, "hidden/my_extra-1.0.dist-info") / "hidden")!r}
                                + "/my_extra-1.0.dist-info")]

sys.meta_path.append(Finder())
"""
    assert compare(tmp_path, before=before) == [FOUND, True]


def test_entry_point_with_extras_is_found(tmp_path):
    assert compare(install(tmp_path, points="[bleepstore]\nextra = extra : Plugin.name [fast]"))[0] == FOUND


@pytest.mark.parametrize(("points", "expected"), [(POINTS, FOUND), ("", [])])
def test_first_of_two_installations_counts(tmp_path, points, expected):
    second = install(tmp_path / "second", "My.Extra-2.0.dist-info", version="2.0")
    assert compare(install(tmp_path / "first", points=points), second)[0] == expected
