"""Completion scripts and the manual page."""

import subprocess
import sys
from pathlib import Path

import pytest
from bleepstore.cli.completion import FOLDER, SHELLS
from bleepstore.cli.main import main

TOOLS = Path(__file__).parents[2] / "tools"


def test_generated_files_are_those_of_the_package(monkeypatch: pytest.MonkeyPatch) -> None:
    """The contents may differ in a checkout, because each release generates the files again."""
    monkeypatch.syspath_prepend(str(TOOLS))
    import command_line

    try:
        documents = command_line.documents()
    finally:
        sys.modules.pop("command_line")
    assert {path.name for path in documents} == {path.name for path in FOLDER.iterdir()}
    for text in documents.values():
        assert all(word in text for word in ("serve", "scrub", "usage", "follow"))


@pytest.mark.parametrize("shell", SHELLS)
def test_completion_is_printed(shell: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(("completion", shell)) == 0
    assert "log-level" in capsys.readouterr().out


@pytest.mark.system
def test_bash_completes_actions_and_options() -> None:
    script = f"""
        source {FOLDER / "bleepstore.bash"}
        complete_last() {{
            COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _shtab_bleepstore; echo "${{COMPREPLY[@]}}"
        }}
        complete_last bleepstore admin lo
        complete_last bleepstore admin requests --fo
    """
    done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["log-level", "--follow"]
