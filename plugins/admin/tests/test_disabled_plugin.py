"""``plugins.disabled: [admin]`` turns off the health checks and the whole admin API."""

import httpx
import pytest
from bleepstore.app import create_app
from bleepstore.settings import PluginsSettings, Settings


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
