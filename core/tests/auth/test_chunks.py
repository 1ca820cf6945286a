"""Signatures of chunks: each is valid only at its place in its own body.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-streaming.html
"""

import hashlib
from typing import Any

import pytest
from bleepstore.access import ANONYMOUS, Authentication
from bleepstore.auth.signatures.canonical import signing_key
from bleepstore.auth.signatures.chunks import RunningSignature
from bleepstore.errors import S3Error
from bleepstore.http.bodies.request_body import RequestBody

pytestmark = pytest.mark.anyio
KEY = signing_key("secret", "20130524", "us-east-1")
SCOPE = "20130524/us-east-1/s3/aws4_request"
DATE = "20130524T000000Z"
SEED = "0" * 64
CHUNKS = [b"one" * 1000, b"two" * 1000, b"six" * 1000]


def signer(seed: str = SEED, *, key: bytes = KEY, date: str = DATE, scope: str = SCOPE) -> RunningSignature:
    return RunningSignature(key, date, scope, seed)


def frames(running: RunningSignature, chunks: list[bytes] = CHUNKS) -> list[bytes]:
    """The signed chunks with their frames, and the empty last chunk."""
    framed = []
    for chunk in (*chunks, b""):
        signature = running.chunk(hashlib.sha256(chunk).digest())
        head = b"%x;chunk-signature=%s\r\n" % (len(chunk), signature.encode())
        framed.append(head + chunk + b"\r\n" if chunk else head)
    return framed


async def read_body(framed: list[bytes], *, length: int = 9000) -> bytes:
    """Read the frames as the body of a request whose chunks must be signed by ``signer()``."""

    async def receive() -> dict[str, Any]:
        return {"type": "http.request", "body": b"".join(framed) + b"\r\n", "more_body": False}

    headers = {
        "x-amz-content-sha256": "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
        "x-amz-decoded-content-length": str(length),
        "content-length": "1",
    }
    body = RequestBody(receive, "PUT", headers, 1 << 40)
    body.authenticated(Authentication(identity=ANONYMOUS, chunk_signer=signer()))
    return b"".join([piece async for piece in body])


async def test_signed_chunks_in_order_are_accepted() -> None:
    body = await read_body(frames(signer()))
    assert body == b"".join(CHUNKS)


@pytest.mark.parametrize("order", [(1, 0, 2, 3), (0, 2, 1, 3), (0, 0, 2, 3), (2, 2, 2, 3)])
async def test_chunks_in_another_order_are_refused(order: tuple[int, ...]) -> None:
    """Wire trap 3"""
    framed = frames(signer())
    with pytest.raises(S3Error) as raised:
        await read_body([framed[index] for index in order])
    assert raised.value.code == "SignatureDoesNotMatch"


@pytest.mark.parametrize("frames_sent", [0, 1, 2, 3])
async def test_truncated_chunked_body_is_incomplete(frames_sent: int) -> None:
    """Wire trap 3"""
    with pytest.raises(S3Error) as raised:
        await read_body(frames(signer())[:frames_sent])
    assert raised.value.code == "IncompleteBody"


async def test_final_chunk_of_a_shorter_body_is_refused() -> None:
    """The signature of the last, empty chunk covers all chunks before it."""
    framed = frames(signer())
    with pytest.raises(S3Error) as raised:
        await read_body([framed[0], framed[3]], length=3000)
    assert raised.value.code == "SignatureDoesNotMatch"


@pytest.mark.parametrize(
    "other",
    [
        pytest.param(signer("1" * 64), id="request"),
        pytest.param(signer(date="20130524T000001Z"), id="time"),
        pytest.param(signer(scope="20130524/mars-1/s3/aws4_request"), id="scope"),
        pytest.param(signer(key=signing_key("another", "20130524", "us-east-1")), id="key"),
    ],
)
async def test_chunks_of_another_request_are_refused(other: RunningSignature) -> None:
    """Wire trap 3"""
    with pytest.raises(S3Error) as raised:
        await read_body(frames(other))
    assert raised.value.code == "SignatureDoesNotMatch"


@pytest.mark.parametrize(
    "signature", [b"", b"0" * 63, b"0" * 64, b"\xe9" * 64, b"\xb2" * 64, b"F" * 64], ids=repr
)
async def test_malformed_chunk_signature_does_not_match(signature: bytes) -> None:
    framed = frames(signer())
    framed[0] = b"%x;chunk-signature=%s\r\n%s\r\n" % (len(CHUNKS[0]), signature, CHUNKS[0])
    with pytest.raises(S3Error) as raised:
        await read_body(framed)
    assert raised.value.code == "SignatureDoesNotMatch"


async def test_trailers_continue_the_signatures_of_their_body() -> None:
    trailer = hashlib.sha256(b"x-amz-checksum-crc32:AAAAAA==\n").digest()
    other_trailer = hashlib.sha256(b"x-amz-checksum-crc32:AAAAAQ==\n").digest()
    after_three_chunks = signer()
    frames(after_three_chunks, CHUNKS)
    after_two_chunks = signer()
    frames(after_two_chunks, CHUNKS[:2])

    signature = after_three_chunks.trailer(trailer)

    assert after_three_chunks.trailer(trailer) == signature
    assert after_two_chunks.trailer(trailer) != signature
    assert after_three_chunks.trailer(other_trailer) != signature
