"""Discovery of plugins by entry point, and one-line errors that name their distribution."""

import shutil
import sys

import pytest
from bleepstore.app.plugins.discovery import DiscoveryError, discover, installed_plugins
from bleepstore.app.plugins.plugin_manager import implementations
from bleepstore.plugin import PROJECT
from importlib_metadata import distributions, entry_points

BACKEND = """
    @hookimpl
    def bleepstore_storage_backends(self):
        from bleepstore.plugin import StorageSpec
        return [StorageSpec(name="{name}", build=None)]
"""


@pytest.fixture
def found(tmp_path, monkeypatch):
    """``found()``: the entry points of the distributions in this test."""

    def points():
        folder = str(tmp_path / "site")
        monkeypatch.syspath_prepend(folder)
        return [point for one in distributions(path=[folder]) for point in one.entry_points]

    yield points
    for name in [name for name in sys.modules if name.startswith("shop_")]:
        del sys.modules[name]


BUILT_INS = ("admin", "auth", "cli", "lifecycle", "notifications", "s3", "sqlite", "upkeep")


def refused(*arguments, **more) -> str:
    """The error for a plugin, without the remedy at its end."""
    with pytest.raises(DiscoveryError) as caught:
        discover(*arguments, **more)
    message = str(caught.value)
    assert "\n" not in message
    if not message.startswith("plugin "):
        return message
    reason, _, remedy = message.rpartition("; ")
    name = message.split()[1].rstrip(":")
    assert remedy.endswith(f"add {name} to plugins.disabled")
    return reason


# --- inventory -------------------------------------------------------------------------------------


def test_built_in_plugins_use_entry_points():
    inventory = {plugin.name: plugin for plugin in discover().inventory}
    assert set(inventory) >= {*BUILT_INS, "local"}
    assert {inventory[name].distribution for name in BUILT_INS} == {"bleepstore-core", "bleepstore-features"}
    assert inventory["local"].distribution == "bleepstore-backend-local"
    assert inventory["local"].registers == ("background_tasks", "commands", "problems", "storage_backends")
    assert inventory["backup"].distribution == "bleepstore-backend-local"
    assert inventory["auth"].registers == ("authenticators", "authorizers", "problems")
    assert all(plugin.active and plugin.version for plugin in inventory.values())


def test_inventory_contains_distribution_version_and_hooks(distribution, found):
    distribution("shop-one", BACKEND.format(name="one"), plugin="one")
    (one,) = discover(found=found()).inventory
    assert one.name == "one"
    assert one.distribution == "shop-one"
    assert one.version == "1.2.3"
    assert one.registers == ("storage_backends",)
    assert one.active


@pytest.mark.parametrize("folder", ["other-1.0.dist-info", ".dist-info"])
def test_damaged_distribution_without_plugins_is_ignored(distribution, tmp_path, monkeypatch, folder):
    before = [point.name for point in installed_plugins()]
    site = distribution("shop-one")
    monkeypatch.syspath_prepend(shutil.copytree(site, tmp_path / "second-copy"))
    (site / folder).mkdir()
    (site / folder / "entry_points.txt").write_text("[console_scripts]\nno-value\n")
    monkeypatch.syspath_prepend(site)
    assert sorted(point.name for point in installed_plugins()) == sorted([*before, "shop_one"])


def test_damaged_distribution_with_a_plugin_is_not_ignored(distribution, monkeypatch):
    site = distribution("shop-one")
    (site / "shop_one-1.2.3.dist-info/entry_points.txt").write_text("[bleepstore]\nno-value\n")
    monkeypatch.syspath_prepend(site)
    with pytest.raises((TypeError, ValueError)):
        installed_plugins()


def test_plugin_can_be_a_module(distribution, found):
    module = "from bleepstore.plugin import hookimpl\nrequires_api = (2, 9)\n"
    module += "@hookimpl\ndef bleepstore_sections():\n    return []\n"
    distribution("shop-module", module=module)
    points = found()
    points[0] = type(points[0])(name="module", value="shop_module", group="bleepstore")
    assert discover(found=points).inventory[0].registers == ("sections",)


