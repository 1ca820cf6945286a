"""``plugins.disabled: [admin]`` has the effect that it had in release 0.6."""

import sys

import httpx
import pytest
from bleepstore.app import create_app
from bleepstore.settings import PluginsSettings, Settings

OWN_TRACE = """
    @hookimpl
    def bleepstore_commands(self):
        from bleepstore.plugin import CommandSpec
        return [CommandSpec(name="trace", help="count", configure=lambda parser: None, run=lambda _: 7)]
"""


@pytest.fixture
def disabled(empty_folder, monkeypatch):
    monkeypatch.setenv("BLEEPSTORE_PLUGINS_DISABLED", "admin")


@pytest.mark.anyio
@pytest.mark.parametrize("name", ["admin", "bleepstore-core:admin"])
async def test_health_checks_and_calls_of_all_plugins_are_off_and_metrics_stay(tmp_path, name):
    app = create_app(Settings(plugins=PluginsSettings(disabled=(name,))), data=tmp_path)
    client = httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://localhost/_bleepstore/")
    async with app.lifespan(), client:
        for path in ("health/live", "openapi/s3.yaml", "v1/status", "v1/replication"):
            assert (await client.get(path)).status_code == 404, path
        assert (await client.get("metrics")).status_code == 200


@pytest.mark.parametrize("command", ["status", "find", "alerts test", "admin usage", "admin inventory"])
def test_commands_stay_for_other_servers(disabled, run, command):
    code, output, _ = run(*command.split(), "--help")
    assert code == 0
    assert output.startswith(f"usage: bleepstore {command}")


def test_command_of_an_earlier_plugin_still_replaces_ours(disabled, run, distribution, monkeypatch):
    monkeypatch.syspath_prepend(distribution("own-trace", OWN_TRACE, requires_api="(2, 6)"))
    try:
        code, _, _ = run("trace")
    finally:
        sys.modules.pop("own_trace", None)
    assert code == 7
