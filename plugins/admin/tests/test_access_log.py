"""The access log: one line per request without secrets. Clients cannot forge lines."""

import json
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any
from urllib.parse import quote

import httpx
import pytest
from bleepstore.access import ANONYMOUS, Account, Identity, Session
from bleepstore.app import create_app
from bleepstore.auth.signatures.presign import presign
from bleepstore.secret import Secret
from bleepstore.server import logs
from bleepstore.settings import AuthSettings, MetadataSettings, ServerSettings, Settings
from bleepstore_admin.request_log import reply_batches
from bleepstore_admin.request_log.access_log import AccessLog

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio
FORGED = 'a" 200\n2026 INFO bleepstore.access: 200 "\x7f\x1b[2Jé'

Serve = Callable[..., AbstractAsyncContextManager[httpx.AsyncClient]]


@pytest.fixture
def serve(tmp_path: Path) -> Serve:
    """``serve("all")``: a client of a server with this access log. The lines are written at the end."""

    @asynccontextmanager
    async def serve(which: Any) -> AsyncIterator[httpx.AsyncClient]:
        metadata = MetadataSettings(durability="relaxed")
        server = ServerSettings(access_log=which)
        settings = Settings(server=server, buckets=("bucket",), metadata=metadata)
        app = create_app(settings, data=tmp_path)
        await app.start()
        try:
            async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://s3") as client:
                yield client
        finally:
            await app.stop()

    return serve


@pytest.fixture
def lines(caplog: pytest.LogCaptureFixture) -> Callable[[], list[str]]:
    """The lines of the access log."""
    caplog.set_level(logging.INFO, "bleepstore.access")

    def lines() -> list[str]:
        records = [record for record in caplog.records if record.name == "bleepstore.access"]
        return [line for record in records for line in logs.Lines().format(record).split("\n")]

    return lines


def url(method: str, key: str, endpoint: str = "http://s3") -> str:
    auth = AuthSettings()
    keys = {"access_key": auth.access_key, "secret_key": auth.secret_key}
    return presign(method, "bucket", key, **keys, endpoint=endpoint)


@pytest.mark.parametrize("as_json", [False, True])
def test_each_line_has_the_session_of_its_request(as_json: bool) -> None:
    parent = Identity(account=Account(id="id", display_name="alice"), access_key="parent")
    sessions = [
        replace(parent, session=Session(name=name, access_key="", id="", arn="", issued=0, token=Secret("t")))
        for name in ("one", "two")
    ]
    written: list[str] = []
    AccessLog(errors_only=False, as_json=as_json, write=written.append)(
        [
            (0, "ID", 200, "", "GetObject", "GET", "b", "k", who, "::1", 0, 0, 0.0, True, "")
            for who in (parent, *sessions, parent)
        ]
    )
    before, one, two, after = written[0].split("\n")
    field = ', "session": "{}"' if as_json else ' session="{}"'
    assert before == after
    assert "session" not in before
    for line, name in ((one, "one"), (two, "two")):
        assert line != before == line.replace(field.format(name), "")
        assert not as_json or json.loads(line)["session"] == name


async def test_line_has_user_and_operation_but_no_signature(
    serve: Serve, lines: Callable[[], list[str]]
) -> None:
    async with serve("all") as client:
        await client.put(url("PUT", "a key"), content=b"12345")
        await client.get(url("GET", "a key"))
        await client.get("/bucket/a%20key")
    put, get, refused = lines()
    assert (
        ' INFO bleepstore.access: 200 PutObject "bucket/a key" user="bleepstore" from="127.0.0.1" in=5 '
        in put
    )
    assert ' 200 GetObject "bucket/a key" ' in get
    assert " in=0 out=5 ms=" in get
    assert ' 403 GetObject "bucket/a key" user="-" ' in refused
    assert refused.endswith(' error=AccessDenied rule="neither a policy nor an ACL allows s3:GetObject"')
    assert "ignature" not in put + get + refused


