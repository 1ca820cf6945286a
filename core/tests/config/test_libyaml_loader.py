"""A file in YAML has the same values, lines and errors with and without libyaml, and is parsed once."""

import gc
from unittest.mock import Mock

import pytest
import yaml
from bleepstore.cli.options import configuration
from bleepstore.config.parsing import libyaml_loader
from bleepstore.config.parsing.file import read_file
from bleepstore.settings import ConfigError

pytestmark = pytest.mark.skipif(not yaml.__with_libyaml__, reason="this build of PyYAML has no libyaml")

ORDINARY = """# Who may read? All!
users:
  - access_key: app
    secret_key: 100%-secret!?
    rights: [read-only:lake, "what?"]
    policy: &p {"Statement": [], Version: 2012-10-17}
  -
  - |
    caf\u00e9
again: *p
"""
TEXTS = {
    "ordinary": ORDINARY,
    "byte order mark": f"\ufeff{ORDINARY}",
    "further byte order mark": "a: 1\n\ufeffb: 2\n",
    "empty": "",
    "duplicate key": "a: 1\nb: 2\na: 3\n",
    "unclosed bracket": "a: [1\nb: 2\n",
    "two documents": "a: 1\n---\nb: 2\n",
    "tab as indentation": "a:\n\tb: 1\n",
    "tab after a colon": "a:\t1\n",
    "tab after a value": "a: 1\t\n",
    "control character": "a: \x7f\n",
    "escaped surrogate": 'a: "\\ud800"\n',
    "question mark in brackets": "a: [b?c]\n",
    "empty tag": "a: !\n",
    "unknown alias": "a: *secret\n",
    "comment without a space": "a: |#\n  b\n",
    "unknown directive": "%OTHER\n---\na: 1\n",
    "deep": "a: " + "[" * 60 + "]" * 60,
}


def outcome(path):
    try:
        return read_file(path)
    except ConfigError as error:
        return str(error)


@pytest.mark.parametrize("text", TEXTS.values(), ids=TEXTS)
def test_result_is_the_same_without_libyaml(tmp_path, monkeypatch, text):
    (path := tmp_path / "c.yaml").write_text(text, encoding="utf-8")
    with_libyaml = outcome(path)
    monkeypatch.delattr(yaml, "CSafeLoader")
    assert with_libyaml == outcome(path)
    assert gc.isenabled()


def test_ordinary_file_does_not_need_the_parser_in_python(tmp_path, monkeypatch):
    (path := tmp_path / "c.yaml").write_text(ORDINARY, encoding="utf-16")
    monkeypatch.delattr(yaml, "SafeLoader")
    assert read_file(path).lines["users", "[0]", "rights"] == 5


def test_very_deep_nesting_does_not_crash_the_process(tmp_path):
    (path := tmp_path / "c.yaml").write_text("a:\n" + "- " * 200_000)
    assert outcome(path) == f"{path}: is nested too deeply"


def test_command_parses_its_file_once(tmp_path, monkeypatch):
    (path := tmp_path / "c.yaml").write_text("plugins: {disabled: [select]}\nserver: {port: 1234}")
    monkeypatch.setattr(libyaml_loader, "composed", composed := Mock(wraps=libyaml_loader.composed))
    loaded, _ = configuration(path, str(tmp_path / "data"), environ={})
    assert loaded.settings.server.port == 1234
    assert loaded.path == path
    assert composed.call_count == 1
