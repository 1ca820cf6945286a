"""The lists of `selection.py` name files that exist, and leave a part of each suite in `make test`."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.repository import ROOT
from tests.support.runs.selection import ALSO_ASGI, QUICK, SLOW


@pytest.mark.parametrize("name", [*SLOW, *QUICK, *ALSO_ASGI])
def test_listed_file_or_folder_exists(name: str) -> None:
    assert (ROOT / name).exists()


def test_each_slow_folder_has_a_quick_file() -> None:
    folders = [name for name in SLOW if name.endswith("/")]
    assert [folder for folder in folders if not any(name.startswith(folder) for name in QUICK)] == []


def collect(folder: Path, markers: str) -> list[str]:
    command = [sys.executable, "-m", "pytest", "-p", "selection", "--collect-only", "-q", "-m", markers]
    environ = {**os.environ, "PYTHONPATH": str(Path(__file__).parent), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(command, cwd=folder, env=environ, capture_output=True, text=True, check=True)
    return [line for line in done.stdout.splitlines() if "::" in line]


def test_each_test_is_selected_by_exactly_one_target(tmp_path: Path) -> None:
    slow, quick = "tests/features/jobs/test_new.py", "tests/features/jobs/test_job_operations.py"
    once, twice = "tests/protocol/wire/test_new_rule.py", "tests/protocol/wire/test_splitting.py"
    with_server = (
        "import pytest\n@pytest.mark.parametrize('server', ['fast', 'asgi'])\ndef test_it(server): pass"
    )
    for name in (slow, quick, once, twice):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(with_server if "wire" in name else "def test_it(): pass")
    (tmp_path / "pytest.ini").touch()
    assert collect(tmp_path, "not slow and not repeated") == [
        f"{quick}::test_it",
        f"{once}::test_it[fast]",
        f"{twice}::test_it[fast]",
        f"{twice}::test_it[asgi]",
    ]
    assert collect(tmp_path, "slow and not repeated") == [f"{slow}::test_it"]
    assert collect(tmp_path, "repeated") == [f"{once}::test_it[asgi]"]
