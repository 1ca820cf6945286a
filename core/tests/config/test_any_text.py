"""Random files and variables give either valid settings or an error in one line."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from bleepstore.app.plugins.discovery import discover
from bleepstore.config.loader import Choices, load
from bleepstore.config.schema_and_sample import config_schema, show
from bleepstore.settings import ConfigError
from bleepstore.terminal import printable
from hypothesis import given
from hypothesis import strategies as st

CHOICES = Choices.of(discover().manager.hook)
PIECES = st.sampled_from(
    [
        *(
            "server",
            "auth",
            "users",
            "port",
            "access_key",
            "secret_key",
            "storage",
            "local",
            "root_dir",
            "tls",
        ),
        *(
            ":",
            ": ",
            "\n",
            "\n  ",
            "  ",
            "- ",
            "[",
            "]",
            "{",
            "}",
            ",",
            "=",
            '"',
            "'",
            "#",
            "&a",
            "*a",
            "!",
            "|",
        ),
        *(
            "9000",
            "-1",
            "1e5",
            "true",
            "null",
            "~",
            "2020-01-01",
            "0x1f",
            "é",
            "\x00",
            "<<",
            "?",
            "%",
            "@",
            "`",
        ),
    ]
)
TEXTS = st.one_of(st.text(max_size=60), st.lists(PIECES, max_size=25).map("".join))


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("any")


def outcome(path: Path | None, environ: dict[str, str]) -> None:
    try:
        settings = load(path, environ=environ, choices=CHOICES).settings
    except ConfigError as error:
        assert "\n" not in str(error)  # noqa: PT017 - either outcome is right
    else:
        shown = "\n".join(map(printable, show(settings).split("\n")))  # in the form that the command prints
        assert yaml.safe_load(shown)["server"]["host"] == settings.server.host


def all_settings(schema: dict[str, Any], *at: str) -> Iterator[tuple[str, ...]]:
    for name, inner in schema.get("properties", {}).items():
        yield (*at, name)
        yield from all_settings(inner, *at, name)


@pytest.mark.full
@pytest.mark.parametrize(
    "value",
    [
        "null",
        "-1",
        "1.5",
        "true",
        "''",
        '"\\0\\u2028\\ud800"',
        "[]",
        f"0x{'9' * 5000}",
        "[{a: b}]",
        "{2020-01-01: a}",
    ],
)
def test_random_setting_is_accepted_or_refused_in_one_line(folder, value):
    path = folder / "value.yaml"
    names = [*all_settings(config_schema(CHOICES.sections))]
    assert len(names) > 80
    for name in names:
        path.write_text(f"{': {'.join(name)}: {value}{'}' * (len(name) - 1)}")
        outcome(path, {})


@pytest.mark.parametrize("value", ["{}", "[{}]", "{{a = {}}}"])
def test_number_of_thousands_of_digits_is_refused_in_one_line(folder, value):
    path = folder / "value.toml"
    path.write_text(f"server.port = {value.format('0x' + '9' * 5000)}")
    with pytest.raises(ConfigError, match=r"value.toml:1: server.port: "):
        load(path, environ={}, choices=CHOICES)


@pytest.mark.parametrize("suffix", ["yaml", "toml"])
@given(text=TEXTS)
def test_random_file_is_read_or_refused_in_one_line(folder, suffix, text):
    path = folder / f"any.{suffix}"
    path.write_text(text, encoding="utf-8", errors="surrogatepass")
    outcome(path, {})


@given(
    text=TEXTS,
    name=st.sampled_from(["SERVER_PORT", "AUTH_USERS", "SERVER_DOMAINS", "STORAGE_LOCAL_ROOT_DIR"]),
)
def test_random_variable_is_read_or_refused_in_one_line(text, name):
    outcome(None, {f"BLEEPSTORE_{name}": text})
