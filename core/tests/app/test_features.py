"""Features as plugins: their names, their folders, and what happens if they are disabled."""

import ast
import re
import sys
from importlib import import_module
from inspect import iscoroutinefunction
from pathlib import Path

import pytest
from bleepstore.app import create_app
from bleepstore.app.application import StartFailed
from bleepstore.app.plugins.discovery import DiscoveryError, discover, is_feature
from bleepstore.optional.parts import PARTS, Part
from bleepstore.settings import Settings
from built_in_operations import FEATURES
from importlib_metadata import entry_points

PACKAGES = [type(feature).__module__.rpartition(".")[0] for feature in FEATURES]
CALL = """
    @hookimpl
    def bleepstore_admin_calls(self):
        from bleepstore.access import AclRight, Permission, Scope
        from bleepstore.admin_calls import CallSpec
        listing = Permission(action="s3:ListBucket", right=AclRight.READ, on=Scope.BUCKET)
        return [CallSpec(method="GET", handler=None, {})]
"""
OPERATION = """
    @hookimpl
    def bleepstore_operations(self):
        from bleepstore.s3.router import BUCKET, row
        return [row("PutBucketWebsite", "PUT", BUCKET, "website", handler=print)]
"""
TARGET = """
    @hookimpl
    def bleepstore_notification_targets(self):
        from bleepstore.notifications import TargetSpec
        from bleepstore.settings import EventSettings
        return [TargetSpec(name="webhook", section=EventSettings, build=print)]
"""
ACTION = """
    @hookimpl
    def bleepstore_commands(self):
        from bleepstore.plugin import CommandSpec
        return [CommandSpec(name="health", parent="admin", help="count", module=__name__)]

def configure(parser):
    pass

def run(options):
    return 7
"""


@pytest.fixture
def install(distribution, monkeypatch):
    def install(body="    pass", plugin="shop"):
        monkeypatch.syspath_prepend(distribution("shop-x", body, plugin=plugin))

    yield install
    sys.modules.pop("shop_x", None)


def test_each_folder_is_a_plugin_with_its_name():
    points = {one.name: one.module for one in entry_points(group="bleepstore") if is_feature(one)}
    assert points == {feature.name: type(feature).__module__ for feature in FEATURES}
    assert points.pop("rehearsal") == "bleepstore_testing.plugin"
    assert points == {name: f"bleepstore_features.{name}.plugin" for name in points}


@pytest.mark.parametrize("feature", FEATURES, ids=lambda feature: feature.name)
def test_feature_names_the_documents_of_its_configurations(feature):
    part = PARTS.get(feature.name, Part("rehearsal"))
    if part.subresources:
        assert feature.configuration().name in part.documents
    assert part.when_off.endswith(".") or not part.documents
    assert part.name == feature.name


def value_of(expression: ast.expr, package: str, path: Path) -> str:
    """The value of a string in a module of a feature. It may contain constants of the module."""
    module = ".".join((package, *path.with_suffix("").parts))
    return eval(ast.unparse(expression), vars(import_module(module)))


@pytest.mark.full
def test_names_of_lazy_functions_exist():
    names = [
        value_of(node.args[0], package, path.relative_to(folder))
        for package in PACKAGES
        for folder in import_module(package).__path__
        for path in Path(folder).rglob("*.py")
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") == "lazy"
    ]
    assert len(names) > 5
    for name in names:
        module, _, function = name.rpartition(".")
        assert iscoroutinefunction(getattr(import_module(module), function)), name


@pytest.mark.anyio
async def test_plugin_can_have_the_operations_of_a_disabled_feature_only(install, tmp_path):
    install(OPERATION)
    with pytest.raises(StartFailed, match="operation PutBucketWebsite of plugin websites"):
        await create_app(Settings(), discover(), data=tmp_path / "data").start()
    app = create_app(Settings(), discover(["websites"]), data=tmp_path / "data")
    await app.start()
    await app.stop()


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ('name="Shop", path="shop"', r"path .* Shop .* /a/\{b\}"),
        ('name="Shop", path="/shop", permission=listing', "Shop has a permission"),
    ],
)
async def test_wrong_admin_call_stops_the_start(install, tmp_path, arguments, error):
    install(CALL.format(arguments))
    with pytest.raises(StartFailed, match=f"^plugin shop: .*{error}"):
        await create_app(Settings(), data=tmp_path / "data").start()


@pytest.mark.full
def test_plugin_adds_an_action_to_a_built_in_command(install, run, empty_folder):
    install(ACTION)
    assert run("admin", "health") == (7, "", "")
    assert re.search(r"health +count\n", run("admin", "--help")[1])
    assert "background tasks" in run("admin", "tasks", "--help")[1]
    assert "server is ready" in run("health", "--help")[1]


def test_action_of_a_plugin_reports_an_invalid_configuration(install, run, empty_folder):
    install(ACTION)
    Path("bleepstore.yaml").write_text("plugins: {disabled: [unknown]}")
    assert "no plugin is named 'unknown'" in run("admin", "health")[2]
    assert "keep-deleted" in run("admin", "--help")[1]


@pytest.mark.parametrize("command", [["undo"], ["admin", "inventory"], ["replication", "add"]])
def test_command_of_a_feature_needs_no_valid_configuration_for_its_help(run, empty_folder, command):
    Path("bleepstore.yaml").write_text("plugins: {disabled: [unknown]}")
    code, out, err = run(*command, "--help")
    assert code == 0
    assert err == ""
    assert out.startswith(f"usage: bleepstore {' '.join(command)}")


def test_plugin_can_have_the_kind_of_target_of_disabled_notifications(install):
    install(TARGET)
    hook = discover(["notifications"]).manager.hook
    webhooks = [
        one for specs in hook.bleepstore_notification_targets() for one in specs if one.name == "webhook"
    ]
    assert [spec.build for spec in webhooks] == [print]


@pytest.fixture
def broken_websites(monkeypatch):
    monkeypatch.setitem(sys.modules, "bleepstore_features.websites.plugin", None)


@pytest.mark.anyio
async def test_feature_that_cannot_be_imported_can_be_disabled(broken_websites, tmp_path):
    with pytest.raises(
        DiscoveryError, match=r"websites of bleepstore-features: cannot be imported.*add websites to"
    ):
        discover()
    app = create_app(Settings(), discover(["websites"]), data=tmp_path / "data")
    async with app.lifespan():
        assert app.services.disabled_features == {"websites"}


def test_commands_work_with_a_feature_that_cannot_be_imported(broken_websites, run, empty_folder):
    for command in ("undo", "backup"):
        code, out, _ = run(command, "--help")
        assert code == 0
        assert out.split()[:3] == ["usage:", "bleepstore", command]
