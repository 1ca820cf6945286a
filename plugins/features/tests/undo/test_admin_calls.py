"""Undo through the admin API of a server in one process, with clients that have different rights."""

import base64
import hashlib
import json
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import urlencode

import httpx
import pytest
from bleepstore.admin.api import PREFIX
from bleepstore.app import create_app
from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, PluginsSettings, Settings, UserSettings
from bleepstore_features.undo.snapshot_undo import SnapshotUndo
from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

pytestmark = pytest.mark.anyio
FIRST = Credentials("admin", "admin-secret")
OTHER = Credentials("other", "other-secret")
EVERYONE = (
    '<Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group">'
    "<URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee><Permission>READ</Permission></Grant>"
)
ENABLED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


class Client:
    def __init__(self, http: httpx.AsyncClient) -> None:
        self.http = http

    async def send(
        self, method: str, path: str, content: str = "", keys: Credentials = FIRST, **params: str
    ) -> httpx.Response:
        url = f"http://localhost:9000{path}"
        digest = base64.b64encode(hashlib.md5(content.encode(), usedforsecurity=False).digest()).decode()
        headers = {"host": "localhost:9000", "content-md5": digest}
        request = AWSRequest(method, url, headers, content, params)
        S3SigV4Auth(keys, "s3", "us-east-1").add_auth(request)
        prepared = request.prepare()
        return await self.http.request(method, prepared.url, headers=dict(prepared.headers), content=content)

    async def s3(self, method: str, path: str, content: str = "", **params: str) -> str:
        reply = await self.send(method, path, content, **params)
        assert reply.status_code < 300, reply.text
        return reply.text

    async def iam(self, action: str, **values: str) -> str:
        url = "http://localhost:9000/"
        content = urlencode({"Action": action, "Version": "2010-05-08", **values})
        request = AWSRequest("POST", url, {"content-type": "application/x-www-form-urlencoded"}, content)
        SigV4Auth(FIRST, "iam", "us-east-1").add_auth(request)
        reply = await self.http.post(url, headers=dict(request.headers), content=content)
        assert reply.status_code == 200, reply.text
        return reply.text

    async def undo(
        self, to: Any, *, keys: Credentials = FIRST, bucket: str = "lake", **values: Any
    ) -> httpx.Response:
        content = {
            "to": to.isoformat() if isinstance(to, datetime) else to,
            "prefix": "",
            "dry_run": False,
            **values,
        }
        return await self.send("POST", f"{PREFIX}/buckets/{bucket}/undo", json.dumps(content), keys)

    async def restore(
        self, snapshot: str = "monday", *, keys: Credentials = FIRST, bucket: str = "plain", **values: Any
    ) -> httpx.Response:
        content = json.dumps({"prefix": "", "dry_run": False, **values})
        return await self.send(
            "POST", f"{PREFIX}/buckets/{bucket}/snapshots/{snapshot}/restore", content, keys
        )

    async def snapshots(self, bucket: str = "plain") -> list[str]:
        reply = json.loads(await self.s3("GET", f"{PREFIX}/buckets/{bucket}/snapshots"))
        return [snapshot["name"] for snapshot in reply["snapshots"]]


@pytest.fixture
async def client(tmp_path: Any) -> AsyncIterator[Client]:
    async with serving(tmp_path) as client:
        yield client


@asynccontextmanager
async def serving(directory: Any, *disabled: str) -> AsyncIterator[Client]:
    users = tuple(
        UserSettings(access_key=key, secret_key=Secret(f"{key}-secret")) for key in ("other", "third")
    )
    auth = AuthSettings(access_key="admin", secret_key=Secret("admin-secret"), users=users)
    settings = Settings(auth=auth, buckets=("lake",), plugins=PluginsSettings(disabled=disabled))
    app = create_app(settings, data=directory)
    await app.start()
    try:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app)) as http:
            client = Client(http)
            await client.s3("PUT", "/lake", ENABLED, versioning="")
            yield client
    finally:
        await app.stop()


def next_moment() -> datetime:
    """A time after all earlier writes and before all later ones."""
    now = begun = datetime.now(UTC)
    while now - begun < timedelta(milliseconds=3):
        now = datetime.now(UTC)
    return begun + timedelta(milliseconds=1)


