"""The plugin as every plugin must be: cheap to import, and on published modules only."""

from bleepstore.testing.plugin_hygiene import PluginHygiene


class TestPlugin(PluginHygiene):
    name = "select"
