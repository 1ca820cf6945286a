"""Tests for any installed plugin: its imports, its hooks and its name.

The author of a plugin writes a class and inherits all tests::

    from bleepstore.testing.plugin_hygiene import PluginHygiene

    class TestPlugin(PluginHygiene):
        name = "shelf"

The plugin must be installed in the environment of the tests. An editable installation works too.
"""

from bleepstore_testing.kits.plugin_hygiene import PluginHygiene

__all__ = ["PluginHygiene"]
