"""No plugin makes the server ignore an unknown sub-resource, condition or header."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from bleepstore.plugin import API_VERSION, OLDEST_API_VERSION

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.wire.signed_wire import Wire

PLUGIN = """
from bleepstore.access import AclRight, Permission, Scope
from bleepstore.exchange import Authenticator, Load, Operation, Reply
from bleepstore.plugin import ListingSpec, hookimpl

requires_api = {version}

async def mark(x, handler):
    is_marked = "mark" in x.query
    x.query = {{name: value for name, value in x.query.items() if name != "mark"}}
    reply = await handler(x)
    reply.headers["x-marked"] = str(is_marked)
    return reply

class Nobody(Authenticator):
    async def authenticate(self, x):
        return None

async def accept(x):
    return Reply(status=202)

@hookimpl
def bleepstore_operations(context):
    permission = Permission(action="s3:RestoreObject", right=AclRight.OWNER, on=Scope.BUCKET)
    row = dict(method="POST", scope=Scope.OBJECT, permission=permission, loads=Load.BUCKET, handler=accept)
    return [
        Operation(name="RestoreObject", query=("restore",), **row),
        Operation(name="ResizeImage", query=("image", "resize"), **row),
        Operation(name="ScanObject", query=("scan=deep",), **row),
        Operation(name="TrashObject", headers=("x-trash",), **dict(row, method="DELETE")),
    ]

@hookimpl
def bleepstore_listings():
    return [ListingSpec(name="types", elements=lambda details: dict())]

@hookimpl
def bleepstore_exchange_wrappers(context):
    return [mark]

@hookimpl
def bleepstore_authenticators(context):
    return [Nobody()]
"""


@pytest.fixture(scope="module", params=[OLDEST_API_VERSION, API_VERSION], ids=["oldest", "newest"])
def server(request, tmp_path_factory) -> Iterator[ServerProcess]:
    folder = tmp_path_factory.mktemp("shop")
    info = folder / "site" / "shop-1.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: shop\nVersion: 1\n")
    (info / "entry_points.txt").write_text("[bleepstore]\nshop = shop\n")
    (info.parent / "shop.py").write_text(PLUGIN.format(version=request.param))
    server = ServerProcess(folder, accounts=[FIRST], environ={"PYTHONPATH": str(info.parent)}, forked=False)
    try:
        assert Wire(server.start()).ask("PUT", "/shop", b"").status == 200
        yield server
    finally:
        server.kill()


@pytest.fixture
def shop(server: ServerProcess) -> Wire:
    wire = Wire(server)
    assert wire.ask("PUT", "/shop/key", b"old").status == 200
    return wire


@pytest.mark.parametrize("method", ["DELETE", "PUT", "GET"])
@pytest.mark.parametrize("query", ["unknown", "mark&unknown", "resize", "scan", "types"])
def test_unknown_subresource_is_refused_and_changes_nothing(shop, method, query):
    assert shop.ask(method, f"/shop/key?{query}").status == 501
    assert shop.ask("GET", "/shop/key").body == b"old"


@pytest.mark.parametrize("query", ["resize", "image", "unknown"])
def test_write_with_a_second_subresource_is_refused(shop, query):
    assert shop.ask("DELETE", f"/shop/key?tagging&{query}").status == 501


@pytest.mark.parametrize("header", ["x_amz_if_marked", "x_amz_object_lock_marked", "x_tigris_marked"])
def test_unknown_condition_is_refused_and_changes_nothing(shop, header):
    assert shop.ask("PUT", "/shop/key", b"new", **{header: "1"}).status == 501
    assert shop.ask("GET", "/shop/key").body == b"old"


def test_subresource_of_the_plugin_with_another_method_deletes_nothing(shop):
    assert shop.ask("DELETE", "/shop/key?image").status == 405
    assert shop.ask("GET", "/shop/key").body == b"old"


def test_unknown_subresource_without_an_operation_is_not_implemented(shop):
    assert shop.ask("POST", "/shop/key?unknown", b"").status == 501


def test_wrapper_removes_its_own_name(shop):
    assert shop.ask("GET", "/shop/key?mark").headers["x-marked"] == "True"
    assert shop.ask("GET", "/shop/missing?mark").status == 404


@pytest.mark.parametrize("query", ["restore&quickly", "image&resize", "scan=deep"])
def test_operation_of_the_plugin_gets_its_requests(shop, query):
    assert shop.ask("POST", f"/shop/key?{query}", b"").status == 202


def test_operation_that_only_a_header_selects_gets_no_unknown_subresource(shop):
    assert shop.ask("DELETE", "/shop/key", x_trash="1").status == 202
    assert shop.ask("DELETE", "/shop/key?unknown", x_trash="1").status == 501
