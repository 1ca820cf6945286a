"""The plugin follows the rules for plugins."""

from typing import Any

import pytest
from bleepstore.testing.plugin_hygiene import PluginHygiene
from bleepstore_backend_aws.settings import AwsKmsSettings, AwsSettings


class TestPlugin(PluginHygiene):
    name = "aws"

    def section(self, spec: Any) -> Any:
        return AwsSettings(bucket="objects")


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"endpoint_url": "127.0.0.1"}, "endpoint_url: expected"),
        ({"endpoint_url": "http://user:password@127.0.0.1"}, "endpoint_url: expected"),
        ({"access_key": "key"}, "set access_key and secret_key together"),
        ({"timeout": 0}, "timeout: must be longer"),
    ],
)
def test_invalid_setting_of_key_provider_is_refused(settings: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        AwsKmsSettings(**settings)
