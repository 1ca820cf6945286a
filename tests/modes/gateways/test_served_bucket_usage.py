"""The usage of a served bucket is unknown, so it has no quotas and no analytics."""

import json

import httpx
import pytest

from tests.modes.folders.console_pages import signed_in
from tests.modes.gateways.used_buckets import refusal, status_code, status_of
from tests.support.commands import run_command
from tests.support.console_forms import send_settings
from tests.support.emulators.upstreams import BUCKET
from tests.support.minio_admin import minio_admin
from tests.support.shell import environment
from tests.support.waiting import PATIENCE

ACCOUNT = {"access_key": "tenant", "secret_key": "a-secret-of-the-tenant"}
ACCEPTS_QUOTAS = """
from bleepstore.objects.gateway.bucket_objects import BucketObjects
BucketObjects._lists_cloud = False
"""
"""A server with this prelude stores quotas, as release 0.8 does."""


def admin(server, *words):
    return run_command(
        "admin", *words, "--endpoint", server.url, "--config", server.configure(), env=environment()
    )


def unenforced(server):
    return [one for one in status_of(server)["problems"] if one["kind"] == "quota-not-enforced"]


def with_quotas(server, *, of_bucket=None, of_account=None):
    server.settings = {
        **server.settings,
        "buckets": [{BUCKET: {"max_objects": of_bucket}}],
        "auth": {"users": [{**ACCOUNT, "quota": of_account}]},
    }
    return server


def test_usage_is_unknown_everywhere(used, tmp_path):
    used.put("theirs")
    server = used.served().start()
    assert not status_of(server)["protection"]["empty"]
    server.s3.put_object(Bucket=BUCKET, Key="ours", Body=b"ours")

    status = status_of(server)
    usage = json.loads(admin(server, "usage", "--json").stdout)
    metrics = httpx.get(f"{server.url}/_bleepstore/metrics", timeout=PATIENCE, trust_env=False).text
    backup = json.loads(server.run("backup", then=[tmp_path / "backup", "--json"]))
    for holder in (status, backup, *usage["buckets"], *usage["accounts"]):
        assert holder["objects"] is None
        assert holder["bytes"] is None
    assert "unknown" in admin(server, "usage").stdout
    assert "bleepstore_bucket_parts{" in metrics
    assert "bleepstore_bucket_objects{" not in metrics
    assert "count" not in json.loads(minio_admin(server.url).info())["objects"]
    with signed_in(server) as console:
        assert "unknown" in console.get("/")
        assert "are not counted" in console.get("/overview")
        assert "cannot have quotas" in console.get(f"/buckets/{BUCKET}/settings/quota")


def test_new_quotas_and_analytics_are_refused(used):
    server = used.served().start()

    for holder in ([BUCKET], ["--account", server.accounts[0].access_key]):
        result = admin(server, "quota", *holder, "--objects", "1")
        assert result.returncode != 0
        assert "usage is unknown" in result.stderr
    analytics = {"Id": "all", "StorageClassAnalysis": {}}
    put = server.s3.put_bucket_analytics_configuration
    assert status_code(put, Bucket=BUCKET, Id="all", AnalyticsConfiguration=analytics) == 501


@pytest.mark.parametrize("quota", [{"of_bucket": 1}, {"of_account": 1}])
def test_new_quota_in_the_configuration_stops_the_start(used, quota):
    server = with_quotas(used.gateway(as_bucket=BUCKET), **quota)
    assert "cannot have quotas" in refusal(server)


def test_existing_quotas_are_reported_and_removed_but_not_enforced(used):
    earlier = with_quotas(used.gateway(prelude=ACCEPTS_QUOTAS, as_bucket=BUCKET), of_bucket=1, of_account=1)
    root = earlier.accounts[0].access_key
    assert admin(earlier.start(), "quota", "--account", root, "--size", "1", "--objects", "1").returncode == 0
    earlier.stop()
    server = with_quotas(used.gateway(as_bucket=BUCKET), of_bucket=1, of_account=1).start()

    for key in "ab":
        server.s3.put_object(Bucket=BUCKET, Key=key, Body=b"ours")
    upload = {"Bucket": BUCKET, "Key": "c"}
    upload["UploadId"] = server.s3.create_multipart_upload(**upload)["UploadId"]
    etag = server.s3.upload_part(**upload, PartNumber=1, Body=b"ours")["ETag"]
    server.s3.complete_multipart_upload(
        **upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]}
    )
    assert len(unenforced(server)) == 3
    assert "not enforced" in admin(server, "usage").stdout

    admin(server, "quota", "--account", root, "--size", "none")
    admin(server, "quota", "--account", root, "--objects", "none")
    with signed_in(server) as console:
        assert "Removed the quota" in send_settings(console.client, BUCKET, "quota").text
    server.stop()
    with_quotas(server).start()
    assert unenforced(server) == []
