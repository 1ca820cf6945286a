"""Settings that need a bundled plugin name it, if only this one is missing."""

import pytest
from bleepstore.app.plugins import discovery

pytestmark = pytest.mark.usefixtures("empty_folder")


@pytest.mark.parametrize(
    ("plugin", "variables", "code"),
    [
        ("admin", {"SERVER_FOR_TESTS": "true"}, 2),
        ("iam", {"SERVER_FOR_TESTS": "true"}, 2),
        ("keys", {"ENCRYPTION_KMS": "transit", "ENCRYPTION_KMS_KEY": "key"}, 2),
        ("keys", {"ENCRYPTION_TRANSIT_MOUNT": "transit"}, 0),
        ("monitoring", {"SERVER_ACCESS_LOG": "all"}, 0),
    ],
)
def test_config_check_names_the_removed_plugin(run, monkeypatch, plugin, variables, code):
    monkeypatch.setattr(discovery, "_is_removed", lambda point: point.name == plugin)
    for name, value in variables.items():
        monkeypatch.setenv(f"BLEEPSTORE_{name}", value)

    exit_code, output, errors = run("config", "check")

    assert f"the plugin {plugin}" in output + errors
    assert exit_code == code