# --- disabled ---------------------------------------------------------------------------------------


def test_disabled_plugin_is_listed_and_not_imported(distribution, found):
    distribution("shop-loud", module="raise RuntimeError('imported')")
    (one,) = discover(["shop_loud"], found=found()).inventory
    assert one.active is False
    assert one.registers == ()
    assert "shop_loud" not in sys.modules


def test_disabling_an_unknown_plugin_is_refused(distribution, found):
    distribution("shop-one", plugin="metrics")
    points = found()
    message = refused(["metricz"], found=points, source="c.yaml:2: plugins.disabled")
    assert message.startswith("c.yaml:2: plugins.disabled: ")
    assert "'metricz'" in message
    assert message.endswith("mean metrics?")
    assert refused(["bleepstore-core:websites"]).endswith("mean websites?")
    message = refused(["zzz"], found=points)
    assert "'zzz'" in message
    assert message.endswith("plugins are metrics")


# --- refusals ---------------------------------------------------------------------------------------


def test_two_plugins_with_the_same_name_are_disabled_separately(distribution, found):
    distribution("shop-one", BACKEND.format(name="one"), plugin="same")
    distribution("shop-two", BACKEND.format(name="two"), plugin="same")

    def backends(*disabled):
        hook = discover(disabled, found=found()).manager.hook
        return sorted(spec.name for specs in hook.bleepstore_storage_backends() for spec in specs)

    assert backends("shop-one:same") == ["two"]
    assert backends("shop-two:same") == ["one"]
    assert "write shop-one:same or shop-two:same" in refused(["same"], found=found())


def test_misspelt_hook_is_refused_with_suggestion(distribution, found):
    body = "    @hookimpl\n    def bleepstore_storage_backend(self):\n        return []\n"
    distribution("shop-typo", body, plugin="typo")
    message = refused(found=found())
    assert message.startswith("plugin typo of shop-typo: ")
    assert "no hook bleepstore_storage_backend," in message
    assert message.endswith("bleepstore_storage_backends?")


def test_hook_without_hookimpl_is_refused(distribution, found):
    body = "    def bleepstore_storage_backends(self):\n        return []\n"
    distribution("shop-unmarked", body, plugin="unmarked")
    message = refused(found=found())
    assert message.startswith("plugin unmarked of shop-unmarked: ")
    assert "bleepstore_storage_backends" in message
    assert "hookimpl" in message


def test_hook_with_wrong_arguments_is_refused(distribution, found):
    body = "    @hookimpl\n    def bleepstore_sections(self, settings):\n        return []\n"
    distribution("shop-args", body, plugin="args")
    message = refused(found=found())
    assert message.startswith("plugin args of shop-args: ")
    assert "settings" in message


def test_hook_wrapper_is_refused(distribution, found):
    body = "    @hookimpl(wrapper=True)\n    def bleepstore_sections(self):\n        return (yield)\n"
    distribution("shop-wrap", body, plugin="wrap")
    message = refused(found=found())
    assert message.startswith("plugin wrap of shop-wrap: ")
    assert "bleepstore_sections" in message
    assert "hook wrapper" in message


@pytest.mark.parametrize(
    ("module", "reason"),
    [
        ("import no_such_sdk", "ModuleNotFoundError: No module named 'no_such_sdk'"),
        ("raise ValueError('two\\nlines')", "ValueError: two lines"),
        ("this is no python", "SyntaxError: invalid syntax"),
        ("raise SystemExit('bye')", "SystemExit: bye"),
        ("", "AttributeError: module 'shop_broken' has no attribute 'plugin'"),
    ],
)
def test_plugin_with_import_error_is_refused(distribution, found, module, reason):
    distribution("shop-broken", module=module, plugin="broken")
    message = refused(found=found())
    assert message.startswith(f"plugin broken of shop-broken: cannot be imported: {reason}")