async def test_refused_default_key_pair_has_the_rule(serve: Serve, lines: Callable[[], list[str]]) -> None:
    async with serve("all") as client:
        await client.get(url("GET", "k", "http://shop.example"))
    (line,) = lines()
    assert " 403 GetObject " in line
    assert 'rule="The default credentials' in line
    assert "host name" in line


@pytest.mark.parametrize("as_json", [False, True])
def test_alternating_clients_have_their_own_names(as_json: bool) -> None:
    alice = Identity(account=Account(id="id", display_name="alice"), access_key="A")
    written: list[str] = []
    entries: list[reply_batches.Entry] = [
        (1, "ID", 200, "", "GetObject", "GET", "b", "k", who, address, 0, 5, seconds, True, "")
        for who, address, seconds in [(alice, "::1", 0.0999999), (ANONYMOUS, "::1", 0.1), (alice, "::2", 2.0)]
        * 2
    ]
    AccessLog(errors_only=False, as_json=as_json, write=written.append)(entries)
    expected = [("alice", "::1", "99.9"), ("-", "::1", "100"), ("alice", "::2", "2000")] * 2
    for line, (user, address, ms) in zip(written[0].split("\n"), expected, strict=True):
        if as_json:
            one = json.loads(line)
            assert one["user"] == user
            assert one["address"] == address
            assert one["ms"] == float(ms)
            assert one["in"] == 0
        else:
            assert f' user="{user}" from="{address}" in=0 out=5 ms={ms} id=ID' in line


async def test_errors_only_log_skips_successful_requests(
    serve: Serve, lines: Callable[[], list[str]]
) -> None:
    async with serve("errors") as client:
        await client.put(url("PUT", "k"), content=b"12345")
        await client.get(url("GET", "absent"))
    (line,) = lines()
    assert ' 404 GetObject "bucket/absent" ' in line


async def test_key_and_address_cannot_forge_a_line_or_a_field(
    serve: Serve, lines: Callable[[], list[str]]
) -> None:
    async with serve("all") as client:
        await client.get(f"/bucket/{quote(FORGED)}")
        await client.get(f"/{quote(FORGED)}")
    for line in lines():
        assert line.isprintable()
        assert line.count(" user=") == 1
        assert r"a\" 200\n2026 INFO bleepstore.access: 200 \"\x7f\u001b[2J" in line


async def test_json_line_has_all_values_as_fields(
    serve: Serve, lines: Callable[[], list[str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(logging.Formatter, "makes_json", True, raising=False)
    async with serve("all") as client:
        await client.get(f"/bucket/{quote(FORGED)}")
    (line,) = lines()
    fields = json.loads(line)
    ms = fields.pop("ms")
    assert isinstance(ms, float)
    assert fields.pop("time").endswith("Z")
    assert fields.pop("id")
    rule = fields.pop("rule")
    assert "does not exist" in rule
    assert "ACL" in rule
    assert "s3:ListBucket" in rule
    assert fields == {
        "level": "info",
        "logger": "bleepstore.access",
        "user": "-",
        "operation": "GetObject",
        "method": "GET",
        "bucket": "bucket",
        "key": FORGED,
        "status": 403,
        "error": "AccessDenied",
        "whole": True,
        "in": 0,
        "out": fields["out"],
        "address": "127.0.0.1",
    }


async def test_lines_are_written_after_the_interval_or_when_a_batch_is_full(
    serve: Serve, lines: Callable[[], list[str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reply_batches, "SIZE", 3)
    async with serve("all") as client:
        await client.get("/bucket/a")
        await async_wait_for(lambda: len(lines()) >= 1)
        monkeypatch.setattr(reply_batches, "INTERVAL", 3600)
        for _ in range(4):
            await client.get("/bucket/b")
        assert len(lines()) == 4
    assert len(lines()) == 5
