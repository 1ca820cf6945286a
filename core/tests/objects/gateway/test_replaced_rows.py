"""New bytes of another program never get the access of the old ones, and the same bytes lose nothing."""

import json
from dataclasses import replace

import pytest
from bleepstore.metadata.commands import CommitObject, PutBucketDocument, PutIamDocuments, PutObjectDocument
from bleepstore.sqlite.reads import SqliteReads
from bleepstore.storage.backend import Archived

pytestmark = [pytest.mark.anyio, pytest.mark.ci]

TAG = "s3:ExistingObjectTag/class"


def statement(effect, operator, value, key=TAG, resource="arn:aws:s3:::bucket/*"):
    return {"Effect": effect, "Action": "s3:*", "Resource": resource, "Condition": {operator: {key: value}}}


def policy(*statements):
    return json.dumps({"Statement": statements})


DENY_SECRET = statement("Deny", "StringEquals", "secret")
ALLOW_PUBLIC = statement("Allow", "StringLike", "pub*")


async def put_bucket_policy(server, *statements):
    bucket = await server.bucket()
    body = policy(*statements).encode()
    await server.gateway.engines.apply(PutBucketDocument, bucket=bucket.id, name="policy", body=body)


async def properties_after_replacement(server):
    server.upstream.put("bucket", "key", b"new")
    assert await server.get("/bucket/key") == b"new"
    return (await server.row("key")).properties


@pytest.mark.parametrize("engine", ["built in", "cluster at a lower level", "of a third party"])
@pytest.mark.parametrize("has_other_owner", [False, True])
async def test_new_bytes_get_the_buckets_owner_and_no_acl(server, monkeypatch, engine, has_other_owner):
    apply = server.engine.apply

    async def as_other_account(command):
        if has_other_owner and isinstance(command, CommitObject):
            command = replace(command, properties=replace(command.properties, owner="other"))
        return await apply(command)

    monkeypatch.setattr(server.engine, "apply", as_other_account)
    await put_bucket_policy(server, DENY_SECRET)
    await server.put("/bucket/key", b"old", x_amz_acl="public-read", x_amz_tagging="a=b&class=secret")
    if engine == "cluster at a lower level":
        monkeypatch.setattr(SqliteReads, "applies_at_once", lambda self, level: False)
    elif engine == "of a third party":
        monkeypatch.delattr(SqliteReads, "applies_at_once")

    properties = await properties_after_replacement(server)

    assert properties.owner == (await server.bucket()).owner
    assert properties.acl is None
    assert properties.tags == b"class=secret"
    assert server.engine._reader.feature_level() < 24


@pytest.mark.parametrize(
    ("value", "statements", "stays"),
    [
        ("public", [ALLOW_PUBLIC], False),
        ("other", [DENY_SECRET], True),
        ("secret", [DENY_SECRET, ALLOW_PUBLIC], True),
        ("public", [DENY_SECRET, ALLOW_PUBLIC], False),
        ("public", [statement("Deny", "StringNotEquals", "public")], False),
        ("secret", [statement("Allow", "StringNotEquals", "secret")], True),
        ("secret", [statement("Allow", "Null", True)], True),
        ("public", [statement("Allow", "StringNotEquals", "public"), ALLOW_PUBLIC], False),
        ("public", [statement("Deny", "Null", "true")], False),
        ("public", [statement("Deny", "StringLike", "p*"), ALLOW_PUBLIC], True),
        ("public", [statement("Deny", "Null", False, resource="arn:aws:s3:::other/*"), ALLOW_PUBLIC], False),
        ("3", [statement("Allow", "NumericLessThan", 5)], False),
        ("3", [statement("Deny", "NumericLessThan", 5, key="S3:EXISTINGOBJECTTAG/class")], True),
        ("secret", [statement("Deny", "StringEquals", "secret", key="s3:RequestObjectTag/class")], False),
    ],
)
async def test_tag_stays_only_if_it_can_restrict_access(server, value, statements, stays):
    await put_bucket_policy(server, *statements)
    await server.put("/bucket/key", b"old", x_amz_tagging=f"class={value}")
    properties = await properties_after_replacement(server)
    assert (properties.tags is not None) == stays


