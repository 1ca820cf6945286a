"""A third-party plugin with a name that is taken stops the server, and the error names both sides."""

import re
import sys

import httpx
import pytest
from bleepstore.access import Scope
from bleepstore.admin.call_registry import CallRegistry
from bleepstore.app import create_app
from bleepstore.app.plugins.discovery import discover
from bleepstore.app.plugins.name_owners import PATH, Name
from bleepstore.app.plugins.server_names import OTHER_ACTIONS
from bleepstore.auth.policies.action_names import NAMES
from bleepstore.s3.router import OperationTable
from bleepstore.settings import ServerSettings, Settings
from bleepstore.terminal import CommandFailed

pytestmark = pytest.mark.anyio

PLUGIN = """
from dataclasses import dataclass

from bleepstore.admin_calls import CallSpec
from bleepstore.dialects import DialectSpec
from bleepstore.notifications import TargetSpec
from bleepstore.plugin import *
from bleepstore.s3.router import BUCKET, OBJECT, row
from starlette.responses import PlainTextResponse
from starlette.routing import Mount, Route

requires_api = (2, 5)

@dataclass(frozen=True)
class Section:
    file: str = ""

def command(name, **more):
    return CommandSpec(name=name, help="", module=__name__, **more)

def call(name, path, method="GET"):
    return CallSpec(name=name, method=method, path=path, handler=print)

async def page(request):
    return PlainTextResponse("shop")

@hookimpl{options}
def bleepstore_{hook}():
    return [{offers}]
"""


@pytest.fixture
def install(distribution, monkeypatch):
    """``install(HOOK, OFFERS)``: install a plugin whose hook returns the objects in the code ``OFFERS``."""

    def install(hook, offers, *, plugin="shop", package="shop-a", tryfirst=False):
        module = PLUGIN.format(hook=hook, offers=offers, options=f"(tryfirst={tryfirst})")
        module += "import sys\nplugin = sys.modules[__name__]\n"
        monkeypatch.syspath_prepend(distribution(package, module=module, plugin=plugin))

    yield install
    for module in ("shop_a", "shop_b"):
        sys.modules.pop(module, None)


def app_in(folder, *disabled):
    return create_app(Settings(), discover(disabled), data=folder / "data")


async def refusal(folder, *disabled) -> str:
    with pytest.raises(CommandFailed) as caught:
        async with app_in(folder, *disabled).lifespan():
            pass
    return str(caught.value)


BUILT_IN_NAMES = [
    ("storage_backends", "StorageSpec(name='local', build=print)", "storage backend local of plugin local"),
    ("storage_backends", "StorageSpec(name='sync', build=print)", "storage backend sync of the core"),
    ("metadata_engines", "MetadataSpec(name='sqlite', build=print)", "engine sqlite of plugin sqlite"),
    ("key_providers", "KeyProviderSpec(name='transit', build=print)", "provider transit of plugin keys"),
    ("sections", "SectionSpec(name='alerts', section=Section)", "section alerts of plugin monitoring"),
    ("sections", "SectionSpec(name='backup_key', section=Section)", "BLEEPSTORE_BACKUP_KEY_FILE of plugin"),
    ("notification_targets", "TargetSpec(name='webhook', section=Section, build=print)", "webhook of plugin"),
    ("commands", "command('trace')", "command trace of plugin admin"),
    ("commands", "command('get', parent='backups')", "command backups get of plugin backup"),
    ("operations", "row('GetPart', 'GET', OBJECT, 'piece', handler=print)", "operation GetPart of plugin s3"),
    ("operations", "row('DeleteObject', 'DELETE', OBJECT, 'shred')", "operation DeleteObject of plugin s3"),
    ("operations", "row('Own', 'GET', BUCKET, 'acl', handler=print)", "GET /BUCKET?acl of plugin s3"),
    ("listings", "ListingSpec(name='tagging', elements=print)", "query name tagging of plugin s3"),
    ("admin_calls", "call('ListSnapshots', '/shop')", "admin call ListSnapshots of plugin snapshots"),
    ("admin_calls", "call('testalerts', '/shop')", "admin call TestAlerts of plugin"),
    ("admin_calls", "call('TraceRequests', '/shop')", "admin call TraceRequests of the core"),
    ("admin_calls", "call('Shop', '/buckets/{name}')", "path GET /buckets/* of plugin admin"),
    ("admin_calls", "call('Shop', '/buckets/{name}/{kind}/v1')", "path GET /buckets/*/"),
    ("routes", "Route('/_bleepstore/metrics', page)", "/_bleepstore/metrics of plugin monitoring"),
    ("routes", "Route('/_bleepstore/v1/shop', page)", "/_bleepstore/v1/** of plugin endpoints"),
    ("routes", "Mount('/_bleepstore/health', routes=[])", "of plugin endpoints"),
    ("signed_apis", "ApiSpec(prefix='/_bleepstore/hea', build=print)", "of plugin endpoints"),
    ("background_tasks", "BackgroundTask(name='copies', run=print)", "task copies of plugin cleanup"),
    ("background_tasks", "BackgroundTask(name='events', run=print)", "task events of the core"),
]