@pytest.mark.parametrize(
    ("requires_api", "facts"),
    [
        ("(3, 0)", ["version 3.0", "provides 2.10"]),
        ("(1, 0)", ["version 1.0", "upgrade the plugin", "requires_api = (2, 10)"]),
        ("(2, 4)", ["version 2.4", "upgrade the plugin", "requires_api = (2, 10)"]),
        ("(2, 11)", ["version 2.11", "provides 2.10"]),
        ("None", ["requires_api = (MAJOR, MINOR)"]),
        ("'1.0'", ["requires_api = (MAJOR, MINOR)"]),
    ],
)
def test_plugin_for_another_api_version_is_refused(distribution, found, requires_api, facts):
    distribution("shop-old", BACKEND.format(name="old"), requires_api=requires_api, plugin="old")
    message = refused(found=found())
    assert message.startswith("plugin old of shop-old: ")
    for fact in facts:
        assert fact in message


@pytest.mark.parametrize("requires_api", ["(2, 5)", "(2, 9)"])
def test_plugins_for_oldest_and_newest_api_version_are_accepted(distribution, found, requires_api):
    distribution("shop-old", BACKEND.format(name="old"), requires_api=requires_api, plugin="old")
    assert discover(found=found()).inventory[0].active


SECTION = """
    @hookimpl
    def bleepstore_sections(self):
        from bleepstore.plugin import SectionSpec
        from bleepstore.settings import TlsSettings
        return [SectionSpec(name="{name}", section=TlsSettings)]
"""
COMMAND = """
    @hookimpl
    def bleepstore_commands(self):
        from bleepstore.plugin import CommandSpec
        return [CommandSpec(name="{name}", help="", module="hooks")]
"""


@pytest.mark.parametrize(
    ("body", "name", "kind"),
    [(BACKEND, "disk", "storage backend"), (SECTION, "hooks", "configuration section")],
)
def test_plugin_with_name_of_another_plugin_is_refused(distribution, found, body, name, kind):
    distribution("shop-a", body.format(name=name), plugin="a")
    distribution("shop-b", body.format(name=name), plugin="b")
    message = refused(found=found())
    assert message.startswith("plugin b of shop-b: ")
    assert f"{kind} {name}" in message
    assert "of plugin a of shop-a" in message


@pytest.mark.parametrize(
    ("body", "name", "kind", "cause"),
    [
        (SECTION, "server", "configuration section", "of the core"),
        (BACKEND, "inline_limit", "storage backend", "of the core"),
        (SECTION, "my-disk", "configuration section", "a-z, 0-9 and _"),
    ],
)
def test_plugin_with_name_of_the_core_is_refused(distribution, found, body, name, kind, cause):
    distribution("shop-a", body.format(name=name), plugin="a")
    message = refused(found=found())
    assert message.startswith("plugin a of shop-a: ")
    assert f"{kind} {name}" in message
    assert cause in message


def test_command_without_module_and_actions_is_refused(distribution, found):
    distribution("shop-a", COMMAND.format(name="greet").replace(', module="hooks"', ""), plugin="a")
    assert "command greet must have a module" in refused(found=found())


def test_error_of_failing_hook_names_plugin(distribution, found):
    body = "    @hookimpl\n    def bleepstore_sections(self):\n        raise KeyError('x')\n"
    distribution("shop-fails", body, plugin="fails")
    message = "plugin fails of shop-fails: bleepstore_sections failed: KeyError: 'x' (shop_fails.py:8)"
    assert refused(found=found()) == message


def test_error_of_failing_generator_hook_names_plugin(distribution, found):
    body = "    @hookimpl\n    def bleepstore_sections(self):\n        yield from {}['x']\n"
    distribution("shop-fails", body, plugin="fails")
    message = "plugin fails of shop-fails: bleepstore_sections failed: KeyError: 'x' (shop_fails.py:8)"
    assert refused(found=found()) == message