@pytest.mark.parametrize(
    "condition",
    [
        {"StringEquals": {"s3:RequestObjectTag/class": "secret"}},
        {"StringLike": {"s3:RequestObjectTagKeys": "cl*"}},
    ],
)
async def test_deny_of_request_tags_keeps_a_tag_in_a_dialect(server, monkeypatch, condition):
    async def recorded_dialect():
        return "minio"

    monkeypatch.setattr(server.engine, "recorded_dialect", recorded_dialect)
    document = json.dumps({"statement": {"effect": "Deny", "condition": condition}})
    group = json.dumps({"policies": {"inline": document}}).encode()
    await server.gateway.engines.apply(PutIamDocuments, documents={"group/readers": group}, unchanged={})
    await server.put("/bucket/key", b"old", x_amz_tagging="a=b&class=secret")
    properties = await properties_after_replacement(server)
    assert properties.tags == b"class=secret"


async def test_tag_that_is_set_during_an_adoption_is_judged_too(server, monkeypatch):
    await put_bucket_policy(server, DENY_SECRET)
    await server.put("/bucket/key", b"old", x_amz_tagging="a=b")
    engines = server.gateway.engines
    among = engines.restricting_tags.among

    async def tag_meanwhile(tags, bucket, key):
        place = {"bucket": bucket.id, "key": key, "version": None}
        await engines.apply(PutObjectDocument, **place, name="tags", body=b"class=secret")
        return await among(tags, bucket, key)

    monkeypatch.setattr(engines.restricting_tags, "among", tag_meanwhile)
    properties = await properties_after_replacement(server)
    assert properties.tags == b"class=secret"


@pytest.mark.parametrize("etag", ["the MD5", None, f"{'0' * 32}-2"])
@pytest.mark.parametrize("body", [b"old", b"new"])
async def test_only_the_same_bytes_keep_acl_tags_and_annotations(server, monkeypatch, etag, body):
    await server.put(
        "/bucket/key", b"old", x_amz_acl="public-read", x_amz_tagging="a=b", x_amz_storage_class="STANDARD_IA"
    )
    await server.put("/bucket/key?annotation&annotationName=note", b"text")
    stat = server.gateway.storage.stat

    async def stat_with_etag(name):
        described = await stat(name)
        return described if etag == "the MD5" else replace(described, etag=etag)

    monkeypatch.setattr(server.gateway.storage, "stat", stat_with_etag)
    server.upstream.put("bucket", "key", body, metadata={"who": "them"})

    assert await server.get("/bucket/key") == body

    is_same = body == b"old"
    properties = (await server.row("key")).properties
    annotation = await server.send("GET", "/bucket/key?annotation&annotationName=note")
    assert properties.attributes.metadata == {"who": "them"}
    assert (properties.acl is not None) == is_same
    assert (properties.tags is not None) == is_same
    assert (properties.attributes.storage_class == "STANDARD_IA") == is_same
    assert (annotation.status == 200) == is_same


async def test_archived_object_that_cannot_be_compared_stays_usable(server, monkeypatch):
    await server.put("/bucket/key", b"old", x_amz_tagging="a=b")
    stat = server.gateway.storage.stat

    async def stat_without_md5(name):
        return replace(await stat(name), etag=f"{'0' * 32}-2")

    async def refuse(*arguments):
        raise Archived("bucket/key: InvalidObjectState")

    monkeypatch.setattr(server.gateway.storage, "stat", stat_without_md5)
    monkeypatch.setattr(server.gateway.storage, "open", refuse)
    server.upstream.put("bucket", "key", b"new")

    assert (await server.send("HEAD", "/bucket/key")).status == 200
    assert (await server.row("key")).properties.tags is None
