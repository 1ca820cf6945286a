"""Calls that process thousands of items do not delay other requests of the same worker.

The tests measure the longest round of the event loop in CPU time of its thread. Other processes do not change
this time.
"""

import asyncio
import gc
import json
import time
from asyncio import base_events
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any
from unittest.mock import Mock

import pytest
from bleepstore.app import create_app
from bleepstore.app.application import App
from bleepstore.auth.users.iam_records import GroupRecord, UserRecord
from bleepstore.metadata.commands import CreateBucket, PutBucketDocument, PutIamDocuments
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, MetadataSettings, MetricsSettings, Settings
from bleepstore.xml.configuration_set import dump, element
from bleepstore.xml.shapes import (
    InventoryConfiguration,
    InventoryDestination,
    InventoryS3BucketDestination,
    InventorySchedule,
)
from bleepstore_features.inventory import INVENTORY
from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

pytestmark = pytest.mark.anyio
KEYS = Credentials("admin", "admin-secret")
BUCKETS = 10_000
USERS = 2000
LONGEST = 0.03
"""Maximum seconds of a round. A small request takes several rounds, and should wait at most 0.2 s."""


class Rounds:
    longest = 0.0


@asynccontextmanager
async def measured_rounds() -> AsyncIterator[Rounds]:
    rounds = Rounds()
    run_once = base_events.BaseEventLoop._run_once

    def measured(loop: Any) -> None:
        begun = time.thread_time()
        run_once(loop)
        rounds.longest = max(rounds.longest, time.thread_time() - begun)

    gc.collect()
    gc.disable()  # it would scan the objects of all earlier tests
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(base_events.BaseEventLoop, "_run_once", measured)
            yield rounds
            await asyncio.sleep(0)  # the last round ends after the call
    finally:
        gc.enable()


@pytest.fixture(scope="module")
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture(scope="module")
async def app(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[App]:
    """A server with many buckets."""
    settings = Settings(
        auth=AuthSettings(access_key=KEYS.access_key, secret_key=Secret(KEYS.secret_key)),
        buckets=("lake",),
        metadata=MetadataSettings(durability="relaxed"),
        metrics=MetricsSettings(token=Secret("token")),
    )
    app = create_app(settings, data=tmp_path_factory.mktemp("data"))
    await app.start()
    try:
        owner = app.services.accounts.first.id
        for at in range(0, BUCKETS, 500):
            names = [f"bucket-{number}" for number in range(at, at + 500)]
            await asyncio.gather(
                *(apply(app, CreateBucket, name=name, owner=owner, region="us-east-1") for name in names)
            )
        yield app
    finally:
        await app.stop()


async def apply(app: App, command: Any, **values: Any) -> Any:
    services = app.services
    return await services.metadata.apply(command(id=services.new_id(), at=services.clock(), **values))


async def send(app: App, method: str, path: str, body: bytes = b"", signer: Any = S3SigV4Auth) -> bytes:
    """The body of the reply. There is no HTTP client, because its work would be measured too."""
    headers = {"host": "localhost:9000", "content-length": str(len(body))}
    request = AWSRequest(method, f"http://localhost:9000{path}", headers, body)
    signer(KEYS, "s3" if signer is S3SigV4Auth else "iam", "us-east-1").add_auth(request)
    messages: list[Any] = []
    scope = {
        "type": "http",
        "method": method,
        "scheme": "http",
        "path": path,
        "raw_path": path.encode(),
        "query_string": b"",
        "headers": [(name.lower().encode(), str(value).encode()) for name, value in request.headers.items()],
        "client": ("127.0.0.1", 1),
    }

    async def receive() -> Any:
        return {"type": "http.request", "body": body, "more_body": False}

    async def keep(message: Any) -> None:
        messages.append(message)

    await app(scope, receive, keep)
    assert messages[0]["status"] == 200, messages
    return b"".join(message.get("body", b"") for message in messages)


@pytest.mark.parametrize(
    ("target", "name", "count"),
    [
        ("/", b"<Name>", BUCKETS),
        ("/_bleepstore/metrics", b"\nbleepstore_bucket_objects{", 1000),
        ("/_bleepstore/v1/buckets", b'"name"', 1000),
        ("/_bleepstore/v1/inventories", b'"after": "bucket-', 1),
    ],
)
async def test_page_of_buckets_does_not_block_the_event_loop(
    app: App, target: str, name: bytes, count: int
) -> None:
    await send(app, "GET", target)  # the first request imports modules
    for _ in range(3):  # other programs on the same processor can make one measurement longer
        async with measured_rounds() as rounds:
            found = await send(app, "GET", target)
        if rounds.longest < LONGEST:
            break
    assert found.count(name) == count
    assert rounds.longest < LONGEST


@pytest.mark.full
async def test_inventory_report_takes_short_turns(app: App) -> None:
    """The source has few objects: the number of rows matters only to the thread and to the program."""
    destination = InventoryS3BucketDestination(bucket="arn:aws:s3:::lake", format="CSV")
    configuration = InventoryConfiguration(
        id="all",
        is_enabled=True,
        included_object_versions="Current",
        destination=InventoryDestination(s3bucket_destination=destination),
        schedule=InventorySchedule(frequency="Daily"),
    )
    lake = await app.services.metadata.bucket("lake")
    assert lake is not None
    body = dump({"all": element(configuration)})
    await apply(app, PutBucketDocument, bucket=lake.id, name=INVENTORY, body=body)
    target = "/_bleepstore/v1/buckets/lake/inventories/all"
    await send(app, "POST", target)
    async with measured_rounds() as rounds:
        found = await send(app, "POST", target)
    assert json.loads(found)["rows"] == 4  # the objects of the first report
    assert rounds.longest < LONGEST


@pytest.mark.full
async def test_details_of_many_users_do_not_block_the_event_loop(app: App) -> None:
    policy = json.dumps({"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": ["a*/"] * 300}})
    users = [
        UserRecord(name=f"user-{number}", id=f"id-{number}", created=1, policies={"p": policy})
        for number in range(USERS)
    ]
    for at in range(0, USERS, 100):
        documents = {user.document(user.name): user.dump() for user in users[at : at + 100]}
        await apply(app, PutIamDocuments, documents=documents, unchanged={})
    call = b"Version=2010-05-08&Action=GetAccountAuthorizationDetails&MaxItems="
    await send(app, "POST", "/", call + b"1", SigV4Auth)
    async with measured_rounds() as rounds:
        found = await send(app, "POST", "/", call + b"100", SigV4Auth)
    for at in range(0, USERS, 100):  # the later tests share the server
        deleted = {user.document(user.name): None for user in users[at : at + 100]}
        await apply(app, PutIamDocuments, documents=deleted, unchanged={})
    assert found.count(b"<UserName>") == 100
    assert rounds.longest < LONGEST


