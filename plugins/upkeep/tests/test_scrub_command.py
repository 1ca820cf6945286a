"""The output of ``bleepstore scrub`` as text, as JSON, and on a terminal."""

import io
import json
import sys
from argparse import ArgumentParser
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from bleepstore.exchange import Services
from bleepstore.metadata import Holder
from bleepstore.settings import Settings
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.terminal import CommandFailed
from bleepstore.testing.memory import MemoryBackend
from bleepstore.testing.metadata import Store
from bleepstore_testing.memory_backends.memory_native import NativeMemoryBackend
from bleepstore_upkeep.scrubbing import scrub_command
from bleepstore_upkeep.scrubbing.scrub import Finding, Kind
from bleepstore_upkeep.scrubbing.scrub_report import describe


class Result(NamedTuple):
    code: int
    stdout: str
    stderr: str


@pytest.fixture
def scrub(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """Runs the command on a store with one object. Its blob is missing, and its key clears a terminal."""

    def scrub(*options: str, storage: Any = None, terminal: bool = False) -> Result:
        out = io.StringIO()
        err = io.StringIO()
        err.isatty = lambda: terminal  # type: ignore[method-assign]

        @asynccontextmanager
        async def open_store(*, shared: bool) -> AsyncIterator[Services]:
            store = Store(lambda: SqliteEngine(tmp_path / "metadata.db", durable=False, token="one"))
            await store.open()
            if store.engine.fresh:
                await store.put(await store.make_bucket(), "lost\x1b[2J", blob="0" * 32)
            nothing: Any = None
            try:
                yield Services(
                    settings=Settings(),
                    accounts=nothing,
                    metadata=store.engine,
                    storage=storage or MemoryBackend(),
                    objects=nothing,
                    authenticators=(),
                    authorizers=(),
                    clock=lambda: 0,
                    new_id=lambda: "",
                )
            finally:
                await store.close()

        parser = ArgumentParser()
        scrub_command.configure(parser)
        arguments = parser.parse_args(options)
        arguments.open_store = open_store
        with monkeypatch.context() as patch:
            patch.setattr(sys, "stdout", out)
            patch.setattr(sys, "stderr", err)
            try:
                code = scrub_command.run(arguments)
            except CommandFailed as error:  # the command line prints it
                code = 2
                _ = err.write(f"bleepstore: {error}\n")
        return Result(code, out.getvalue(), err.getvalue())

    return scrub


def test_each_finding_is_one_line_with_escaped_control_characters(scrub):
    result = scrub()

    finding, summary = result.stdout.splitlines()
    assert result.code == 1
    assert result.stderr == ""
    assert finding.startswith(f"missing {'0' * 32}")
    assert "bucket/lost\\x1b[2J" in finding
    assert finding.endswith("is missing")
    assert "\x1b" not in result.stdout
    assert "0 blobs (0.0 MiB)" in summary
    assert "0 inline objects (0.0 MiB)" in summary
    assert summary.endswith(": 1 missing")


def test_json_has_one_object_per_line_and_the_unescaped_key(scrub):
    result = scrub("--json")

    finding, summary = map(json.loads, result.stdout.splitlines())
    assert result.code == 1
    assert result.stderr == ""
    assert finding == {
        "kind": "missing",
        "blob": "0" * 32,
        "detail": "the file is missing",
        "holders": [{"bucket": "bucket", "key": "lost\x1b[2J", "version": None, "upload": None}],
        "moved": None,
    }
    assert summary["kind"] == "summary"
    assert summary["missing"] == 1
    assert summary["damaged"] == 0


def test_scrub_shows_progress_on_a_terminal_and_keeps_only_findings(scrub):
    on_terminal = scrub(terminal=True)
    in_pipe = scrub()

    assert on_terminal.code == 1
    assert "0%  scrubbed 0 blobs" in on_terminal.stderr
    assert on_terminal.stderr.endswith("\r\x1b[K")  # erases the progress line
    assert on_terminal.stdout == in_pipe.stdout


def test_backend_that_cannot_be_scrubbed_is_code_2(scrub):
    result = scrub(storage=NativeMemoryBackend())

    assert result.code == 2
    assert result.stdout == ""
    (error,) = result.stderr.splitlines()
    assert "cannot be scrubbed" in error
    assert "`bleepstore rescan --verify`" in error


def test_line_names_the_first_five_objects_and_the_new_path():
    holders = [Holder(blob="b", bucket="bucket", key=str(number)) for number in range(7)]
    holders[1] = Holder(blob="b", bucket="bucket", key="1", upload="u")
    finding = Finding(
        kind=Kind.DAMAGED, blob="b", detail="cut short", holders=tuple(holders), moved="quarantine/b"
    )

    line = describe(finding)

    assert line.startswith("damaged b ")
    assert "bucket/0, bucket/1 (upload u), bucket/2, bucket/3, bucket/4" in line
    assert "bucket/5" not in line
    assert "2 more" in line
    assert "cut short" in line
    assert "quarantine/b" in line
