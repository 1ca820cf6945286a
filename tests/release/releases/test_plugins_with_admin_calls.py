"""Plugins for 0.4 keep admin calls whose names, paths or actions BleepStore has taken since."""

from __future__ import annotations

import json
import re
from pathlib import Path

import httpx
import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.support.releases.archives import FIRST
from tests.support.releases.store_clients import ACCOUNTS
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE

PLUGIN = """
from bleepstore.admin_calls import CallSpec
from bleepstore.plugin import hookimpl

requires_api = {version}

async def answer(call):
    return dict(answered="shop")

@hookimpl
def bleepstore_admin_calls(context):
    return [CallSpec(name=name, method="GET", path=path, handler=answer) for name, path in {calls}.items()]
"""
CALLS = {
    "ListSnapshots": "/shop/list",
    "TestAlerts": "/shop/alerts",
    "createsnapshot": "/shop/create",
    "TraceRequests": "/shop/trace",
    "ShopFork": "/buckets/{name}/forks/{id}",
    "ShopVersion": "/buckets/{name}/{kind}/v1",
}
API = "/_bleepstore/v1"
SHOP = {"answered": "shop"}


def server_with(folder: Path, version: tuple[int, int], calls: dict[str, str]) -> ServerProcess:
    info = folder / "site" / "shop-1.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: shop\nVersion: 1\n")
    (info / "entry_points.txt").write_text("[bleepstore]\nshop = shop\n")
    (info.parent / "shop.py").write_text(PLUGIN.format(version=version, calls=calls))
    return ServerProcess(folder, accounts=[FIRST], environ={"PYTHONPATH": str(info.parent)}, forked=False)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = server_with(tmp_path_factory.mktemp("shop"), (2, 5), CALLS).start()
    try:
        server.s3.create_bucket(Bucket="photos")
        yield server
    finally:
        server.kill()


def send(server, method, path, keys=ACCOUNTS["first"], headers=None) -> httpx.Response:
    request = AWSRequest(method, server.url + path, headers=headers)
    S3SigV4Auth(Credentials(*keys), "s3", "us-east-1").add_auth(request)
    return httpx.request(
        method, request.url, headers=dict(request.headers), timeout=PATIENCE, trust_env=False
    )


def user(server, name, *actions) -> tuple[str, str]:
    policy = {"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": actions, "Resource": "*"}}
    server.iam.create_user(UserName=name)
    server.iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=json.dumps(policy))
    key = server.iam.create_access_key(UserName=name)["AccessKey"]
    return key["AccessKeyId"], key["SecretAccessKey"]


def test_plugin_answers_its_paths_and_a_built_in_call_with_its_name_stays(server):
    for path in ("/shop/list", "/buckets/photos/forks/a", "/buckets/photos/snapshots/v1"):
        assert send(server, "GET", API + path).json() == SHOP
    assert "snapshots" in send(server, "GET", f"{API}/buckets/photos/snapshots").json()
    log = server.log.read_text()
    assert len(re.findall("plugin shop shares .* ListSnapshots", log)) == 1
    assert len(re.findall("plugin shop replaces .* GetFork", log)) == 1
    assert len(re.findall("plugin shop also defines .* bleepstore:CreateSnapshot", log)) == 1


@pytest.mark.parametrize(
    ("name", "method", "path", "headers"),
    [
        ("ListSnapshots", "GET", f"{API}/buckets/photos/snapshots", {}),
        ("TraceRequests", "GET", f"{API}/requests?details=1", {}),
        ("TestAlerts", "POST", f"{API}/alerts/test", {}),
        ("createsnapshot", "POST", f"{API}/buckets/photos/snapshots", {}),
        ("createsnapshot", "PUT", "/photos", {"x-tigris-snapshot": "true"}),
    ],
)
def test_right_for_the_call_of_the_plugin_does_not_open_the_built_in_one(server, name, method, path, headers):
    narrow = user(server, f"narrow-{name}-{method}", "s3:*", "bleepstore:ListRequests", f"bleepstore:{name}")
    assert send(server, "GET", API + CALLS[name], narrow).json() == SHOP
    assert send(server, method, path, narrow, headers).status_code == 403
    wide = user(server, f"wide-{name}-{method}", "s3:*", "bleepstore:*")
    expected = send(server, method, path, headers=headers).status_code
    assert send(server, method, path, wide, headers).status_code == expected != 403


def test_plugin_that_is_not_older_than_the_call_stops_the_start(tmp_path):
    with pytest.raises(RuntimeError, match=r"plugin snapshots already defines .* ListSnapshots"):
        server_with(tmp_path, (2, 6), {"ListSnapshots": "/shop/list"}).start()
