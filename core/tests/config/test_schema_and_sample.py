"""The output of ``config show``, ``config init`` and ``config schema``."""

import json
import re
import sys
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from bleepstore.config.parsing.expansion import REFERENCE
from bleepstore.config.schema_and_sample import config_schema, sample, show
from bleepstore.secret import Secret
from bleepstore.settings import REQUIRED, setting
from jsonschema import Draft202012Validator

SCHEMA = Path(__file__).parents[3] / "schemas" / "bleepstore.schema.json"


@pytest.fixture
def settings_table(monkeypatch):
    monkeypatch.syspath_prepend(str(SCHEMA.parent))
    import settings_table

    yield settings_table
    sys.modules.pop("settings_table")


def test_settings_page_is_up_to_date(settings_table):
    text = settings_table.PAGE.read_text(encoding="utf-8")
    assert settings_table.replaced(text) == text, "run make schemas"


def test_settings_page_has_every_setting(settings_table, choices):
    tables = settings_table.tables()

    def walk(schema, section):
        for name, item in schema["properties"].items():
            if "properties" in item:
                walk(item, f"{section}.{name}".lstrip("."))
            elif section:
                table = tables.partition(f"## `{section}`\n")[2].partition("\n##")[0]
                assert f"\n| `{name}` |" in table, f"{section}.{name}"
            else:
                assert f"## `{name}`\n" in tables

    walk(config_schema(choices.sections, choices.targets), "")


def test_settings_page_without_marks_is_an_error(settings_table):
    with pytest.raises(ValueError, match="the page has no <!-- settings:begin -->"):
        settings_table.replaced("# Settings\n")


def test_secrets_print_as_asterisks(load_text):
    text = "auth: {access_key: a, secret_key: s3cr3t-one, users: [{access_key: b, secret_key: s3cr3t-two}]}\n"
    settings = load_text(text).settings
    shown = show(settings)
    assert "s3cr3t" not in shown
    assert shown.count('"***"') == 2
    assert "s3cr3t" not in repr(settings)
    assert "s3cr3t" not in f"{settings.auth.secret_key} {settings.auth.users!r}"


def test_secrets_are_compared_by_value():
    assert Secret("a") == Secret("a") != Secret("b")
    assert Secret("a").matches("a")
    assert not Secret("a").matches("b")
    assert hash(Secret("a")) == hash(Secret("a"))
    assert Secret("a") != "a"
    assert not Secret("")


def test_config_show_output_can_be_read_again(load_text):
    paths = "storage: {local: {root_dir: o}}\nmetadata: {sqlite: {path: m}, raft: {path: m}}"
    settings = load_text(f"server: {{port: 9100, domains: [a, b]}}\n{paths}").settings
    again = load_text(show(settings)).settings
    assert again.server == settings.server
    assert again.sections == settings.sections


def test_sample_configuration_has_the_defaults(load_text, choices):
    assert load_text(sample(choices.sections)).settings == load_text().settings


def test_uncommented_sample_has_every_key(load_text, choices):
    lines = []
    for line in sample(choices.sections).splitlines():
        stripped = line.lstrip()
        name, colon, _ = stripped.removeprefix("# ").partition(": ")
        is_key = stripped.startswith("# ") and colon and name.isidentifier()
        lines.append(line.replace("# ", "", 1) if is_key else line)
    text = "\n".join(lines).replace("root_key: null", f"root_key: {'ab' * 32}")
    text = re.sub(r"\b(url|heartbeat_url|proxy): null", r"\1: http://127.0.0.1:1", text)
    text = text.replace("encrypt: null", "encrypt: true")
    assert "  port: 9000" in text
    loaded = load_text(text.replace("null", '"c.yaml"'))
    assert loaded.credentials
    assert replace(loaded.settings.auth, key_file=None) == load_text().settings.auth


@dataclass(frozen=True, slots=True, kw_only=True)
class PlainSettings:
    """The section of a plugin that does not use ``setting``."""

    bucket: str
    retries: int = 3
    secret: Secret = setting(REQUIRED)


def test_plain_dataclass_can_be_a_section(choices):
    sections = {**choices.sections, "storage.plain": PlainSettings, "webhooks": PlainSettings}
    text = sample(sections)
    assert "  plain:\n    # bucket:\n    # retries: 3\n    # secret:\n" in text
    assert "\nwebhooks:\n" in text
    schema = config_schema(sections)
    assert schema["properties"]["webhooks"]["required"] == ["bucket", "secret"]
    assert schema["properties"]["storage"]["properties"]["plain"]["properties"]["retries"] == {
        "type": ["integer", "string"],
        "pattern": f"^{REFERENCE}$",
        "default": 3,
    }


# --- the schema -------------------------------------------------------------------------------------


def test_published_schema_is_up_to_date(choices):
    assert json.loads(SCHEMA.read_text()) == config_schema(choices.sections, choices.targets)


@pytest.fixture
def validator(choices):
    schema = config_schema(choices.sections, choices.targets)
    Draft202012Validator.check_schema(schema)
    return Draft202012Validator(schema)


def parsed(text: str):
    import yaml

    return yaml.safe_load(text)


def test_schema_accepts_what_the_server_accepts(validator, choices):
    validator.validate(parsed(sample(choices.sections)))
    validator.validate({})


@pytest.mark.full
@pytest.mark.parametrize(
    "text",
    [
        "server: {prot: 1}",
        "server: {port: nine}",
        "serverr: {}",
        "auth: {users: [{access_key: a}]}",
        "auth: {users: [null]}",
        "auth: {acls: maybe}",
        "storage: {local: {root: x}}",
    ],
)
def test_schema_refuses_what_the_server_refuses(validator, load_text, text):
    assert not validator.is_valid(parsed(text))
    with pytest.raises(Exception, match=r"c\.yaml:1"):
        load_text(text)


def test_no_default_of_the_schema_is_a_secret(choices):
    assert "bleepstore-secret" not in json.dumps(config_schema(choices.sections, choices.targets))


def test_sections_of_absent_plugins_stay_valid(validator):
    validator.validate({"storage": {"gcp": {"bucket": "b"}}, "metadata": {"raft": {}}})
