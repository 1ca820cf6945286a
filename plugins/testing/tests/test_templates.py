"""``bleepstore plugin new``. ``tests/release/install/test_third_parties.py`` runs the new plugins."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore_testing.templates import distribution
from bleepstore_testing.templates.distribution import MAX_NAME_LENGTH, Skeleton

KINDS = pytest.mark.parametrize("kind", [(), ("--native",)], ids=["opaque", "native"])


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


def files(folder: Path) -> dict[str, str]:
    return {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file()}


@KINDS
def test_new_plugin_has_its_name_in_all_files(folder, capsys, kind):
    assert main(["plugin", "new", "backend", "deep_shelf", *kind]) == 0
    assert "pip install -e '.[test]' && pytest" in capsys.readouterr().out
    written = files(folder / "bleepstore-backend-deep-shelf")
    assert {
        *("README.md", "pyproject.toml", "tests/test_contract.py"),
        *(f"src/bleepstore_backend_deep_shelf/{name}" for name in ("py.typed", "plugin.py", "backend.py")),
    } <= set(written)
    assert not [path for path, text in written.items() if re.search(r"@[A-Z]+@", path + text)]
    assert 'deep_shelf = "bleepstore_backend_deep_shelf.plugin:plugin"' in written["pyproject.toml"]
    assert "class DeepShelfBackend(" in written["src/bleepstore_backend_deep_shelf/backend.py"]


@pytest.mark.full
@pytest.mark.system
@KINDS
@pytest.mark.parametrize("name", ["x", "shelf", "deep_shelf"])
def test_new_plugin_passes_format_lint_and_type_checks(folder, kind, name):
    assert main(["plugin", "new", "backend", name, "made", *kind]) == 0
    commands = [("ruff", "format", "--check", "."), ("ruff", "check", "."), ("mypy", "src")]
    for command in commands if name == "shelf" else commands[:2]:
        arguments = [sys.executable, "-m", *command]
        done = subprocess.run(arguments, cwd="made", capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(
    "name", ["", "Shelf", "my-shelf", "1shelf", "_shelf", "shelf_", "a__b", "päckchen", "a b", "a/b", "../a",
             "x" * (MAX_NAME_LENGTH + 1), "a\n"]
)  # fmt: skip
def test_invalid_plugin_name_is_refused(folder, capsys, name):
    assert main(["plugin", "new", "backend", name, "made"]) == 2
    assert "backend name must" in capsys.readouterr().err
    assert list(folder.iterdir()) == []


@pytest.mark.parametrize("installed", [True, False])
def test_name_of_another_plugin_is_refused(folder, capsys, monkeypatch, installed):
    if not installed:
        monkeypatch.setattr(distribution, "entry_points", lambda group: ())
    assert main(["plugin", "new", "backend", "local"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith("bleepstore: local: ")
    assert "bleepstore-backend-local already" in line
    assert list(folder.iterdir()) == []


@pytest.mark.parametrize(
    ("name", "reason"),
    [("import", "is a Python keyword"), ("backend", "storage.backend is already a setting")],
)
def test_name_of_an_installed_package_is_refused(folder, capsys, name, reason):
    assert main(["plugin", "new", "backend", name]) == 2
    assert capsys.readouterr().err == f"bleepstore: {name}: {reason}\n"
    assert list(folder.iterdir()) == []


def test_nonempty_folder_is_refused_and_unchanged(folder, capsys):
    place = folder / "made"
    place.mkdir()
    (place / "file").write_text("mine")
    assert main(["plugin", "new", "backend", "shelf", "made"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith("bleepstore: made: already exists")
    assert files(folder) == {"made/file": "mine"}


def test_folder_with_only_desktop_files_is_used(folder):
    (folder / "made").mkdir()
    (folder / "made/.DS_Store").touch()
    assert main(["plugin", "new", "backend", "shelf", "made"]) == 0
    assert (folder / "made/pyproject.toml").exists()


def test_existing_file_is_refused_and_unchanged(folder, capsys):
    (folder / "made").write_text("mine")
    assert main(["plugin", "new", "backend", "shelf", "made"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith("bleepstore: made: already exists")
    assert main(["plugin", "new", "backend", "shelf", "made/inside"]) == 2
    assert capsys.readouterr().err.startswith("bleepstore: made/inside: ")
    assert files(folder) == {"made": "mine"}


def test_plugin_is_written_to_an_empty_or_missing_folder(folder):
    (folder / "made").mkdir()
    assert main(["plugin", "new", "backend", "shelf", "made"]) == 0
    assert main(["plugin", "new", "backend", "shelf", "far/away/made"]) == 0
    assert files(folder / "made") == files(folder / "far/away/made") == dict(Skeleton("shelf").texts())


def test_failed_write_leaves_no_files(folder, monkeypatch, capsys):
    def full(self, target):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(Path, "rename", full)
    assert main(["plugin", "new", "backend", "shelf", "made"]) == 2
    assert capsys.readouterr().err == "bleepstore: made: No space left on device\n"
    assert list(folder.iterdir()) == []
