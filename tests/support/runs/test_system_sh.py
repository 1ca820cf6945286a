"""Where `tests/support/system.sh` takes programs from: the machine, wherever it has what fits together."""

import shutil
import subprocess
from pathlib import Path

import pytest

SCRIPT = Path(__file__).parents[1] / "system.sh"
TOOLS = ("sh", "mkdir", "rm", "chmod", "sed", "cat")
"""All that a machine without Debian's packages needs."""


@pytest.fixture
def machine(tmp_path: Path) -> Path:
    """The only folder of programs, with all that tests drive."""
    programs = tmp_path / "programs"
    programs.mkdir()
    for name in TOOLS:
        (programs / name).symlink_to(str(shutil.which(name)))
    for name, version in {
        "chromium": 156,
        "chromedriver": 156,
        "nginx": 1,
        "haproxy": 2,
        "wrk": 4,
        "strace": 6,
        "prometheus": 2,
        "goaccess": 1,
        "initdb": 15,
        "postgres": 15,
        "pg_basebackup": 15,
        "pgbouncer": 1,
    }.items():
        add(programs / name, version)
    return programs


def add(program: Path, version: int) -> None:
    program.write_text(f'#!/bin/sh\necho "{program.name} {version}.0.1 $*"\n')
    program.chmod(0o755)


def prepare(machine: Path) -> subprocess.CompletedProcess[str]:
    command = ["sh", str(SCRIPT), str(machine.parent / "system")]
    return subprocess.run(command, env={"PATH": str(machine)}, capture_output=True, text=True)


def test_programs_of_the_machine_are_used(machine: Path) -> None:
    done = prepare(machine)
    assert done.returncode == 0
    assert done.stdout == ""
    assert done.stderr == ""
    for name in sorted(program.name for program in machine.iterdir() if program.name not in TOOLS):
        program = machine.parent / "system/bin" / name
        said = subprocess.run(["sh", str(program), "--an", "option"], capture_output=True, text=True).stdout
        assert said.startswith(f"{name} ")
        assert said.endswith("--an option\n")


@pytest.mark.parametrize("driver", [None, 155], ids=["without a driver", "with another version's driver"])
def test_browser_is_used_with_its_own_driver_only(machine: Path, driver: int | None) -> None:
    (machine / "chromedriver").unlink()
    if driver is not None:
        add(machine / "chromedriver", driver)
    done = prepare(machine)
    assert done.returncode == 1
    assert done.stderr == "tests need these programs on the PATH: chromium chromium-driver\n"
