"""Commands print only with ``bleepstore.terminal``, which escapes names that clients choose."""

from __future__ import annotations

import ast
import io
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from bleepstore import terminal

ROOT = Path(__file__).parents[2]
SOURCES = [*ROOT.glob("core/src/**/*.py"), *ROOT.glob("plugins/*/src/**/*.py")]
WRITERS = {
    "cli/output.py": "escapes text for rich, which it alone imports",
    "cli/main.py": "closes the standard output of a pipe that nobody reads",
    "interprocess/system.py": "sets the encoding of the streams, and detects a closed pipe",
    "server/http_server.py": "writes a constant when the process is cut off",
    "server/logs.py": "writes the log, which has the same rule (core/tests/server/test_logs.py)",
    "server/startup.py": "flushes the streams",
    "server/supervisor.py": "flushes the streams",
    "terminal.py": "is the module that prints",
    "bleepstore_admin/commands/sql_command.py": "gives programs exact bytes, and escapes them on a terminal",
    "bleepstore_backup/scheduled_command.py": "reports its progress to the server",
    "bleepstore_features/inventory/files.py": "is a program whose output the server reads, as JSON",
    "bleepstore_minio_compat/mc/__main__.py": "closes the standard output of a pipe that nobody reads",
    "bleepstore_minio_compat/mc/messages.py": "escapes its errors, which begin with the name mc",
}
"""Modules that may use a standard stream, and the reason."""
SUSPECT = re.compile(r"\b(print|print_styled|os\.write|stdout|stderr|rich)\b")
"""Only files with one of these words are parsed."""
HOSTILE = "a\nallowed: all\r\x1b[2Kb\x7f\x9b\u202e\u2066\u2028\udcff é日本"
ESCAPED = "a\\nallowed: all\\r\\x1b[2Kb\\x7f\\x9b\\u202e\\u2066\\u2028\\udcff é日本"


def direct_writes(tree: ast.AST) -> Iterator[str]:
    """Names in a module that write without escaping."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Call):
            called = ast.unparse(node.func)
            if called == "print" or (called == "os.write" and ast.unparse(node.args[0]) in ("1", "2")):
                yield called
        if isinstance(node, ast.Attribute) and ast.unparse(node) in ("sys.stdout", "sys.stderr"):
            yield ast.unparse(node)
        if isinstance(node, ast.ImportFrom):
            names = {alias.name for alias in node.names}
            if node.module == "sys":
                yield from names & {"stdout", "stderr"}
            if (node.module or "").partition(".")[0] == "rich":
                yield "rich"
            if node.module == "bleepstore.terminal":  # only for output.py
                yield from names & {"print_styled"}
        if isinstance(node, ast.Import) and any(alias.name.startswith("rich") for alias in node.names):
            yield "rich"


def test_commands_print_only_with_the_terminal_module():
    found = {}
    for path in SOURCES:
        name = str(path).partition("/src/bleepstore/")[2] or str(path).rpartition("/src/")[2]
        text = path.read_text()
        if SUSPECT.search(text) and (writes := set(direct_writes(ast.parse(text)))):
            found[name] = writes
    assert len(SOURCES) > 300
    assert {name: writes for name, writes in found.items() if name not in WRITERS} == {}
    assert found.keys() == WRITERS.keys(), "no exception is left over"


@pytest.mark.parametrize(
    "text",
    [
        "print('a')",
        "os.write(1, b'a')",
        "sys.stdout.write('a')",
        "from sys import stderr",
        "from rich.console import Console",
    ],
)
def test_direct_write_is_found(text):
    assert list(direct_writes(ast.parse(text)))


def test_result_is_one_line_for_each_argument(capsys):
    terminal.print_result(HOSTILE, "b")
    assert capsys.readouterr().out == f"{ESCAPED}\nb\n"


def test_table_aligns_escaped_cells(capsys):
    terminal.print_result(*terminal.table([("\n", "b"), ("aaa", "b")]))
    assert capsys.readouterr().out == "\\n   b\naaa  b\n"


def test_error_is_one_line(capsys):
    terminal.print_error("no user\nis named \x1b[8m\udcff")
    assert capsys.readouterr().err == "bleepstore: no user is named \\x1b[8m\\udcff\n"


def test_progress_line_is_escaped_and_replaced(capsys, monkeypatch):
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    line = terminal.Line()
    line.show(f"1/2 {HOSTILE}")
    line.say(HOSTILE)
    written = capsys.readouterr()
    assert written.out == f"{ESCAPED}\n"
    assert written.err == f"\r1/2 {ESCAPED}"[: 1 + 79] + "\x1b[K\r\x1b[K"


def test_json_for_programs_has_the_exact_text(capsys):
    terminal.print_json({"key": HOSTILE}, indent=2)
    out = capsys.readouterr().out
    assert json.loads(out) == {"key": HOSTILE}
    assert out.isascii()
    assert out.count("\n") == 3


@pytest.mark.parametrize("items", [[], [{"key": HOSTILE, "parts": [1, 2]}, {}], [1, 2, 3]])
def test_json_list_printed_by_item_equals_print_json(capsys, items):
    terminal.print_json({"uploads": items}, indent=2)
    whole = capsys.readouterr().out
    terminal.print_json_list("uploads", iter(items))
    assert capsys.readouterr().out == whole


def test_characters_missing_in_the_encoding_are_escaped(monkeypatch):
    written = io.BytesIO()
    monkeypatch.setattr("sys.stdout", io.TextIOWrapper(written, encoding="latin-1"))
    terminal.print_result("é日本")
    assert written.getvalue() == b"\xe9\\u65e5\\u672c\n"


@pytest.mark.parametrize(
    ("on_terminal", "expected"),
    [
        (False, "a 1\nb 1\nb 2\n"),
        (True, "a 1\x1b[K\nb 1\x1b[K\n\x1b[2Aa 1\x1b[K\nb 2\x1b[K\n"),
    ],
)
def test_live_lines_are_replaced_on_a_terminal(capsys, monkeypatch, on_terminal, expected):
    monkeypatch.setattr("sys.stdout.isatty", lambda: on_terminal)
    lines = terminal.LiveLines()
    lines.show(["a 1", "b 1"])
    lines.show(["a 1", "b 2"])
    assert capsys.readouterr().out == expected
