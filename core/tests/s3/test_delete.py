"""DeleteObjects: refusal before the body is read, and other requests during long deletes."""

import asyncio
import base64
import hashlib
import json
from typing import Any

import pytest
from bleepstore import turns
from bleepstore.access import Decision
from bleepstore.exchange import Authorizer
from bleepstore.metadata.commands import Command, PutBucketDocument
from bleepstore.s3.object.delete import GROUP_SIZE

pytestmark = pytest.mark.anyio

FIVE_MEGABYTES = 5 * 1024 * 1024


def delete(*keys: str) -> bytes:
    objects = "".join(f"<Object><Key>{key}</Key></Object>" for key in keys)
    return f"<Delete>{objects}</Delete>".encode()


async def allow(house: Any, **statement: Any) -> None:
    bucket = await house.engine.bucket("bucket")
    policy = {"Effect": "Allow", "Principal": "*", "Action": "s3:DeleteObject", **statement}
    command = PutBucketDocument(
        id=house.services.new_id(),
        at=1,
        bucket=bucket.id,
        name="policy",
        body=json.dumps({"Statement": [policy]}).encode(),
    )
    await house.engine.apply(command)


async def status_without_a_body(house: Any) -> int | None:
    """The status that is sent before the body, or ``None`` if the server waits for the body."""
    reader, writer = await house.connect()
    writer.write(
        b"POST /bucket?delete HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\n"
        b"Content-Length: %d\r\n\r\n" % FIVE_MEGABYTES
    )
    async with asyncio.timeout(60):
        status = int((await reader.readline()).split()[1])
    writer.close()
    return None if status == 100 else status


async def test_unauthorized_delete_objects_is_refused_before_its_body(strangers: Any) -> None:
    assert await status_without_a_body(strangers) == 403


@pytest.mark.parametrize(
    ("statement", "status"),
    [
        ({"Resource": "arn:aws:s3:::bucket/open/*"}, None),
        ({"Resource": "arn:aws:s3:::bucket/*", "Action": "s3:DeleteObjectVersion"}, None),
        ({"Resource": "arn:aws:s3:::bucket/*", "Action": "s3:GetObject"}, 403),
        ({"Resource": "arn:aws:s3:::bucket", "Action": "s3:*"}, 403),
        ({"Resource": "arn:aws:s3:::bucket/*", "Effect": "Deny"}, 403),
        (
            {
                "Resource": "arn:aws:s3:::bucket/*",
                "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}},
            },
            403,
        ),
        (
            {"Resource": "arn:aws:s3:::bucket/*", "Condition": {"StringEquals": {"s3:versionid": "a"}}},
            None,
        ),
    ],
    ids=json.dumps,
)
async def test_the_body_is_read_where_the_policy_could_allow_a_key(
    strangers: Any, statement: dict[str, Any], status: int | None
) -> None:
    await allow(strangers, **statement)
    assert await status_without_a_body(strangers) == status


async def test_delete_objects_body_is_read_where_an_authorizer_is_undecided(strangers: Any) -> None:
    class Third(Authorizer):
        async def authorize(self, access: Any) -> Decision:
            return Decision.ALLOW if access.key == "a" else Decision.ABSTAIN

    object.__setattr__(strangers.services, "authorizers", (*strangers.services.authorizers, Third()))
    assert await status_without_a_body(strangers) is None


async def test_event_loop_runs_between_groups_of_deleted_keys(house: Any) -> None:
    names = [f"k{n}" for n in range(20 * GROUP_SIZE)]
    waiting = 0
    most = 0
    order = []
    apply = house.engine.apply

    async def counted(command: Command) -> Any:
        nonlocal waiting, most
        waiting += 1
        most = max(most, waiting)
        order.append(getattr(command, "key", ""))
        if len(order) == 1:
            other.append(asyncio.ensure_future(house.put("/bucket/other", b"x")))
        try:
            return await apply(command)
        finally:
            waiting -= 1

    other: list[asyncio.Future[None]] = []
    house.engine.apply = counted
    body = delete(*names)
    answer = await house.send("POST", "/bucket?delete", body, content_md5=_md5(body))
    await other[0]
    assert answer.status == 200
    assert answer.body.count(b"<Deleted>") == len(names)
    assert most <= GROUP_SIZE + 1
    assert order.index("other") < len(names)


async def test_event_loop_runs_between_slow_policy_checks_of_delete_objects(
    house: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The policies of a user can also take milliseconds for each key."""
    monkeypatch.setattr(turns, "MAX_TURN", 0.0)
    most = 0
    asked = 0

    class Counting(Authorizer):
        async def authorize(self, access: Any) -> Decision:
            nonlocal most, asked
            if access.permission.action == "s3:DeleteObject":
                asked += 1
                most = max(most, asked)
            return Decision.ABSTAIN

    async def others() -> None:
        nonlocal asked
        while True:
            asked = 0
            await asyncio.sleep(0)

    object.__setattr__(house.services, "authorizers", (*house.services.authorizers, Counting()))
    other = asyncio.ensure_future(others())
    body = delete(*(f"k{n}" for n in range(GROUP_SIZE)))
    answer = await house.send("POST", "/bucket?delete", body, content_md5=_md5(body))
    other.cancel()
    assert answer.body.count(b"<Deleted>") == GROUP_SIZE
    assert most == 1


def _md5(body: bytes) -> str:
    return base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()


async def test_delete_objects_reports_access_denied_for_each_key(house: Any) -> None:
    """SDKs read the errors from the document, where AWS reports them."""
    object.__setattr__(house.services, "authorizers", ())
    body = delete("a", "b")
    answer = await house.send("POST", "/bucket?delete", body, content_md5=_md5(body))
    assert answer.status == 200
    assert answer.body.count(b"<Code>AccessDenied</Code>") == 2


@pytest.mark.parametrize("element", ["Etag", "versionId"])
async def test_misspelt_condition_or_version_deletes_nothing(house: Any, element: str) -> None:
    assert (await house.send("PUT", "/bucket/key", b"body")).status == 200
    document = f"<Delete><Object><Key>key</Key><{element}>x</{element}></Object></Delete>".encode()
    digest = base64.b64encode(hashlib.md5(document).digest()).decode()
    answer = await house.send("POST", "/bucket?delete", document, content_md5=digest)
    assert answer.status == 400
    assert b"MalformedXML" in answer.body
    assert (await house.send("GET", "/bucket/key")).status == 200
