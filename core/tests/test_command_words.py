"""Aliases of actions, and hints for words that are not commands."""

import itertools
import re
import shlex
from pathlib import Path

import pytest
from bleepstore.app.plugins import discovery
from bleepstore.cli import command_hints, main
from bleepstore.cli.action_aliases import OTHER_NAMES, PAIRS
from bleepstore.cli.missing_commands import is_slip

pytestmark = pytest.mark.usefixtures("empty_folder")

PLUGIN = """
    @hookimpl
    def bleepstore_commands(self):
        from bleepstore.plugin import CommandSpec

        def command(name, **more):
            return CommandSpec(name=name, help="", module=__name__, **more)

        return [
            command("start"),
            command("rm", parent="snapshot"),
            command("ls", parent="disks"),
            CommandSpec(name="shelf", help="", actions=[command("list")], default_action="list"),
            CommandSpec(name="crate", help="", actions=[command("status"), command("remove")]),
        ]

def configure(parser):
    parser.add_argument("words", nargs="*")
    parser.set_defaults(action=parser.prog.split()[-1])

def run(options):
    print("plugin", options.action, *options.words)
    return 0
"""


@pytest.fixture(scope="module")
def program():
    return main.parser_of(None)


def groups_in(parser):
    for child in parser.subcommands.values():
        if child.subcommands:
            yield from (child, *groups_in(child))


def resolved(line):
    return " ".join(main._parser_and_arguments(line.split())[1])


def error_of(run, line):
    code, out, err = run(*line.split())
    assert code == 2
    assert out == ""
    return err.splitlines()[-1].partition("error: ")[2]


def test_every_action_that_creates_lists_or_removes_has_both_verbs(program):
    spellings = (("new", "init"), (), ("delete", "forget"))
    for group in groups_in(program):
        for pair, others in zip(PAIRS, spellings, strict=True):
            if group.subcommands.keys() & {*pair, *others}:
                assert {*group.subcommands, *group.aliases} >= {*pair}, group.prog
    for meaning in (meaning for meanings in OTHER_NAMES.values() for meaning in meanings.values()):
        assert resolved(meaning) == meaning


@pytest.mark.parametrize(
    ("line", "meaning"),
    [
        ("user create ls", "user add ls"),
        ("snapshot rm rm ls --yes", "snapshot remove rm ls --yes"),
        ("admin inventory ls", "admin inventory list"),
        ("batch rm photos", "batch delete photos"),
        ("disks rm data disk", "disks forget data disk"),
        ("backups ls --json", "backups list --json"),
        ("plugin create backend tape", "plugin new backend tape"),
        ("plugins ls --json", "plugins --json"),
        ("help user rm", "user remove --help"),
        *((line, line) for line in ("key add f", "key create f", "user key ls", "admin uploads list")),
        *((line, line) for line in ("fork create new", "backup ls")),
    ],
)
def test_alias_is_replaced_and_argument_is_kept(line, meaning):
    assert resolved(line) == meaning


@pytest.mark.parametrize("name", ["ls", "rm", "lst", "create"])
def test_data_directory_keeps_the_name_of_an_alias_or_a_slip(name):
    Path(name).mkdir()
    assert resolved(f"disks {name}") == f"disks list {name}"
    assert resolved(f"backups {name}") == f"backups list {name}"


def test_alias_ignores_a_configuration_that_its_command_does_not_read(run):
    Path("bleepstore.yaml").write_text("plugins: {disabled: [no-such-plugin]}")
    Path("other.yaml").write_text("server: {prot: 1}")
    result = run("snapshot", "ls", "photos", "--config", "other.yaml")
    assert result == run("snapshot", "list", "photos", "--config", "other.yaml")
    assert "other.yaml" in result[2]


def test_commands_of_plugins_win_over_aliases_and_hints(run, distribution, monkeypatch):
    monkeypatch.syspath_prepend(distribution("wordy", PLUGIN))
    for line, printed in {
        "start": "start",
        "snapshot rm a": "rm a",
        "disks ls": "ls",
        "shelf ls": "list ls",
        "shelf lst": "list lst",
        "crate rm a": "remove a",
    }.items():
        assert run(*line.split())[:2] == (0, f"plugin {printed}\n")
    assert resolved("snapshot ls a") == "snapshot list a"
    error = error_of(run, "crate ls")
    assert "no action 'ls'" in error
    assert error.endswith("from status, remove")


@pytest.mark.parametrize(
    ("line", "text"),
    [
        ("start", "; `bleepstore serve ./data` runs the server"),
        ("stop", "; stop the server with Ctrl-C"),
        ("share", "; `bleepstore presign "),
        ("logs", "; `bleepstore trace` "),
        ("upload", "aws --endpoint-url http://127.0.0.1:9000 s3 cp "),
        ("quota", "; use `bleepstore admin quota`"),
        ("servr", ", did you mean serve or server?"),
        ("admin user add", "; use `bleepstore user`"),
        ("admin logs", "; `bleepstore trace` "),
        ("admin inventory rnu", ", did you mean run?"),
        ("user delete kim", "; use `bleepstore user remove`"),
        ("user craete", ", did you mean create?"),
        ("user help", "; use `bleepstore help user`"),
        ("user xyzzy", "; choose from add, list, remove, key, session"),
        ("plugin new backnd", ", did you mean backend?"),
        ("disks lst", ", did you mean list?"),
        ("backups create", "; `bleepstore backup` makes a backup"),
        ("fork create a b", "; this command has no action 'create'"),
    ],
)
def test_unknown_word_gets_its_hint(run, line, text):
    assert text in error_of(run, line)


def test_user_key_with_an_action_names_the_right_forms(run):
    code, _, err = run("user", "key", "add", "kim", "--endpoint", "http://127.0.0.1:0")
    assert code == 2
    assert "user key has no action 'add'" in err


@pytest.mark.parametrize("word", ["statue_", "restock", "salve", "plug"])
def test_word_that_is_two_letters_away_gets_no_hint(run, word):
    assert error_of(run, word).endswith(f"no command {word!r}")


def test_slip_is_one_edit_or_one_swap():
    words = ["".join(letters) for size in range(5) for letters in itertools.product("abc", repeat=size)]
    for name in words:
        cuts = [(name[:index], name[index:]) for index in range(len(name) + 1)]
        edits = {a + new + b[skip:] for a, b in cuts for new in ("", *"abc") for skip in (0, 1)}
        edits |= {a + b[1] + b[0] + b[2:] for a, b in cuts if b[1:]}
        assert {word for word in words if is_slip(word, name)} == (edits - {name}) & {*words}


@pytest.mark.parametrize("word", ["nodes", "clustr"])
def test_hint_says_that_its_command_is_not_installed(run, monkeypatch, word):
    others = [point for point in discovery.installed_plugins() if point.name != "raft"]
    monkeypatch.setattr(discovery, "installed_plugins", lambda: others)
    assert re.search("the command cluster needs .* not installed: pip install", error_of(run, word))


def test_hints_name_existing_commands_and_options_for_words_that_are_free(program):
    for command, table in {"": command_hints._COMMANDS, **command_hints._ACTIONS}.items():
        group = program.subcommands.get(command, program)
        words = " ".join(table).split()
        assert len(words) == len({*words})
        assert {*words} & {*group.subcommands, *group.aliases} <= {"server"}
        for line in re.findall("`bleepstore (?:help ?)?([^`]*)`", " ".join(table.values())):
            parser = program
            rest = shlex.split(line)
            while rest and parser.subcommands:
                parser = parser.subcommands[rest.pop(0)]
            assert {word for word in rest if word[0] == "-"} <= parser._option_string_actions.keys()
