"""DeleteObjects with the entries of a listing, whose ETag, size and date are conditions."""

import hashlib
import re
from base64 import b64encode

import pytest
from bleepstore.http.dates import http_date, parse_iso_time

pytestmark = pytest.mark.anyio


async def send_document(house, method, path, text):
    digest = b64encode(hashlib.md5(text.encode()).digest()).decode()
    reply = await house.send(method, path, text.encode(), content_md5=digest)
    assert reply.status == 200, reply.body
    return reply.body.decode()


async def set_versioning(house, status):
    text = f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>"
    await send_document(house, "PUT", "/bucket?versioning", text)


async def listed(house, query=""):
    """The objects or versions of the bucket, with the elements that DeleteObjects accepts."""
    reply = await house.send("GET", f"/bucket?{query}")
    entries = []
    for _, text in re.findall(r"<(Contents|Version)>(.*?)</\1>", reply.body.decode()):
        entry = dict(re.findall("<(Key|VersionId|ETag|Size|LastModified)>([^<]*)", text))
        entry["LastModifiedTime"] = http_date(parse_iso_time(entry.pop("LastModified")))
        entries.append(entry)
    return entries


async def delete(house, entry):
    """The error code for the entry, or "Deleted"."""
    elements = "".join(f"<{name}>{value}</{name}>" for name, value in entry.items())
    text = f"<Delete><Object>{elements}</Object></Delete>"
    result = await send_document(house, "POST", "/bucket?delete", text)
    return "Deleted" if "<Deleted>" in result else re.search(r"<Code>(\w+)", result)[1]


@pytest.mark.parametrize("query", ["", "versions"])
@pytest.mark.parametrize("versioning", [None, "Enabled", "Suspended"])
async def test_listed_entry_is_deleted_and_its_retry_succeeds(house, versioning, query):
    if versioning:
        await set_versioning(house, versioning)
    await house.put("/bucket/key", b"data")
    (entry,) = await listed(house, query)
    assert await delete(house, entry) == "Deleted"
    assert await listed(house) == []
    assert await delete(house, entry) == "Deleted"


@pytest.mark.parametrize("query", ["", "versions"])
async def test_entry_with_wrong_or_invalid_condition_deletes_nothing(house, query):
    await house.put("/bucket/key", b"data")
    (entry,) = await listed(house, query)
    for name, value, code in [
        ("Size", 0, "PreconditionFailed"),
        ("Size", 5, "PreconditionFailed"),
        ("ETag", "other", "PreconditionFailed"),
        ("LastModifiedTime", "Thu, 01 Jan 1970 00:00:00 GMT", "PreconditionFailed"),
        ("LastModifiedTime", "2020-01-01T00:00:00.123+02:00", "PreconditionFailed"),
        ("LastModifiedTime", "yesterday", "InvalidArgument"),
        ("LastModifiedTime", "", "InvalidArgument"),
        ("Size", -1, "InvalidArgument"),
        ("Size", 10**20 - 1, "InvalidArgument"),
    ]:
        assert await delete(house, entry | {name: value}) == code, (name, value)
    assert await listed(house, query) == [entry]


@pytest.mark.parametrize("has_marker", [False, True])
async def test_entry_of_older_version_is_compared_with_that_version(house, has_marker):
    await set_versioning(house, "Enabled")
    await house.put("/bucket/key", b"old")
    await house.put("/bucket/key", b"new")
    if has_marker:
        await house.send("DELETE", "/bucket/key")
    new, old = await listed(house, "versions")
    assert await delete(house, old | {"ETag": new["ETag"]}) == "PreconditionFailed"
    assert await delete(house, old) == "Deleted"
    assert await listed(house, "versions") == [new]


async def test_entry_with_etag_does_not_report_a_remaining_marker_as_deleted(house):
    await set_versioning(house, "Suspended")
    await house.put("/bucket/key", b"")
    (entry,) = await listed(house, "versions")
    await house.send("DELETE", "/bucket/key")
    assert await delete(house, entry) == "PreconditionFailed"


async def test_null_version_replaced_after_its_etag_was_compared_is_kept(house, monkeypatch):
    await house.put("/bucket/key", b"old")
    (entry,) = await listed(house, "versions")
    del entry["LastModifiedTime"]
    remove = house.services.objects.remove

    async def replace_then_remove(bucket, command):
        await house.put("/bucket/key", b"new")
        return await remove(bucket, command)

    monkeypatch.setattr(house.services.objects, "remove", replace_then_remove)
    assert await delete(house, entry) == "PreconditionFailed"
    assert (await house.send("GET", "/bucket/key")).body == b"new"


async def test_absent_key_with_only_an_etag_is_an_error_as_on_aws(house):
    assert await delete(house, {"Key": "absent", "ETag": "any"}) == "NoSuchKey"
