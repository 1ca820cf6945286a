"""All commands take buckets, durations and ``--json`` in the same way. The tests walk the whole parser."""

from __future__ import annotations

import argparse
import ast
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from bleepstore.cli.main import parser_of
from bleepstore.terminal import NO_STORE, CommandFailed
from bleepstore.user_input.bucket_addresses import Address, address, merge_prefixes
from bleepstore.user_input.time_arguments import seconds, whole_days, whole_seconds

ROOT = Path(__file__).parents[2]
WITHOUT_JSON = {
    "completion": "prints a script for a shell",
    "console": "runs until it is stopped",
    "cluster dev": "runs until it is stopped",
}
"""Commands for which ``--json`` has no meaning. docs/reference/commands.md lists them."""
BUCKET = re.compile(r"bucket|s3://", re.IGNORECASE)
OTHER_SERVERS = {"serve files", "backup destination", "import source", "export destination"}
"""Here ``s3://`` means another server, and a bare name is a directory."""
SORTED_LATER = {"backups find objects", "backups get objects"}
"""The optional DIR follows these, so argparse can put it in their place. Their commands call ``address``."""
TIME = re.compile(
    r"\b(time|when|duration|seconds|minutes|hours|days|expires|timeout|interval|until|since|age)\b"
)
READ_LATER = {"undo to", "undo at", "admin keep-deleted time"}
"""Plain text. The commands read a duration when they run."""


def commands(parser: argparse.ArgumentParser) -> Iterator[tuple[str, argparse.ArgumentParser]]:
    groups = [action for action in parser._actions if isinstance(action, argparse._SubParsersAction)]
    if not groups:
        yield parser.prog.removeprefix("bleepstore "), parser
    for group in groups:
        for inner in group.choices.values():
            yield from commands(inner)


@pytest.fixture(scope="module")
def parsers() -> dict[str, argparse.ArgumentParser]:
    return dict(commands(parser_of(None)))


@pytest.fixture(scope="module")
def arguments(parsers) -> dict[str, argparse.Action]:
    """All arguments with a value, by command and name."""
    return {
        f"{command} {action.dest}": action
        for command, parser in parsers.items()
        for action in parser._actions
        if action.nargs != 0
    }


@pytest.fixture
def empty(tmp_path, monkeypatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_every_command_has_json(parsers):
    assert len(parsers) > 60
    lacking = {name for name, parser in parsers.items() if "--json" not in parser._option_string_actions}
    assert lacking == WITHOUT_JSON.keys()
    for name in parsers.keys() - lacking:
        assert parsers[name]._option_string_actions["--json"].nargs in (0, "?"), name
    manual = (ROOT / "docs/reference/commands.md").read_text().partition("have no `--json`")[0]
    assert all(f"`{name}`" in manual.rpartition("\n\n")[2] for name in lacking)


def names_bucket(action: argparse.Action) -> bool:
    return bool(BUCKET.search(f"{action.dest} {action.metavar}") or "s3://" in (action.help or ""))


def test_every_bucket_argument_takes_both_forms_and_keeps_or_refuses_a_prefix(arguments):
    places = {name: action for name, action in arguments.items() if names_bucket(action)}
    assert len(places) > 40
    assert places.keys() >= OTHER_SERVERS
    for name in places.keys() - OTHER_SERVERS - SORTED_LATER:
        read = places[name].type or str
        assert read("s3://photos") == read("photos"), f"{name} needs the type address or whole_bucket"
        try:
            with_prefix = read("s3://photos/2026/")
        except argparse.ArgumentTypeError:
            continue
        assert read("photos") != with_prefix == read("photos/2026/"), name


def test_every_time_argument_takes_a_duration(arguments):
    times = {
        name: action
        for name, action in arguments.items()
        if TIME.search(f"{action.dest} {action.metavar}".lower().replace("_", " "))
    }
    assert len(times) > 20
    assert {name for name, action in times.items() if action.type is None} == READ_LATER
    for name in times.keys() - READ_LATER:
        assert times[name].type("1h"), name


def test_commands_ask_only_with_confirm():
    reading = {
        path.name
        for path in (*ROOT.glob("core/src/**/*.py"), *ROOT.glob("plugins/*/src/**/*.py"))
        if re.search(r"input\(|stdin", text := path.read_text())
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.Call)
        and ast.unparse(node.func) in ("input", "sys.stdin.readline", "sys.stdin.isatty")
    }
    assert reading == {"terminal.py"}