async def test_deleted_and_replaced_objects_return_and_new_ones_are_deleted(client: Client) -> None:
    for key in ("kept", "replaced", "deleted"):
        await client.s3("PUT", f"/lake/{key}", f"first {key}")
    before = next_moment()
    await client.s3("PUT", "/lake/replaced", "second")
    await client.s3("PUT", "/lake/new", "new")
    await client.s3("DELETE", "/lake/deleted")
    after = next_moment()

    counts = {"restored": 2, "deleted": 1, "bytes": 27, "lost": 0, "denied": 0, "newer": 0, "stopped": None}
    planned = (await client.undo(before, dry_run=True)).json()
    assert counts.items() <= planned.items()
    assert await client.s3("GET", "/lake/replaced") == "second"
    done = (await client.undo(before)).json()
    assert done == {**planned, "before": done["before"]}
    assert await client.s3("GET", "/lake/replaced") == "first replaced"
    assert await client.s3("GET", "/lake/deleted") == "first deleted"
    assert (await client.send("GET", "/lake/new")).status_code == 404

    assert after < datetime.fromisoformat(done["before"])
    assert (await client.undo(done["before"])).json()["restored"] == 2
    assert await client.s3("GET", "/lake/replaced") == "second"
    assert await client.s3("GET", "/lake/new") == "new"
    assert (await client.send("GET", "/lake/deleted")).status_code == 404


async def test_folder_is_listed_as_it_was(client: Client) -> None:
    await client.s3("PUT", "/lake/cats/tabby", "cat")
    await client.s3("PUT", "/lake/one", "first")
    time = next_moment().isoformat()
    await client.s3("PUT", "/lake/one", "second")
    await client.s3("DELETE", "/lake/cats/tabby")
    path = f"{PREFIX}/buckets/lake/at"
    listed = (await client.send("GET", path, time=time, delimiter="/")).json()
    assert listed["prefixes"] == ["cats/"]
    assert listed["after"] is None
    (one,) = listed["objects"]
    assert one["key"] == "one"
    assert one["bytes"] == 5
    assert await client.s3("GET", "/lake/one", versionId=one["version"]) == "first"


async def test_caller_without_rights_for_a_change_through_s3_does_not_get_it_by_undo(client: Client) -> None:
    await client.s3("PUT", "/lake/old", "old")
    before = next_moment()
    await client.s3("DELETE", "/lake/old")
    await client.s3("PUT", "/lake/may", "x")
    await client.s3("PUT", "/lake/must-not", "x")
    refused = await client.undo(before, keys=OTHER)
    assert refused.status_code == 403
    assert refused.json()["code"] == "AccessDenied"

    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucketVersions"}
    statements = [{**statement, "Resource": "arn:aws:s3:::lake"}]
    statements.append({**statement, "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::lake/may"})
    policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
    await client.s3("PUT", "/lake", policy, policy="")
    done = (await client.undo(before, keys=OTHER)).json()
    assert done["deleted"] == 1
    assert done["restored"] == 0
    assert done["denied"] == 2
    assert (await client.send("GET", "/lake/may")).status_code == 404
    assert await client.s3("GET", "/lake/must-not") == "x"


async def test_public_object_does_not_return_if_the_bucket_blocks_public_acls(client: Client) -> None:
    for key in ("public", "private"):
        await client.s3("PUT", f"/lake/{key}", "old")
    acl = (await client.s3("GET", "/lake/public", acl="")).replace("</Grant>", f"</Grant>{EVERYONE}", 1)
    await client.s3("PUT", "/lake/public", acl, acl="")
    before = next_moment()
    for key in ("public", "private"):
        await client.s3("PUT", f"/lake/{key}", "new")
    block = "<BlockPublicAcls>true</BlockPublicAcls>"
    block = f"<PublicAccessBlockConfiguration>{block}</PublicAccessBlockConfiguration>"
    await client.s3("PUT", "/lake", block, publicAccessBlock="")
    done = (await client.undo(before)).json()
    assert done["restored"] == 1
    assert done["denied"] == 1
    assert (await client.http.get("http://localhost:9000/lake/public")).status_code == 403


