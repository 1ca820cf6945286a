"""The plugin as every plugin must be: cheap to import, and on published modules only."""

import pytest
from bleepstore.testing.plugin_hygiene import PluginHygiene


@pytest.mark.ci
class TestPlugin(PluginHygiene):
    name = "console"