@pytest.mark.parametrize(
    ("action", "kind"),
    [(b"ListGroupsForUser&UserName=user-17", GroupRecord), (b"GetGroup&GroupName=group-17", UserRecord)],
)
async def test_membership_is_read_without_parsing_other_entities(
    app: App, monkeypatch: pytest.MonkeyPatch, action: bytes, kind: type[GroupRecord | UserRecord]
) -> None:
    groups = [GroupRecord(name=f"group-{n}", id=f"AGPA{n}", created=1) for n in range(10, 30)]
    users = [
        UserRecord(name=f"user-{n}", id=f"AIDA{n}", created=1, groups=[f"AGPA{n}"]) for n in range(10, 30)
    ]
    documents = {entity.document(entity.name): entity.dump() for entity in (*groups, *users)}
    await apply(app, PutIamDocuments, documents=documents, unchanged={})
    call = b"Version=2010-05-08&Action=" + action
    await send(app, "POST", "/", call, SigV4Auth)
    monkeypatch.setattr(kind, "load", load := Mock(wraps=kind.load))
    assert f"Name>{kind.kind}-17<".encode() in await send(app, "POST", "/", call, SigV4Auth)
    assert load.call_count == 1


async def test_page_of_details_reads_only_its_own_users(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    users = [UserRecord(name=f"user-{number}", id=f"id-{number}", created=1) for number in range(10, 60)]
    documents = {user.document(user.name): user.dump() for user in users}
    await apply(app, PutIamDocuments, documents=documents, unchanged={})
    monkeypatch.setattr(UserRecord, "load", load := Mock(wraps=UserRecord.load))
    call = b"Version=2010-05-08&Action=GetAccountAuthorizationDetails&MaxItems=2&Marker=user/user-29"
    page = await send(app, "POST", "/", call, SigV4Auth)
    assert page.count(b"<UserName>user-3") == 2
    assert b"<Marker>user/user-31<" in page
    assert load.call_count == 3
