"""Writes whose client loses its rights before they are complete: they must store nothing."""

import asyncio
from functools import partial
from itertools import count
from typing import Any

import pytest
from bleepstore.access import Decision
from bleepstore.exchange import Access, Authorizer
from bleepstore.metadata.commands import PutBucketDocument

pytestmark = pytest.mark.anyio
OLD = b"the old object" * 10_000
NEW = b"the new object" * 200_000


class Votes(Authorizer):
    """Allows everything until the client loses its rights."""

    def __init__(self, house: Any) -> None:
        self._house = house
        self.times = list[int]()
        self.lost = False

    async def authorize(self, access: Access) -> Decision:
        self.times.append(access.exchange.now)
        return Decision.DENY if self.lost else Decision.ALLOW

    async def lose(self) -> None:
        """Change the bucket, and deny all further requests."""
        self.lost = True
        await self.change_bucket()

    async def change_bucket(self) -> None:
        engine = self._house.engine
        bucket = (await engine.bucket("bucket")).id
        command = PutBucketDocument(
            id=self._house.services.new_id(), at=2, bucket=bucket, name="tagging", body=b"a=b"
        )
        await engine.apply(command)


@pytest.fixture
def votes(house: Any) -> Votes:
    votes = Votes(house)
    object.__setattr__(house.services, "authorizers", (votes,))
    return votes


@pytest.fixture
async def upload(house: Any, votes: Votes) -> str:
    """The path of an upload. The bucket also contains the object ``key``."""
    await house.put("/bucket/key", OLD)
    begun = await house.send("POST", "/bucket/upload?uploads")
    upload = begun.body.decode().partition("<UploadId>")[2].partition("<")[0]
    return f"/bucket/upload?partNumber=1&uploadId={upload}"


async def unchanged(house: Any, votes: Votes, upload: str) -> None:
    """The bucket contains only ``key``, with one blob."""
    votes.lost = False
    assert (await house.send("GET", "/bucket/key")).body == OLD
    assert b"<Part>" not in (await house.send("GET", upload.replace("partNumber=1&", ""))).body
    assert (await house.send("GET", "/bucket/copy")).status == 404
    assert len(house.storage.memory.blobs) == 1
    assert house.storage.writing == 0
    assert await house.garbage() == []


@pytest.mark.parametrize("part", [False, True], ids=["object", "part"])
async def test_refused_upload_leaves_no_blob(house, votes, upload, part):
    """The blob is already published when the request is authorized again."""
    reader, writer = await house.connect()
    headers = f"Host: localhost\r\nContent-Length: {len(NEW)}\r\nExpect: 100-continue\r\nConnection: close"
    writer.write(f"PUT {upload if part else '/bucket/key'} HTTP/1.1\r\n{headers}\r\n\r\n".encode())
    async with asyncio.timeout(60):
        assert await reader.readuntil(b"\r\n\r\n") == b"HTTP/1.1 100 Continue\r\n\r\n"
        await votes.lose()
        writer.write(NEW)
        assert b"<Code>AccessDenied</Code>" in await reader.read()
    await unchanged(house, votes, upload)


@pytest.mark.parametrize("part", [False, True], ids=["object", "part"])
async def test_refused_copy_stores_nothing(house, votes, upload, part, monkeypatch):
    """The source is read to compute an unknown checksum, which takes minutes for a large source."""
    read = house.services.objects.open

    async def open_late(*arguments: Any) -> Any:
        await votes.lose()
        return await read(*arguments)

    monkeypatch.setattr(house.services.objects, "open", open_late)
    headers = {"x_amz_copy_source": "bucket/key", "x_amz_copy_source_range": "bytes=1-9"}
    if not part:
        headers = {"x_amz_copy_source": "bucket/key", "x_amz_checksum_algorithm": "SHA256"}
    answer = await house.send("PUT", upload if part else "/bucket/copy", **headers)
    assert answer.status == 403
    assert b"<Code>AccessDenied</Code>" in answer.body
    monkeypatch.undo()
    await unchanged(house, votes, upload)


async def test_upload_is_authorized_once_if_nothing_changed(house, votes):
    await house.put("/bucket/key", NEW)
    assert len(votes.times) == 1


async def test_upload_is_authorized_again_for_the_time_when_it_arrived(house, votes, monkeypatch):
    """S3 also compares the expiry of a presigned URL with the arrival of the request, not its end.

    https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-presigned-url.html
    """
    receive = house.services.objects.receive

    async def receive_late(*arguments: Any) -> Any:
        await votes.change_bucket()
        return await receive(*arguments)

    monkeypatch.setattr(house.services.objects, "receive", receive_late)
    object.__setattr__(house.services, "clock", partial(next, count(10**12)))
    await house.put("/bucket/key", NEW)
    first, second = votes.times
    assert first == second
