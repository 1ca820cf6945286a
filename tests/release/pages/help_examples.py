"""Runs the examples of ``bleepstore COMMAND --help`` as a person types them: in a shell, on a terminal."""

from __future__ import annotations

import os
import pty
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from bleepstore.cli.main import Parser, parser_of

from tests.release.pages.page_run import free_port
from tests.support.cluster.cluster_nodes import Node
from tests.support.shell import environment
from tests.support.waiting import PATIENCE, wait_for

PROGRAMS = Path(sys.executable).parent


@cache
def parsers() -> dict[str, Parser]:
    """The parsers of all commands and actions, by name: ``user``, ``user add``."""

    def below(parser: Parser) -> Iterator[Parser]:
        for child in parser.subcommands.values():
            yield child
            yield from below(child)

    return {parser.prog.removeprefix("bleepstore "): parser for parser in below(parser_of(None))}


def runnable(*commands: str) -> list[str]:
    """The names of these commands, or of their actions if they have some."""
    leaves = [name for name, parser in parsers().items() if not parser.subcommands]
    return [name for command in commands for name in leaves if f"{name} ".startswith(f"{command} ")]


@dataclass
class Shell:
    folder: Path
    variables: dict[str, str] = field(default_factory=dict)
    replaced: Mapping[str, str] = field(default_factory=dict)
    """Texts of the examples, and what stands for them in this test."""
    programs: Path = PROGRAMS
    """The folder of the ``bleepstore`` for commands that end."""

    def run(self, command: str) -> str:
        """Run the examples of a command, answer their questions with yes, and return their output."""
        output = ""
        for example in parsers()[command].examples:
            keyboard, terminal = pty.openpty()
            try:
                os.write(keyboard, b"y\n")
                done = subprocess.run(
                    ["bash", "-c", self._text(example)],
                    cwd=self.folder,
                    env=self._environment(self.programs),
                    stdin=terminal,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.STDOUT,
                    text=True,
                    timeout=5 * PATIENCE,
                )
            finally:
                os.close(keyboard)
                os.close(terminal)
            assert done.returncode == 0, f"{example}\n{done.stdout}"
            output += done.stdout
        return output

    @contextmanager
    def serving(self, example: str, ready: str) -> Iterator[None]:
        """Run an example that ends with Ctrl-C, on free ports. ``ready``: its output when it works."""
        text = self._text(example).replace("--port 9000", f"--port {free_port()}")
        text = text.replace("--port 9001", "--port 0").replace(
            "--address 127.0.0.1:9000", "--address 127.0.0.1:0"
        )
        variables = {**self._environment(PROGRAMS), "BLEEPSTORE_SERVER_PORT": "0"}
        log = self.folder / "example.log"
        with (
            log.open("w") as output,
            subprocess.Popen(
                ["bash", "-c", f"exec env {text}"],
                cwd=self.folder,
                env=variables,
                stdout=output,
                stderr=output,
            ) as process,
        ):
            try:
                wait_for(lambda: ready in log.read_text() or process.poll() is not None, ready, 5 * PATIENCE)
                assert process.poll() is None, f"{example}\n{log.read_text()}"
                yield
            finally:
                process.terminate()

    def _text(self, example: str) -> str:
        for old, new in self.replaced.items():
            example = example.replace(old, new)
        return example

    def _environment(self, programs: Path) -> dict[str, str]:
        kept = {name: value for name, value in environment().items() if not name.startswith("AWS_")}
        return {
            **kept,
            "PATH": f"{programs}{os.pathsep}{kept['PATH']}",
            "HOME": str(self.folder),
            **self.variables,
        }


def shell_of(node: Node, **replaced: str) -> Shell:
    """A shell on the machine of a node."""
    return Shell(node.directory, replaced={"node.yaml": str(node.configure()), **replaced})
