"""A plugin for each release takes every name that BleepStore has added since, and keeps it.

The names come from the code and from the records of the releases, so a new name is tested without an entry.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, make_dataclass, replace
from functools import cache, partial
from importlib.metadata import EntryPoint
from itertools import product
from keyword import iskeyword
from pathlib import Path
from types import ModuleType
from typing import Any

import httpx
import pytest
from bleepstore.access import Scope
from bleepstore.admin_calls import CallSpec
from bleepstore.app import create_app
from bleepstore.app.plugins import discovery
from bleepstore.app.plugins.admin_call_names import choose_calls
from bleepstore.app.plugins.discovery import Plugins, discover
from bleepstore.app.plugins.hooks import Hooks
from bleepstore.app.plugins.name_claims import CLAIMS
from bleepstore.cli.main import main, parser_of
from bleepstore.config.loader import Choices, load
from bleepstore.config.tree import SettingsTree
from bleepstore.exchange import Authorizer, Decision, Operation, Reply
from bleepstore.metadata.commands import CreateBucket
from bleepstore.metrics import MetricFamily
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.plugin import BackgroundTask, CommandSpec, ListingSpec, ProblemCheck, SectionSpec, hookimpl
from bleepstore.problems import Problem
from bleepstore.s3.other_servers.foreign_names import KNOWN_PARAMETERS, PARAMETERS
from bleepstore.s3.router import OperationTable, row
from bleepstore.settings import MetadataSettings, Settings
from bleepstore_admin.metrics import metric_versions
from bleepstore_admin.metrics.prometheus import HISTOGRAM
from prometheus_client.parser import text_string_to_metric_families
from starlette.responses import PlainTextResponse
from starlette.routing import Route

from tests.release.releases.built_in_names import current_names, results
from tests.release.releases.test_built_in_names import pairs, recorded
from tests.support.releases.archives import RELEASES, read
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.anyio

RELEASE_0_5 = "75fe60f"
WITH_HOOKS_OF_0_4 = [release for release in RELEASES if recorded(release)["version"] >= [2, 5]]
EXIT_CODE = 42


@dataclass(frozen=True)
class Section:
    word: str = ""


class Everybody(Authorizer):
    async def authorize(self, access: Any) -> Decision:
        return Decision.ALLOW


async def answer(_: object) -> Reply:
    return Reply(body=b"shop")


@cache
def added_since(release: str) -> list[tuple[str, str]]:
    return sorted(pairs(current_names()) - pairs(recorded(release)))


def later_names(release: str, kind: str) -> list[str]:
    return [name for its_kind, name in added_since(release) if its_kind == kind]


def built_in(hook: str) -> list[Any]:
    manager = discover().manager
    return [spec for name in sorted(manager.built_ins) for spec in results(manager.get_plugin(name), hook)]


def later_rows(release: str) -> list[Operation]:
    names = later_names(release, "operation")
    return [
        operation for operation in built_in("operations") if operation.handler and operation.name in names
    ]


def table_of(plugins: Plugins) -> OperationTable:
    return Hooks(plugins.manager).operation_table(create_app(Settings(), plugins)._context())[0]


def command(name: str, parent: str = "") -> CommandSpec:
    return CommandSpec(name=name, parent=parent, help="", configure=lambda _: None, run=lambda _: EXIT_CODE)


@pytest.fixture
def install(monkeypatch: pytest.MonkeyPatch) -> Callable[..., Plugins]:
    """``install(RELEASE, HOOK=RESULTS)`` installs a plugin for a release, in place of the previous one."""
    installed = discovery.installed_plugins()

    def install_plugin(release: str, name: str = "shop", **hooks: list[Any]) -> Plugins:
        module = ModuleType("shop")
        module.requires_api = tuple(recorded(release)["version"])
        for hook, specs in hooks.items():
            setattr(module, f"bleepstore_{hook}", hookimpl(lambda specs=specs: specs))
        monkeypatch.setitem(sys.modules, "shop", module)
        points = (*installed, EntryPoint(name, "shop", "bleepstore"))
        monkeypatch.setattr(discovery, "installed_plugins", lambda: points)
        return discover()

    return install_plugin


@contextlib.asynccontextmanager
async def serving(plugins: Plugins, folder: Path) -> AsyncIterator[tuple[httpx.AsyncClient, Any]]:
    app = create_app(Settings(metadata=MetadataSettings(durability="relaxed")), plugins, data=folder)
    transport = httpx.ASGITransport(app)
    async with app.lifespan(), httpx.AsyncClient(transport=transport, base_url="http://localhost") as client:
        yield client, app.services


def test_plugin_keeps_its_own_name(release, install):
    for name in later_names(release, "plugin"):
        inventory = install(release, name).inventory
        assert [plugin.active for plugin in inventory if plugin.name == name] == [True, True]


@pytest.mark.parametrize("hook", sorted(CLAIMS.keys() - {"commands"}))
def test_plugin_keeps_its_named_specs_and_their_settings(release, install, hook):
    kind, spec_type, _ = CLAIMS[hook]
    build = {} if spec_type is SectionSpec else {"build": print}
    prefix = {"storage_backends": "storage.", "metadata_engines": "metadata.", "key_providers": "encryption."}
    for name in later_names(release, kind):
        spec = spec_type(name=name, section=Section, **build)
        manager = install(release, **{hook: [spec]}).manager
        assert [other for other in Hooks(manager).all(hook, spec_type) if other.name == name] == [spec]
        if hook != "notification_targets":
            section = prefix.get(hook, "") + name
            environ = {f"bleepstore.{section}.word".replace(".", "_").upper(): "shop"}
            settings = load(None, environ=environ, choices=Choices.of(manager.hook)).settings
            assert settings.sections[section] == Section("shop")


def test_plugin_keeps_its_variables(install):
    """The section ``backup_key`` with the key ``file`` has the variable of ``backup.key_file``."""
    keys: dict[str, list[Any]] = {}
    environ = {}
    for setting in SettingsTree(Choices.of(discover().manager.hook).sections).leaves:
        section, _, key = "_".join(setting).rpartition("_")
        if len(setting) > 1 and section != setting[0] and key.isidentifier() and not iskeyword(key):
            keys.setdefault(section, []).append((key, str, ""))
            environ[f"bleepstore_{section}_{key}".upper()] = "shop"
    shapes = {name: make_dataclass("Section", keys[name], frozen=True) for name in keys}
    plugins = install(RELEASE_0_5, sections=[SectionSpec(name=name, section=shapes[name]) for name in keys])
    settings = load(None, environ=environ, choices=Choices.of(plugins.manager.hook)).settings
    assert {value for name in keys for value in vars(settings.sections[name]).values()} == {"shop"}


def test_plugin_keeps_its_commands(release, install):
    # In the first release, most commands did not come from a plugin.
    older = {line.split()[0] for line in read(release, "command-lines.txt").splitlines()}
    names = [name for name in later_names(release, "command") if name not in older]
    install(release, commands=[command(name) for name in names])
    for name in names:
        assert main([name]) == EXIT_CODE


def test_plugin_keeps_its_actions_of_built_in_commands(release, install):
    parents = recorded(release)["names"]["command"]
    actions = [(parent, name) for parent in parents for name in later_names(release, f"action of {parent}")]
    for parent, name in actions:
        plugins = install(release, commands=[command(name, parent)])
        assert main([parent, name]) == EXIT_CODE
        assert not parser_of([parent, name]).subcommands[parent].subcommands[name].examples
        (replacement,) = plugins.manager.replacements
        assert f"plugin shop replaces the built-in command {parent} {name}," in str(replacement)


def test_plugin_replaces_no_action_that_its_release_had(install):
    install(RELEASE_0_5, commands=[command("get", "backups"), command("list", "backups")])
    actions = parser_of(["backups", "list"]).subcommands["backups"].subcommands
    assert [name for name, parser in actions.items() if not parser.is_built_in] == ["get"]


def test_plugin_keeps_its_operations(release, install):
    rows = later_rows(release)
    for prefix in ("", "Shop"):
        own = [replace(later, name=prefix + later.name, aliases=(), handler=answer) for later in rows]
        table = table_of(install(release, operations=own))
        for operation, value in product(own, ("", "2")):
            query = {item.partition("=")[0]: item.partition("=")[2] or value for item in operation.query}
            headers = dict.fromkeys(operation.headers, "")
            assert table.find(operation.method, operation.scope, query, headers) is operation


def later_subresources(release: str) -> set[str]:
    rows = [operation for operation in built_in("operations") if operation.handler and operation.query]
    names = later_names(release, "operation")
    older = {operation.query[0] for operation in rows if operation.name not in names}
    return {operation.query[0] for operation in rows} - older


@pytest.mark.parametrize("selector", ["zoom", "do=zoom"])
def test_plugin_keeps_the_parameters_of_its_operations(release, install, selector):
    places = product(("GET", "PUT", "POST", "DELETE"), (Scope.BUCKET, Scope.OBJECT))
    own = [
        row(f"Zoom{method}{scope.name}", method, scope, selector, handler=answer) for method, scope in places
    ]
    table = table_of(install(release, operations=own))
    name, _, value = selector.partition("=")
    for operation, parameter in product(own, later_subresources(release)):
        assert table.find(operation.method, operation.scope, {name: value, parameter: ""}, {}) is operation
    assert table.find("GET", Scope.OBJECT, {"part": "", "uploadId": "1"}, {}).name == "GetPart"


@pytest.mark.parametrize("release", WITH_HOOKS_OF_0_4)
async def test_plugin_keeps_its_listings(release, install, tmp_path):
    refused = PARAMETERS.keys() - KNOWN_PARAMETERS - {"events", "versionId"}  # these are older than the hook
    names = sorted(refused | later_subresources(release))
    listings = [ListingSpec(name=name, elements=lambda _: {"Shop": "yes"}) for name in names]
    async with serving(install(release, listings=listings, authorizers=[Everybody()]), tmp_path) as served:
        client, services = served
        bucket = CreateBucket(id="1", at=1, name="shop", owner=services.accounts.first.id, region="us-east-1")
        await services.metadata.apply(bucket)
        (await client.put("/shop/key", content=b"a")).raise_for_status()
        for listing, name in product(("list-type=2", "versions"), names):
            assert "<Shop>yes</Shop>" in (await client.get(f"/shop?{listing}&{name}=true")).text, name


@pytest.mark.parametrize("release", WITH_HOOKS_OF_0_4)
def test_plugin_keeps_its_admin_calls(release, install):
    names = later_names(release, "admin call")
    own = [replace(call, handler=answer) for call in built_in("admin_calls") if call.name in names]
    manager = install(release, admin_calls=own).manager
    chosen = choose_calls(manager, Hooks(manager).by_plugin("admin_calls", CallSpec))
    assert [call for call in chosen.calls if call.name in names] == own


@pytest.mark.parametrize("release", WITH_HOOKS_OF_0_4)
def test_plugin_keeps_the_actions_that_are_not_names_of_built_in_calls(release, install):
    names = set(later_names(release, "admin call")) - {call.name for call in built_in("admin_calls")}
    own = [CallSpec(name=name, method="GET", path=f"/shop/{name}", handler=answer) for name in names]
    manager = install(release, admin_calls=own).manager
    chosen = choose_calls(manager, Hooks(manager).by_plugin("admin_calls", CallSpec))
    assert chosen.shared_actions == {f"bleepstore:{name}".lower() for name in names}


def test_call_of_a_plugin_for_release_0_6_does_not_share_the_right_to_trace(install):
    own = CallSpec(name="TraceRequests", method="GET", path="/shop/trace", handler=answer)
    manager = install("8492c8f", admin_calls=[own]).manager
    chosen = choose_calls(manager, Hooks(manager).by_plugin("admin_calls", CallSpec))
    assert chosen.shared_actions == {"bleepstore:tracerequests"}


async def test_plugin_keeps_its_routes(release, install, tmp_path):
    # No release has allowed routes below /minio/admin/ without having its own route there.
    later = [path for path in later_names(release, "route") if not path.startswith("/minio/admin/")]
    paths = [path.replace("{path:path}", "shop") for path in later]
    routes = [Route(path, PlainTextResponse("shop")) for path in (*paths, "/_bleepstore/health/live")]
    async with serving(install(release, routes=routes), tmp_path) as (client, _):
        for path in paths:
            assert (await client.get(path)).text == "shop"
        assert (await client.get("/_bleepstore/health/live")).json() == {"status": "live"}
        assert (await client.get("/_bleepstore/v1/status")).status_code == 403


def metric_names(page: str) -> list[str]:
    return [family.name for family in text_string_to_metric_families(page)]


@pytest.mark.parametrize("release", WITH_HOOKS_OF_0_4)
async def test_plugin_keeps_its_metrics(release, install, tmp_path):
    old = ServerProcess(tmp_path, code=environment_of(release, tmp_path / "code")).start()
    try:
        async with httpx.AsyncClient(trust_env=False, timeout=PATIENCE) as client:
            older = metric_names((await client.get(f"{old.url}/_bleepstore/metrics")).text)
    finally:
        old.kill()
    own = []

    async def source(_):
        return [MetricFamily(name=name, help="", samples=[((), 42)]) for name in own]

    async with serving(install(release, metrics=[source]), tmp_path / "new") as (client, _):
        current = metric_names((await client.get("/_bleepstore/metrics")).text)
        own += ["shop", *(name for name in current if name not in older)]
        page = (await client.get("/_bleepstore/metrics")).text
    assert sorted(metric_names(page)) == sorted([*current, "shop"])
    assert all(f"\n{name} 42.0\n" in page for name in own)
    protected = metric_versions.metrics_of(tuple(recorded(release)["version"]))
    assert set(older) - protected == {HISTOGRAM}, "list the others in metrics/metric_versions.py"


async def test_plugin_keeps_the_reports_of_its_tasks(install, tmp_path):
    async with serving(discover(), tmp_path) as (_, services):
        await services.shared[ProblemMonitor].current()
        names = [*services.reports]

    async def run(name, services):
        services.report(name, "shop")
        await asyncio.Event().wait()

    tasks = [BackgroundTask(name=name, run=partial(run, name)) for name in names]
    async with serving(install(RELEASE_0_5, background_tasks=tasks), tmp_path) as (_, services):
        await services.shared[ProblemMonitor].current()
        assert {name: services.reports[name].text for name in names} == dict.fromkeys(names, "shop")
        assert "in the last round" in services.reports["problems (built-in)"].text


async def test_plugin_keeps_its_problems(install, tmp_path, monkeypatch):
    async def check(text, _):
        return [Problem(kind="clock-jumped", severity="warning", text=text, remedy="Wait.")]

    monkeypatch.setattr("bleepstore_admin.monitoring_plugin._failing_sources", partial(check, "built in"))
    plugins = install(RELEASE_0_5, problems=[ProblemCheck(name="metrics", run=partial(check, "shop"))])
    async with serving(plugins, tmp_path) as (_, services):
        (node,) = await services.shared[ProblemMonitor].current()
    texts = {problem.id: problem.text for problem in node.problems if problem.kind == "clock-jumped"}
    assert texts == {"clock-jumped": "shop", "clock-jumped:(built-in)": "built in"}