@pytest.mark.parametrize("action", ["s3:GetObjectAnnotation", "s3:PutObjectAnnotation"])
async def test_undo_of_annotated_object_needs_the_rights_for_annotations(client: Client, action: str) -> None:
    note = {"annotation": "", "annotationName": "note"}
    for key in ("annotated", "bare"):
        await client.s3("PUT", f"/lake/{key}", "old")
    await client.s3("PUT", "/lake/annotated", "text", **note)
    before = next_moment()
    for key in ("annotated", "bare"):
        await client.s3("DELETE", f"/lake/{key}")
    statement = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": "arn:aws:s3:::lake/*"}
    await client.s3("PUT", "/lake", json.dumps({"Statement": [statement]}), policy="")
    done = (await client.undo(before)).json()
    assert done["restored"] == 1
    assert done["denied"] == 1
    assert (await client.send("GET", "/lake/annotated")).status_code == 404

    await client.s3("DELETE", "/lake", policy="")
    await client.undo(before)
    assert await client.s3("GET", "/lake/annotated", **note) == "text"


async def test_quota_that_does_not_suffice_is_reported_and_nothing_changes(client: Client) -> None:
    for key in ("a", "b"):
        await client.s3("PUT", f"/lake/{key}", "12345")
    before = next_moment()
    for key in ("a", "b"):
        await client.s3("DELETE", f"/lake/{key}")
    quota = json.dumps({"max_bytes": None, "max_objects": 3})
    await client.s3("PUT", f"{PREFIX}/buckets/lake/quota", quota)
    assert (await client.undo(before, dry_run=True)).json()["missing_objects"] == 1
    refused = await client.undo(before)
    assert refused.status_code == 403
    assert refused.json()["code"] == "QuotaExceeded"
    assert "by 1 object. Nothing was changed" in refused.json()["message"]
    assert "<Key>" not in await client.s3("GET", "/lake")


async def test_invalid_undo_is_refused_with_the_reason(client: Client) -> None:
    now = datetime.now(UTC)
    await client.s3("PUT", "/plain")
    for reply, status, message in (
        (await client.undo(now + timedelta(hours=1)), 400, "is in the future"),
        (await client.undo(now - timedelta(days=1)), 400, "did not exist at"),
        (await client.undo(now.replace(tzinfo=None)), 400, "UTC offset"),
        (await client.undo("yesterday"), 400, "UTC offset"),
        (await client.undo(7), 400, "UTC offset"),
        (await client.undo(now, prefix=None), 400, "prefix must be a string"),
        (await client.undo(now, dry_run="no"), 400, "dry_run must be true or false"),
        (await client.undo(now, bucket="none"), 404, "bucket does not exist"),
        (await client.undo(now, bucket="plain"), 409, "Versioning is not enabled for plain"),
    ):
        assert reply.status_code == status, reply.text
        assert message in reply.json()["message"], reply.text


async def changed_since_snapshot(client: Client, bucket: str = "plain") -> None:
    """Create a bucket with ``a`` and the snapshot monday. Then replace ``a``, and add ``b``."""
    await client.send("PUT", f"/{bucket}")
    await client.s3("PUT", f"/{bucket}/a", "old")
    await client.s3("POST", f"{PREFIX}/buckets/{bucket}/snapshots", '{"name": "monday"}')
    for key in "ab":
        await client.s3("PUT", f"/{bucket}/{key}", "new")


async def test_restore_without_versioning_takes_a_snapshot_only_if_it_changes_objects(client: Client) -> None:
    await changed_since_snapshot(client)
    planned = (await client.restore(dry_run=True)).json()
    assert {"restored": 1, "deleted": 1, "kept_as": None, "before": None}.items() <= planned.items()
    assert await client.snapshots() == ["monday"]
    done = (await client.restore()).json()
    assert done == {**planned, "kept_as": done["kept_as"]}
    assert await client.s3("GET", "/plain/a") == "old"
    again = (await client.restore()).json()
    assert again["restored"] == 0
    assert again["deleted"] == 0
    assert again["kept_as"] is None
    assert await client.snapshots() == ["monday", done["kept_as"]]
    await client.restore(done["kept_as"])
    assert [await client.s3("GET", f"/plain/{key}") for key in "ab"] == ["new", "new"]


async def test_restore_with_versioning_takes_no_snapshot_and_is_undone_by_its_time(client: Client) -> None:
    await changed_since_snapshot(client, "lake")
    next_moment()
    done = (await client.restore(bucket="lake")).json()
    assert done["restored"] == 1
    assert done["deleted"] == 1
    assert await client.snapshots("lake") == ["monday"]
    await client.undo(done["before"])
    assert [await client.s3("GET", f"/lake/{key}") for key in "ab"] == ["new", "new"]


async def test_restore_needs_the_rights_for_snapshots_in_addition_to_those_of_s3(client: Client) -> None:
    async def allow(*actions: str) -> None:
        policy = json.dumps({"Statement": [{"Effect": "Allow", "Action": actions, "Resource": "*"}]})
        await client.iam("PutUserPolicy", UserName="anna", PolicyName="all", PolicyDocument=policy)

    await changed_since_snapshot(client)
    acl = (await client.s3("GET", "/plain/b", acl="")).replace("</Grant>", f"</Grant>{EVERYONE}", 1)
    await client.s3("PUT", "/plain/b", acl, acl="")
    await client.s3("POST", f"{PREFIX}/buckets/plain/snapshots", '{"name": "public"}')
    await client.iam("CreateUser", UserName="anna")
    created = await client.iam("CreateAccessKey", UserName="anna")
    anna = Credentials(
        *(re.findall(f"<{name}>(.+?)<", created)[0] for name in ("AccessKeyId", "SecretAccessKey"))
    )
    await allow("s3:*")
    for name in ("monday", "unknown"):
        refused = await client.restore(name, keys=anna, dry_run=True)
        assert refused.status_code == 403
        assert "bleepstore:ReadSnapshot" in refused.json()["message"]
    await allow("s3:*", "bleepstore:ReadSnapshot")
    assert (await client.restore(keys=anna, dry_run=True)).json()["deleted"] == 1
    refused = await client.restore(keys=anna)
    assert refused.status_code == 403
    assert "bleepstore:CreateSnapshot" in refused.json()["message"]
    await allow("s3:ListBucket", "s3:DeleteObject", "bleepstore:ReadSnapshot", "bleepstore:CreateSnapshot")
    done = (await client.restore(keys=anna)).json()
    assert done["deleted"] == 1
    assert done["denied"] == 1
    assert await client.s3("GET", "/plain/a") == "new"
    await allow("s3:ListBucket", "s3:Put*", "s3:GetObjectAcl", "bleepstore:*Snapshot")
    assert (await client.restore("public", keys=anna)).json()["denied"] == 1  # the ACL grants no read


@pytest.mark.parametrize(("deleted", "message"), [("none", "may have 4 objects"), ("b", "With it, the")])
async def test_restore_leaves_no_snapshot_if_the_quota_of_the_account_is_too_small(
    client: Client, deleted: str, message: str
) -> None:
    await client.s3("PUT", "/plain")
    for key in "ab":
        await client.s3("PUT", f"/plain/{key}", "old")
    await client.s3("POST", f"{PREFIX}/buckets/plain/snapshots", '{"name": "monday"}')
    await client.s3("PUT", "/plain/a", "new")
    await client.s3("DELETE", f"/plain/{deleted}")
    content = json.dumps({"max_bytes": None, "max_objects": 4})
    await client.s3("PUT", f"{PREFIX}/accounts/admin/quota", content)
    refused = (await client.restore()).json()
    assert refused["code"] == "QuotaExceeded", refused
    assert message in refused["message"], refused
    assert await client.snapshots() == ["monday"]
    assert await client.s3("GET", "/plain/a") == "new"


async def test_invalid_restore_is_refused_with_the_reason(client: Client) -> None:
    await changed_since_snapshot(client)
    statement = {"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "arn:aws:s3:::plain*"}
    await client.s3("PUT", "/plain", json.dumps({"Statement": [statement]}), policy="")
    for reply, status, code in (
        (await client.restore("tuesday"), 404, "NoSuchSnapshot"),
        (await client.restore(bucket="lake"), 404, "NoSuchSnapshot"),
        (await client.restore(bucket="plain@monday"), 404, "NoSuchBucket"),
        (await client.restore(prefix=None), 400, "InvalidArgument"),
        (await client.restore(keys=OTHER), 403, "AccessDenied"),
    ):
        assert reply.status_code == status, reply.text
        assert reply.json()["code"] == code, reply.text
    assert await client.s3("GET", "/plain/b") == "new"


async def test_restore_needs_versioning_if_the_feature_snapshots_is_disabled(tmp_path: Any) -> None:
    async with serving(tmp_path) as client:
        await changed_since_snapshot(client)
    async with serving(tmp_path, "snapshots") as client:
        assert (await client.restore(dry_run=True)).json()["restored"] == 1
        refused = await client.restore()
        assert refused.status_code == 501
        assert "or enable versioning" in refused.json()["message"]
        await client.s3("PUT", "/plain", ENABLED, versioning="")
        assert (await client.restore()).json()["restored"] == 1


async def test_restore_is_refused_if_it_would_delete_an_older_null_version(client: Client) -> None:
    await changed_since_snapshot(client)
    await client.s3("PUT", "/plain", ENABLED, versioning="")
    await client.s3("PUT", "/plain/b", "newest")
    await client.s3("PUT", "/plain", ENABLED.replace("Enabled", "Suspended"), versioning="")
    for dry_run in (True, False):
        refused = await client.restore(dry_run=dry_run)
        assert refused.status_code == 409
        assert "Enable versioning" in refused.json()["message"]
    assert await client.snapshots() == ["monday"]
    assert await client.s3("GET", "/plain/a") == "new"
    await client.s3("PUT", "/plain", ENABLED, versioning="")
    assert (await client.restore()).json()["deleted"] == 1
    assert await client.s3("GET", "/plain/b", versionId="null") == "new"


@pytest.mark.parametrize("error", [MetadataBusy, MetadataUnavailable])
async def test_restore_reports_its_snapshot_and_counts_if_the_metadata_store_fails(
    client: Client, monkeypatch: pytest.MonkeyPatch, error: type[Exception]
) -> None:
    change = SnapshotUndo._change

    async def fail_for_b(undo: SnapshotUndo, changed: Any) -> None:
        if changed.key == "b":
            raise error
        await change(undo, changed)

    await changed_since_snapshot(client)
    monkeypatch.setattr(SnapshotUndo, "_change", fail_for_b)
    done = (await client.restore()).json()
    assert done["restored"] == 1
    assert done["deleted"] == 0
    assert "metadata store" in done["stopped"]
    assert await client.snapshots() == ["monday", done["kept_as"]]


async def test_restore_changes_objects_of_another_account_only_if_it_can_be_undone(client: Client) -> None:
    await client.send("PUT", "/plain", keys=OTHER)
    await client.send("PUT", "/plain/a", "old", OTHER)
    await client.send("POST", f"{PREFIX}/buckets/plain/snapshots", '{"name": "monday"}', OTHER)
    statement = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:PutObject",
        "Resource": "arn:aws:s3:::plain/*",
    }
    await client.s3("PUT", "/plain", json.dumps({"Statement": [statement]}), policy="")
    for key in "ab":
        await client.send("PUT", f"/plain/{key}", "new", Credentials("third", "third-secret"))
    for dry_run in (True, False):
        done = (await client.restore(keys=OTHER, dry_run=dry_run)).json()
        assert done["denied"] == 2
        assert done["restored"] == 0
        assert done["deleted"] == 0
    rule = "<Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule>"
    await client.s3("PUT", "/plain", f"<OwnershipControls>{rule}</OwnershipControls>", ownershipControls="")
    done = (await client.restore(keys=OTHER)).json()
    assert done["denied"] == 0
    assert done["restored"] == 1
    assert done["deleted"] == 1
    assert (await client.restore(done["kept_as"], keys=OTHER)).json()["restored"] == 2