@pytest.mark.parametrize(("hook", "offer", "other_side"), BUILT_IN_NAMES)
async def test_built_in_name_stops_the_server(install, tmp_path, hook, offer, other_side):
    install(hook, offer, tryfirst=True)
    message = await refusal(tmp_path)
    assert message.startswith("plugin shop")
    assert other_side in message
    assert message.endswith("add shop to plugins.disabled")


@pytest.mark.parametrize(
    ("hook", "offer"),
    [
        ("sections", "SectionSpec(name='shop', section=Section)"),
        ("commands", "command('greet')"),
        ("commands", "command('greet', parent='admin')"),
        ("operations", "row('RestoreObject', 'POST', OBJECT, 'restore', handler=print)"),
        ("listings", "ListingSpec(name='types', elements=print)"),
        ("admin_calls", "call('Shop', '/shop')"),
        ("routes", "Route('/_bleepstore/shop', page)"),
        ("signed_apis", "ApiSpec(prefix='/_bleepstore/shop/', build=print)"),
    ],
)
async def test_name_of_another_third_party_stops_the_server(install, tmp_path, hook, offer):
    install(hook, offer, plugin="first", package="shop-a")
    install(hook, offer, plugin="second", package="shop-b")
    message = await refusal(tmp_path)
    assert message.startswith("plugin second")
    assert "of plugin first of shop-a" in message
    assert message.endswith("add second to plugins.disabled")
    async with app_in(tmp_path, "second").lifespan():
        pass


async def test_url_scheme_of_another_backend_stops_the_server(install, tmp_path):
    url = "StorageUrl(scheme='tape', path='file')"
    install("storage_backends", f"StorageSpec(name='a', build=print, url={url})", plugin="a")
    install("storage_backends", f"StorageSpec(name='b', build=print, url={url})", package="shop-b")
    assert "URL scheme tape of plugin a" in await refusal(tmp_path)


async def test_dialect_with_the_name_of_another_stops_the_server(install, tmp_path):
    install("dialects", "DialectSpec(name='shop', build=print)", plugin="first")
    install("dialects", "DialectSpec(name='shop', build=print)", plugin="second", package="shop-b")
    app = create_app(Settings(server=ServerSettings(dialect="shop")), data=tmp_path / "data")
    with pytest.raises(CommandFailed, match="dialect shop of plugin first"):
        await app.start()


async def test_plugin_with_the_name_of_a_built_in_one_stops_the_server(install, tmp_path):
    install("commands", "", plugin="lifecycle")
    message = await refusal(tmp_path)
    assert "of plugin lifecycle of bleepstore-features" in message
    assert message.endswith("add shop-a:lifecycle to plugins.disabled")
    assert "bleepstore-features:lifecycle or shop-a:lifecycle" in await refusal(tmp_path, "lifecycle")
    assert discover(["shop-a:lifecycle"]).manager.disabled_features == set()
    assert discover(["bleepstore-features:lifecycle"]).manager.has_plugin("shop-a:lifecycle")


async def test_other_commands_warn_of_a_clash_and_continue(install, run, empty_folder):
    install("commands", "command('trace')")
    code, out, err = run("plugins")
    assert code == 0
    assert "shop" in out
    assert "command trace of plugin admin" in err
    assert "continuing without this plugin" in err


