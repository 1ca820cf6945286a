"""The order of the built-in plugins, and the plugins that each name in ``plugins.disabled`` disables."""

import pytest
from bleepstore.app.plugins.discovery import discover

OF_THE_CORE = [
    *("access_log", "admin", "analytics", "auth", "cli", "inventory", "jobs", "keys", "lifecycle"),
    *("monitoring", "notifications", "rehearsal", "replication", "s3", "sqlite", "transfer", "undo"),
    *("upkeep", "websites"),
]
"""Plugins of the core, the features and transfer, in the order of their hooks."""
KERNEL = {"admin", "auth", "cli", "keys", "monitoring", "s3", "sqlite", "transfer", "upkeep"}
FEATURES = set(OF_THE_CORE) - KERNEL
DISABLED_BY = {
    **{name: {name} for name in OF_THE_CORE},
    "admin": {"admin", "endpoints"},
    "upkeep": {"upkeep", "cleanup", "lifecycle", "inventory", "analytics", "access_log"},
}


def test_plugins_of_the_core_come_first_in_the_order_of_their_names():
    plugins = discover()
    names = [name for name, _ in plugins.manager.list_name_plugin() if name in plugins.manager.core]
    assert [name for name in names if name in OF_THE_CORE] == OF_THE_CORE
    assert [plugin.name for plugin in plugins.inventory[: len(names)]] == names
    assert plugins.manager.core < plugins.manager.built_ins


@pytest.mark.parametrize("has_distribution", [False, True])
@pytest.mark.parametrize("name", DISABLED_BY)
def test_name_disables_its_plugins(name, has_distribution):
    distributions = {plugin.name: plugin.distribution for plugin in discover().inventory}
    plugins = discover([f"{distributions[name]}:{name}" if has_distribution else name])
    assert {plugin.name for plugin in plugins.inventory if not plugin.active} == DISABLED_BY[name]
    assert plugins.manager.disabled_features == DISABLED_BY[name] & FEATURES


@pytest.mark.full
def test_name_with_the_distribution_of_today_disables_one_plugin():
    for plugin in discover().inventory:
        if plugin.name in FEATURES | {"transfer"}:
            inventory = discover([f"{plugin.distribution}:{plugin.name}"]).inventory
            assert [one.name for one in inventory if not one.active] == [plugin.name]


@pytest.mark.parametrize("prefix", ["", "bleepstore-backend-local:"])
@pytest.mark.parametrize(("name", "expected"), [("local", {"local", "backup"}), ("backup", {"backup"})])
def test_local_still_disables_the_backups(prefix, name, expected):
    plugins = discover([f"{prefix}{name}"])
    assert {plugin.name for plugin in plugins.inventory if not plugin.active} == expected