@pytest.mark.parametrize(
    ("returned", "expected", "actual"),
    [("['x']", "return instances", "item is 'x'"), ("5", "a list", "returned 5")],
)
def test_hook_with_a_wrong_return_type_is_refused(distribution, found, returned, expected, actual):
    body = f"    @hookimpl\n    def bleepstore_sections(self):\n        return {returned}\n"
    distribution("shop-odd", body, plugin="odd")
    message = refused(found=found())
    assert message.startswith("plugin odd of shop-odd: bleepstore_sections ")
    assert "SectionSpec" in message
    assert expected in message
    assert actual in message


@pytest.mark.parametrize(
    ("section", "culprit", "cause"),
    [
        ("class Odd: pass", "shop_odd.Odd", "a dataclass"),
        ("@dataclass\nclass Odd:\n  ratio: float = 1.5", "Odd.ratio", "type float"),
        ("@dataclass\nclass Odd:\n  pair: tuple[int, str] = (1, '')", "Odd.pair", "type tuple"),
        ("@dataclass\nclass Odd:\n  at: 'Pth' = ''", "types of Odd", "'Pth' is not defined"),
    ],
)
def test_section_that_no_file_can_set_is_refused(distribution, found, section, culprit, cause):
    module = f"""
from dataclasses import dataclass
from bleepstore.plugin import SectionSpec, hookimpl

requires_api = (2, 9)

{section}

@hookimpl
def bleepstore_sections():
    return [SectionSpec(name="odd", section=Odd)]
"""
    distribution("shop-odd", module=module)
    points = found()
    points[0] = type(points[0])(name="odd", value="shop_odd", group="bleepstore")
    message = refused(found=points)
    assert message.startswith("plugin odd of shop_odd: ")
    assert "section odd: " in message
    assert culprit in message
    assert cause in message


# --- commands that need no server -------------------------------------------------------------------


def test_lenient_discovery_omits_unusable_plugins_and_reports_why(distribution, found):
    distribution("shop-a", COMMAND.format(name="greet"), plugin="a")
    distribution("shop-b", SECTION.format(name="server") + BACKEND.format(name="disk"), plugin="b")
    distribution("shop-c", module="import no_such_sdk", plugin="c")
    distribution("shop-d", "    @hookimpl\n    def bleepstore_sectoins(self): ...", plugin="d")
    distribution("shop-e", BACKEND.format(name="tape"), plugin="e")
    plugins = discover(found=found(), lenient=True)
    assert [plugin.name for plugin in plugins.inventory if plugin.active] == ["a", "e"]
    assert [text.split(": ")[0] for text in plugins.problems] == [f"plugin {x} of shop-{x}" for x in "bcd"]
    commands, backends = (
        [spec.name for specs in hook() for spec in specs]
        for hook in (
            plugins.manager.hook.bleepstore_commands,
            plugins.manager.hook.bleepstore_storage_backends,
        )
    )
    assert commands == ["greet"]
    assert backends == ["tape"]


def test_error_of_plugin_with_built_in_name_says_how_to_disable_only_it(distribution, found):
    distribution("a-shop", module="import no_such_sdk", plugin="auth")
    points = [*found(), *entry_points(group=PROJECT, name="auth")]
    with pytest.raises(DiscoveryError, match=r"add a-shop:auth to plugins.disabled"):
        discover(found=points)
    for plugins in (discover(found=points, lenient=True), discover(["a-shop:auth"], found=points)):
        assert [plugin.registers for plugin in plugins.inventory] == [
            ("authenticators", "authorizers", "problems"),
            (),
        ]


# --- order ------------------------------------------------------------------------------------------

ORDERED = """
    @hookimpl{options}
    def bleepstore_event_sinks(self, context):
        return []
"""


def test_hooks_run_built_ins_first_then_by_name_except_tryfirst_and_trylast(distribution, found):
    for name, options in (("b", ""), ("a", "(trylast=True)"), ("d", "(tryfirst=True)"), ("c", "")):
        distribution(f"shop-{name}", ORDERED.format(options=options), plugin=name)
    manager = discover(found=[*entry_points(group=PROJECT, name="notifications"), *found()]).manager
    order = [one.plugin_name for one in implementations(manager, "bleepstore_event_sinks")]
    assert order == ["d", "notifications", "b", "c", "a"]
