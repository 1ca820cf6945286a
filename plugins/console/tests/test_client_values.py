"""No text that a client stores or sends makes a page fail."""

import asyncio
import encodings
import pkgutil
import re
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import quote
from xml.sax.saxutils import escape

import pytest
from bleepstore.auth.signatures.signed_headers import signed_headers
from bleepstore.secret import Secret
from bleepstore_console.application import SCREENS
from bleepstore_console.objects.object_properties import SYSTEM_METADATA
from bleepstore_console.objects.previews import shown

from tests.support.accounts import FIRST
from tests.support.waiting import PATIENCE

VALUES = {
    "empty": b"",
    "word": b"soon",
    "not a number": b"nan",
    "infinite": b"inf",
    "huge": b"9" * 400,
    "exponent": b"-1e308",
    "other digits": "٣²".encode(),
    "not latin-1": "☃😀".encode(),
    "not UTF-8": b"\xff\xed\xa0\x80\x85",
    "markup": b"<b>{{ 1 }}%s{0}\"'\t\\",
    "year 0": b"Mon, 01 Jan 0000 00:00:00 +2359",
    "year 9999": b"9999-12-31T23:59:59-23:59",
    "encoded surrogate": b"=?utf-7?q?+2AA-?=",
    "encoded bytes": b"=?unknown-8bit?q?=FF=00=0A?=",
    "broken encoding": b"=?\xc3\xbc?b?=?= =?hex?q?x?=",
    "codec for bytes": b"text/plain; charset=hex",
    "codec for surrogates": b"text/csv; charset=utf-7",
}
CONTENT = b'a,b\n+2AA-,\\ud800\n"\xc3'
HEADERS = [
    *SYSTEM_METADATA,
    *("x-amz-meta-mtime", "x-amz-meta-file-size", "x-amz-meta-other", "user-agent", "referer"),
]
CHECKED = {
    "x-amz-website-redirect-location": b"/%b",
    "x-amz-tagging": b"%b=1",
    "x-amz-storage-class": b"%b",
    "x-amz-object-lock-retain-until-date": b"%b",
}
"""Headers for which the server refuses most values."""


@pytest.fixture
def send(server):
    """``send(method, target, headers, body)``: the status of a request whose headers have any bytes."""

    def request(method, target, headers=(), body=b""):
        given = {name: value.decode("latin-1") for name, value in dict(headers).items()}
        host = f"127.0.0.1:{server.port}"
        keys = (FIRST.access_key, Secret(FIRST.secret_key))
        signed = signed_headers(
            *(method, target, {"host": host, **given}, "UNSIGNED-PAYLOAD"),
            access_key=keys[0],
            secret_key=keys[1],
            region=server.region,
        )
        with closing(HTTPConnection(host, timeout=PATIENCE)) as connection:
            connection.request(method, target, body, signed)
            return connection.getresponse().status

    return request


@pytest.mark.full
@pytest.mark.parametrize("value", VALUES.values(), ids=VALUES)
def test_pages_show_any_value_of_a_client(console, s3, send, value, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    text = value.decode(errors="replace")
    key = f"{text}.txt"
    headers = dict.fromkeys(HEADERS, value)
    path = f"/{bucket}/{quote(key)}"
    for name, pattern in CHECKED.items():
        if send("PUT", path, {name: pattern % value}) == 200:
            headers[name] = pattern % value
    assert send("PUT", path, headers, CONTENT) == 200
    for name in ("x-amz-meta-mtime", "x-amz-meta-file-size"):
        resumable = {"x-amz-meta-mtime": b"1.5", "x-amz-meta-file-size": b"9", name: value}
        assert send("POST", f"{path}?uploads", resumable) == 200
    send("PUT", f"{path}?annotation&annotationName=note", headers, value)
    tag = f"<Tagging><TagSet><Tag><Key>k</Key><Value>{escape(text)}</Value></Tag></TagSet></Tagging>"
    send("PUT", f"/{bucket}?tagging", (), tag.encode())
    send("GET", f"/{quote(value)}/{quote(value)}", headers)

    pages = [
        ("", {"object": key}),
        ("/file", {"key": key}),
        ("/file", {"key": key, "download": "1"}),
        ("/versions", {"key": key}),
        ("/search", {"text": ".txt"}),
        ("/at", {"time": text}),
        *((page, {}) for page in ("/archive", "/uploads", "/settings", "/settings/tags")),
    ]
    statuses = {
        page: console.get(f"/buckets/{bucket}{page}", params=query).status_code for page, query in pages
    }
    assert statuses.pop("/at") in (200, 400)
    assert set(statuses.values()) == {200}, statuses
    assert console.get("/activity").status_code == 200
    assert console.post(
        f"/buckets/{bucket}/object/move", params={"object": key}, data={"to": "new"}
    ).is_redirect


def test_preview_takes_every_codec_of_python_as_charset():
    for module in pkgutil.iter_modules(encodings.__path__):
        preview = asyncio.run(shown(CONTENT, "k", f"text/plain; charset={module.name}", 9))
        assert preview.kind in ("text", "none")


@pytest.mark.full
@pytest.mark.parametrize(
    "content",
    [b'[{"a": "\\ud800"}]', b'[{"\\udfff": 1e999999}]', b"[" * 60_000, b"[" + b"9" * 9000 + b"]"],
    ids=range(4),
)
def test_panel_shows_any_json(console, s3, bucket, content):
    s3.put_object(Bucket=bucket, Key="k.json", Body=content)
    assert console.get(f"/buckets/{bucket}", params={"object": "k.json"}).status_code == 200


@pytest.mark.full
def test_panel_shows_the_latest_possible_lock(console, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    until = "9999-12-31T23:59:59.999Z"
    s3.put_object(Bucket=bucket, Key="k", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    assert "until 9999-12-31" in console.get(f"/buckets/{bucket}", params={"object": "k"}).text


@pytest.mark.full
@pytest.mark.parametrize(
    "value", ["9" * 4000, "٣²", "http://[", "0001-01-01T00:00+23:59", "\0"], ids=range(5)
)
def test_no_route_fails_for_any_parameter(console, s3, bucket, value):
    s3.put_object(Bucket=bucket, Key="k")
    names = ("size", "number", "modified", "days", "time", "after", "version", "upload", "as", "type", "user")
    query = {**dict.fromkeys(names, value), "key": "k"}
    form = {
        **dict.fromkeys(("time", "version", "user", "name", "period"), value),
        "key": "k",
        "search": "path=1",
    }
    headers = {"referer": "http://[", "range": f"bytes={quote(value)}-"}
    for route in (route for screen in SCREENS for route in screen.routes):
        path = re.sub(r"\{\w+\}", bucket, route.path)
        for method in route.methods - {"HEAD"} if path not in ("/sign-out", "/activity/new") else ():
            reply = console.request(method, path, params=query, data=form, headers=headers)
            assert reply.status_code != 500, (method, path)
