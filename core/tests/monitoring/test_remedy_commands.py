"""Each command in a remedy is valid for the real parser, and finds the store of the server.

The test reads the source, so it also covers problems that are hard to cause.
"""

from __future__ import annotations

import ast
import re
import shlex
from argparse import ArgumentParser
from collections.abc import Iterator
from pathlib import Path

from bleepstore.cli.main import parser_of
from bleepstore.monitoring.printed_commands import PrintedCommands
from built_in_operations import FEATURES

ROOT = Path(__file__).parents[3]
COMMANDS = PrintedCommands(directory="/data", config="/etc/b.yaml")
WITHOUT_STORE = ("key create", "key add", "plugins")
OTHER_SOURCES = ("integrity.py", "log_recovery.py", "node_identity.py", "damaged_database.py", "drain.py")
"""They have the remedies of problems that other modules report."""


def texts(node: ast.AST) -> Iterator[str]:
    """The strings below a node, except docstrings. A value in an f-string becomes ``1``."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(str(part.value) if isinstance(part, ast.Constant) else "1" for part in node.values)
    elif isinstance(node, ast.Constant):
        yield str(node.value)
    elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
        for child in ast.iter_child_nodes(node):
            yield from texts(child)


def written_commands() -> Iterator[tuple[str, str]]:
    for path in (*ROOT.glob("core/src/**/*.py"), *ROOT.glob("plugins/*/src/**/*.py")):
        source = path.read_text()
        is_other_source = path.name in OTHER_SOURCES and "cli" not in path.parts
        if (is_other_source or re.search(r"\bProblem\(", source)) and "`bleepstore " in source:
            for text in texts(ast.parse(source)):
                yield from ((path.name, command) for command in re.findall("`bleepstore [^`]+`", text))


def fault(parser: ArgumentParser, written: str) -> str:
    words = shlex.split(COMMANDS.complete(written).strip("`"))[1:]
    if "--help" in words:
        return ""
    try:
        options = parser.parse_args(words)
    except SystemExit:
        return "the parser refuses it"
    if " ".join(words).startswith(WITHOUT_STORE):
        return ""
    if str(getattr(options, "config", "")) != COMMANDS.config:
        return "it lacks --config"
    return "" if getattr(options, "directory", "/data") in ("/data", "1") else "it lacks the data directory"


def test_commands_of_all_remedies_are_complete():
    commands = sorted(set(written_commands()))
    parser = parser_of(None)
    assert len(commands) > 40
    faults = {(name, written): fault(parser, written) for name, written in commands}
    report = "\n".join(f"{name}: {written}: {text}" for (name, written), text in faults.items() if text)
    assert not report, report


def actions(parser: ArgumentParser) -> list[ArgumentParser]:
    return [action for child in parser.subcommands.values() for action in actions(child)] or [parser]


def test_commands_of_features_get_and_accept_config_and_endpoint():
    commands = PrintedCommands(config="b.yaml", endpoint="http://b")
    parser = parser_of(None)
    names = {spec.parent or spec.name for feature in FEATURES for spec in feature.commands}
    names -= {"conformance", "plugin"}  # these tools use no configuration
    assert {"admin", "undo"} < names
    for action in (action for name in names for action in actions(parser.subcommands[name])):
        assert commands.complete(f"`{action.prog}`").endswith(" --config b.yaml --endpoint http://b`")
        assert {"--config", "--endpoint"} <= action._option_string_actions.keys(), action.prog