def test_config_check_finds_a_clash_of_operations(install, run, empty_folder):
    install("operations", "row('Own', 'GET', BUCKET, 'acl', handler=print)")
    code, _, err = run("config", "check")
    assert code == 2
    assert "GET /BUCKET?acl of plugin s3" in err


# --- names that are free ----------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("hook", "offers"),
    [
        ("commands", "command('help'), command('version'), command('ls')"),
        ("admin_calls", "call('Shop', '/buckets/{name}', 'PATCH')"),
        ("admin_calls", "call('All', '/shop/all'), call('One', '/shop/{id}')"),
        ("routes", "Route('/_bleepstore/metrics', page, methods=['POST'])"),
    ],
)
async def test_free_names_are_accepted(install, tmp_path, hook, offers):
    install(hook, offers)
    async with app_in(tmp_path).lifespan():
        pass


async def test_route_replaces_one_that_returns_501(install, tmp_path):
    install("routes", "Route('/minio/admin/shop', page)")
    app = app_in(tmp_path, "minio_compat")
    client = httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://localhost")
    async with app.lifespan(), client:
        assert (await client.get("/minio/admin/shop")).text == "shop"
        assert (await client.get("/minio/admin/other")).status_code == 501


async def test_subresource_of_a_replaced_operation_matches_no_other_operation(install, tmp_path):
    install("operations", "row('GetObjectTorrent', 'GET', OBJECT, 'magnet')")
    app = app_in(tmp_path)
    async with app.lifespan():
        assert app.services.shared[OperationTable].find("DELETE", Scope.OBJECT, {"torrent": "1"}, {}) is None


async def test_admin_call_replaces_that_of_a_disabled_feature(install, tmp_path):
    """If both were served, a permission for the plugin's call would also open the built-in one."""
    install("admin_calls", "call('ListSnapshots', '/shop')")
    app = app_in(tmp_path, "snapshots")
    async with app.lifespan():
        calls = app.services.shared[CallRegistry].calls()
    assert [call.path for call in calls if call.name == "ListSnapshots"] == ["/shop"]


@pytest.mark.parametrize(
    ("hook", "offer", "disabled"),
    [
        ("commands", "command('lifecycle')", "lifecycle"),
        ("admin_calls", "call('DeleteSnapshot', '/shop')", "snapshots"),
        ("sections", "SectionSpec(name='backup', section=Section)", "backup"),
    ],
)
async def test_name_that_is_still_in_use_stays_taken_if_its_plugin_is_disabled(
    install, tmp_path, hook, offer, disabled
):
    install(hook, offer)
    assert "clashes" in await refusal(tmp_path, disabled)


@pytest.mark.parametrize(
    ("one", "other", "is_overlap"),
    [
        ("/a/*", "/a/b", True),
        ("/*/b", "/a/*", True),
        ("/a/*", "/a/b/c", False),
        ("/a/b", "/a/c", False),
        ("/a/**", "/a/b/c", True),
        ("/a/**", "/a", False),
        ("/a/b**", "/a/bc/d", True),
        ("/a/b**", "/a/*", True),
        ("/a/b**", "/a/c", False),
        ("/a/b**", "/a/**", True),
        ("/a/b**", "/a/c**", False),
    ],
)
def test_paths_overlap_if_a_request_could_match_both(one, other, is_overlap):
    assert Name(PATH, one).overlaps(Name(PATH, other)) is is_overlap
    assert Name(PATH, other).overlaps(Name(PATH, one)) is is_overlap


# --- the built-in names -----------------------------------------------------------------------------


async def test_built_in_admin_calls_are_unique_and_reserve_all_built_in_actions(tmp_path):
    app = app_in(tmp_path)
    async with app.lifespan():
        calls = app.services.shared[CallRegistry].calls()
    names = {call.name for call in calls}
    paths = {(call.method, re.sub(r"\{\w+\}", "*", call.path)) for call in calls}
    assert len(names) == len(calls)
    assert len(paths) == len(calls)
    assert set(NAMES["bleepstore"].values()) - names - set(OTHER_ACTIONS) == set()
