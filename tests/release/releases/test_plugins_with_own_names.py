"""Plugins for 0.5 can read query names and headers that the kernel does not know, and leave them in place."""

from __future__ import annotations

import pytest

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.wire.signed_wire import Wire

PLUGIN = """
from bleepstore.access import AclRight, Permission, Scope
from bleepstore.exchange import Authenticator, Load, Operation, Reply
from bleepstore.plugin import hookimpl

requires_api = {version}

async def mark(x, handler):
    is_marked = "mark" in x.query
    if requires_api >= (2, 7):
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
    return [Operation(name="RestoreObject", query=("restore",), **row)]

@hookimpl
def bleepstore_{hook}(context):
    return [{contribution}]
"""
NOTICE = "are ignored, because plugin shop"


@pytest.fixture
def shop(request, tmp_path):
    version, hook = request.param
    info = tmp_path / "site" / "shop-1.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: shop\nVersion: 1\n")
    (info / "entry_points.txt").write_text("[bleepstore]\nshop = shop\n")
    contribution = "mark" if hook == "exchange_wrappers" else "Nobody()"
    (info.parent / "shop.py").write_text(PLUGIN.format(version=version, hook=hook, contribution=contribution))
    server = ServerProcess(tmp_path, accounts=[FIRST], environ={"PYTHONPATH": str(info.parent)}, forked=False)
    try:
        wire = Wire(server.start())
        assert [wire.ask("PUT", path, b"").status for path in ("/shop", "/shop/k")] == [200, 200]
        yield wire
    finally:
        server.kill()


@pytest.mark.parametrize("shop", [((2, 6), "exchange_wrappers"), ((2, 5), "authenticators")], indirect=True)
def test_earlier_plugin_keeps_unknown_names_ignored(shop):
    assert shop.ask("PUT", "/shop/k?mark", b"", x_amz_if_marked="1", x_tigris_marked="1").status == 200
    assert shop.ask("POST", "/shop/k?mark", b"").status == 405
    assert shop.ask("DELETE", "/shop/k", x_tigris_soft_delete="true").status == 501
    assert shop.server.log_lines(NOTICE)


@pytest.mark.parametrize("shop", [((2, 7), "exchange_wrappers")], indirect=True)
def test_later_plugin_removes_its_name_or_has_the_operation(shop):
    assert shop.ask("GET", "/shop/k?mark").headers["x-marked"] == "True"
    assert shop.ask("GET", "/shop/missing?mark").status == 404
    assert shop.ask("POST", "/shop/k?restore&quickly", b"").status == 202
    assert shop.ask("PUT", "/shop/k?mark&future", b"").status == 501
    assert not shop.server.log_lines(NOTICE)
