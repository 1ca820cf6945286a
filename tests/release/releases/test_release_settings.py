"""The output of the configuration has every setting that the last release printed."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import pytest
import yaml
from bleepstore.cli.main import main

from tests.support.accounts import FIRST
from tests.support.commands import run_command
from tests.support.releases.archives import LAST_RELEASE, read_json
from tests.support.server import ServerProcess
from tests.support.shell import environment


@pytest.fixture(scope="module")
def of_server(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Any]:
    """The settings in the admin API's GetConfiguration."""
    server = ServerProcess(tmp_path_factory.mktemp("settings"))
    keys = {"BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key}
    try:
        env = {**environment(), **keys, "AWS_ENDPOINT_URL": server.start().url}
        settings: dict[str, Any] = json.loads(run_command("admin", "configuration", "--json", env=env).stdout)
    finally:
        server.kill()
    return dict(settings["settings"])


def paths_of_schema(schema: dict[str, Any], at: str = "") -> Iterator[str]:
    """The settings of a release. It printed a section with a required key only if that key was set."""
    for name, inner in schema["properties"].items():
        if "properties" not in inner:
            yield at + name
        elif "required" not in inner:
            yield from paths_of_schema(inner, f"{at}{name}.")


def released_settings() -> set[str]:
    """CHANGELOG.md has the step for each setting that is left out."""
    return set(paths_of_schema(read_json(LAST_RELEASE, "bleepstore.schema.json"))) - {"events.most"}


def paths_of_document(document: dict[str, Any], at: str = "") -> Iterator[str]:
    for name, value in document.items():
        yield at + name
        if isinstance(value, dict):
            yield from paths_of_document(value, f"{at}{name}.")


def test_admin_api_has_all_settings_of_the_last_release(of_server):
    expected = released_settings()
    assert len(expected) > 30
    assert expected - of_server.keys() == set()


@pytest.mark.parametrize("options", [(), ("--json",)])
def test_config_show_has_all_settings_of_the_last_release(options, capsys):
    assert main(["config", "show", *options]) == 0
    shown = set(paths_of_document(yaml.safe_load(capsys.readouterr().out)))
    assert released_settings() - shown == set()