def test_every_command_without_a_store_names_the_remedy_and_creates_nothing(parsers, run, empty):
    on_store = {
        name: parser
        for name, parser in parsers.items()
        if {"directory", "config"} <= {action.dest for action in parser._actions}
    }
    assert len(on_store) > 12
    needless = {
        "serve",
        "restore",
        "status",
        "backups list",
        "backups find",
        "backups check",
        "backups remove",
    }
    for name in on_store.keys() - needless:  # status then asks a server
        required = [action for action in on_store[name]._actions if action.required]
        code, output, errors = run(*name.split(), *["other"] * len(required))
        assert code == 2, name
        assert output == "", name
        assert [*empty.iterdir()] == [], name
        if name != "cluster export":  # its directory is the new one
            assert "--config" in errors, name
        if name.split()[0] not in ("cluster", "salvage"):
            assert NO_STORE in errors, name


@pytest.mark.parametrize("text", ["", "s3://", "s3:///key", "/tmp/a", "./a", "../a", "gs://a", "s3:/a"])
def test_address_refuses_paths_and_other_urls(text):
    with pytest.raises(argparse.ArgumentTypeError, match="does not begin with BUCKET"):
        address(text)


def test_address_keeps_the_key_as_it_is():
    assert address("s3://photos//a b/%41?#/") == Address("photos", "/a b/%41?#/")


@pytest.mark.parametrize(("buckets", "prefix"), [(["a/x", "b"], ""), (["a/x", "b/y"], ""), (["a/x"], "y")])
def test_buckets_with_different_prefixes_are_refused(buckets, prefix):
    with pytest.raises(CommandFailed, match="prefix"):
        merge_prefixes(argparse.Namespace(bucket=[*map(address, buckets)], prefix=prefix))


def test_bare_numbers_keep_their_unit_and_durations_are_rounded_up():
    assert [whole_seconds(text) for text in ("90", "2m", "1500ms")] == [90, 120, 2]
    assert [whole_days(text) for text in ("3", "3d", "25h")] == [3, 3, 2]
    assert [seconds(text) for text in ("1.5", "1500ms")] == [1.5, 1.5]


@pytest.mark.parametrize(
    ("words", "method"),
    [
        ("s3://bucket/key --expires 2h", "GET"),
        ("--expires 7200 bucket/key", "GET"),
        ("put --expires 2h s3://bucket/key", "PUT"),
    ],
)
def test_presign_takes_an_optional_method_and_a_duration(run, empty, words, method):
    printed = json.loads(run("presign", *words.split(), "--json")[1])
    assert printed["method"] == method
    assert printed["expires_in"] == 7200
    assert re.search(r"/bucket/key\?.*X-Amz-Expires=7200", printed["url"])


def test_commands_for_files_print_only_json(run, empty):
    def printed(*words):
        code, output, _ = run(*words, "--json")
        assert code == 0
        return json.loads(output)

    assert printed("config", "init")["file"] == printed("config", "check")["file"] == "bleepstore.yaml"
    assert printed("config", "show") == yaml.safe_load(run("config", "show")[1])
    assert "properties" in printed("config", "schema")
    assert "If this file is lost" in printed("key", "create", "root.key")["messages"][1]
    assert printed("key", "add", "root.key")["keys"] == 2
    assert all(Path(file).is_file() for file in printed("plugin", "new", "backend", "mine")["files"])


def test_commands_for_a_store_take_a_prefix_and_print_only_json(run, empty):
    def printed(*words):
        code, output, errors = run(*words, "--json")
        assert code == 0, errors
        return json.loads(output)

    for key in ("photos/2025/a", "photos/2026/b", "photos/2026/c", "music/2026/d"):
        (empty / "files" / key).parent.mkdir(parents=True, exist_ok=True)
        (empty / "files" / key).write_text("data")
    assert printed("import", "data", "files", "--bucket", "s3://photos")["objects"] == 3
    printed("export", "data", "out", "--bucket", "s3://photos/2025/")
    assert [path.name for path in (empty / "out" / "photos").iterdir()] == ["2025"]
    assert printed("rekey", "data", "--bucket", "photos/2026/")["plain"] == 2
    assert printed("key", "rotate", "data")["failed"] == 0
    assert printed("compact", "data")["bytes"] > 0
    for words in (("backup", "data", "copy"), ("restore", "new", "copy")):
        assert printed(*words).items() >= {"objects": 3, "bytes": 12, "intact": True}.items()
