import asyncio
import base64
import hashlib
from collections.abc import Awaitable, Callable
from itertools import pairwise
from typing import Any

import pytest
from bleepstore.access import ANONYMOUS, Authentication
from bleepstore.errors import S3Error
from bleepstore.http.bodies.aws_chunked import BYTES_PER_CHUNK, FREE_CHUNKS, LINES_PER_TURN
from bleepstore.metadata import Checksum
from bleepstore.objects.checksums import checksummer
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import WITH_FIXTURES

pytestmark = pytest.mark.anyio

SIGNED = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
SIGNED_TRAILER = SIGNED + "-TRAILER"
UNSIGNED_TRAILER = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
EMPTY_MD5 = hashlib.md5(b"").hexdigest()

UNSIGNED_CHUNKS = {"x-amz-content-sha256": UNSIGNED_TRAILER, "content-length": "9"}
with_fixtures = settings(suppress_health_check=WITH_FIXTURES)


def checksum_of(algorithm: str, data: bytes) -> str:
    running = checksummer(algorithm)
    running.update(data)
    return running.base64()


def split(data: bytes, cuts: list[int]) -> list[bytes]:
    offsets = sorted(cut % (len(data) + 1) for cut in cuts)
    return [data[start:end] for start, end in pairwise([0, *offsets, len(data)])]


def in_pieces(data: bytes, size: int) -> list[bytes]:
    return [data[start : start + size] for start in range(0, len(data), size)]


async def collect(body: Any) -> bytes:
    return b"".join([piece async for piece in body])


async def read_at_once(body: Any) -> bytes:
    """Read the body as the server reads a single piece for a blob."""
    data, verify = await body.whole()
    await asyncio.to_thread(verify)
    return data


async def read_piece_by_piece(body: Any) -> bytes:
    """Read the body as the server reads a larger one if the backend hashes it."""
    pieces = []
    async for data, verify in body.unverified():
        await asyncio.to_thread(verify)
        pieces.append(data)
    return b"".join(pieces)


async def data_or_error(body: Any) -> bytes | S3Error:
    try:
        return await collect(body)
    except S3Error as error:
        return error


async def refused(body: Any, read: Callable[[Any], Awaitable[bytes]] = collect) -> S3Error:
    """Read a body that must be refused, and return the error. The body must have no MD5 afterwards."""
    with pytest.raises(S3Error) as caught:
        await read(body)
    with pytest.raises(RuntimeError):
        body.md5  # noqa: B018 - the property raises
    return caught.value


# --- plain ----------------------------------------------------------------------------------------


async def test_plain_body_is_read_and_digested(body_of: Any) -> None:
    """Wire traps 1, 6"""
    data = b"hello world"
    headers = {
        "content-length": "11",
        "x-amz-content-sha256": hashlib.sha256(data).hexdigest(),
        "content-md5": base64.b64encode(hashlib.md5(data).digest()).decode(),
        "x-amz-checksum-crc32c": checksum_of("CRC32C", data),
    }
    body = body_of([b"hello ", b"world"], headers)
    assert body.length == 11
    assert await collect(body) == data
    assert body.md5 == hashlib.md5(data).hexdigest()
    assert body.checksum == Checksum(algorithm="CRC32C", value=checksum_of("CRC32C", data))


async def test_large_body_is_read_in_large_pieces(body_of: Any) -> None:
    data = bytes(range(256)) * 12_000
    headers = {"content-length": str(len(data)), "x-amz-checksum-sha1": checksum_of("SHA1", data)}
    body = body_of(in_pieces(data, 100_000), headers)

    pieces = [piece async for piece in body]

    assert b"".join(pieces) == data
    assert all(len(piece) >= 1 << 20 for piece in pieces[:-1])
    assert max(map(len, pieces)) < (1 << 20) + 100_000
    assert body.md5 == hashlib.md5(data).hexdigest()


@pytest.mark.parametrize(
    ("size", "read"), [(0, collect), (5, collect), (200_000, collect), (200_000, read_at_once)]
)
async def test_every_wrong_digest_is_found(body_of: Any, size: int, read: Any) -> None:
    """Wire traps 1, 6"""
    data = b"x" * size
    other = checksum_of("CRC32", b"other")
    for headers, code in (
        ({"x-amz-content-sha256": "0" * 64}, "XAmzContentSHA256Mismatch"),
        ({"content-md5": base64.b64encode(bytes(16)).decode()}, "BadDigest"),
        ({"x-amz-checksum-crc32": other}, "BadDigest"),
    ):
        error = await refused(body_of([data], {"content-length": str(size), **headers}), read)
        assert error.code == code
    # This is the wording of AWS.
    assert error.message == "The CRC32 you specified did not match the calculated checksum."


async def test_sha256_mismatch_names_both_digests(body_of: Any) -> None:
    """Wire trap 1"""
    error = await refused(body_of([b"a"], {"content-length": "1", "x-amz-content-sha256": "0" * 64}))
    assert error.elements == {
        "ClientComputedContentSHA256": "0" * 64,
        "S3ComputedContentSHA256": hashlib.sha256(b"a").hexdigest(),
    }


@pytest.mark.parametrize(
    ("headers", "code"),
    [
        ({"content-md5": "short"}, "InvalidDigest"),
        ({"content-md5": base64.b64encode(bytes(15)).decode()}, "InvalidDigest"),
        ({"x-amz-checksum-crc32": "AA=="}, "InvalidRequest"),
        ({"x-amz-checksum-crc32": "AAAAAA==", "x-amz-checksum-sha1": "AAAA"}, "InvalidRequest"),
        ({"x-amz-sdk-checksum-algorithm": "CRC32"}, "InvalidRequest"),
        ({"x-amz-sdk-checksum-algorithm": "ROT13", "x-amz-checksum-crc32": "AAAAAA=="}, "InvalidRequest"),
        ({"x-amz-sdk-checksum-algorithm": "SHA1", "x-amz-checksum-crc32": "AAAAAA=="}, "InvalidRequest"),
        ({"x-amz-trailer": "x-amz-checksum-crc32"}, "InvalidRequest"),
    ],
)
async def test_unreadable_declarations_are_refused_before_reading(
    body_of: Any, headers: dict[str, str], code: str
) -> None:
    """Wire trap 6"""
    pulls: list[int] = []
    error = await refused(body_of([b"a"], {"content-length": "1", **headers}, pulls=pulls))
    assert error.code == code
    assert error.status == 400
    assert pulls == []


async def test_body_over_the_limit_is_refused_before_reading(body_of: Any) -> None:
    pulls: list[int] = []
    error = await refused(body_of([b"a"], {"content-length": "11"}, limit=10, pulls=pulls))
    assert error.code == "EntityTooLarge"
    assert pulls == []
    assert error.elements == {"ProposedSize": "11", "MaxSizeAllowed": "10"}


async def test_put_without_content_length_is_refused(body_of: Any) -> None:
    """Wire trap 4"""
    error = await refused(body_of([], {}))
    assert error.code == "MissingContentLength"
    assert error.status == 411

    error = await refused(body_of([b"a"], {"transfer-encoding": "chunked"}))
    assert error.code == "NotImplemented"
    assert error.status == 501
    assert error.elements == {"Header": "Transfer-Encoding"}

    assert await collect(body_of([], {}, method="POST")) == b""


async def test_disconnect_within_the_body_is_an_incomplete_body(body_of: Any) -> None:
    """Wire trap 3"""
    for size in (10, 3_000_000):
        error = await refused(body_of([b"abc"], {"content-length": str(size)}, gone=True))
        assert error.code == "IncompleteBody"
        assert error.status == 400


async def test_empty_body_is_received_only_if_the_client_expects_continue(body_of: Any) -> None:
    """Wire trap 9"""
    pulls: list[int] = []
    body = body_of([], {"content-length": "0"}, pulls=pulls)
    assert await collect(body) == b""
    assert body.md5 == EMPTY_MD5
    assert pulls == []

    body = body_of([], {"content-length": "0", "expect": "100-continue"}, pulls=pulls)
    assert await collect(body) == b""
    assert pulls == [1]


async def test_documents_are_read_whole_and_within_their_own_limit(body_of: Any) -> None:
    """Wire trap 8"""
    assert await body_of([b"<a", b"/>"], {"content-length": "4"}).read(4) == b"<a/>"
    assert await body_of([b"<a", b"/>"], {"transfer-encoding": "chunked"}).read(4) == b"<a/>"
    assert await body_of([], {}).read(4) == b""

    for headers in ({"content-length": "5"}, {"transfer-encoding": "chunked"}):
        with pytest.raises(S3Error) as caught:
            await body_of([b"<a", b"a/>"], headers).read(4)
        assert caught.value.code == "EntityTooLarge"

    for headers in ({"content-md5": "A" * 22 + "=="}, {"x-amz-checksum-crc32": "AAAAAA=="}):
        with pytest.raises(S3Error) as caught:
            await body_of([b"<a/>"], {"content-length": "4", **headers}).read(4)
        assert caught.value.code == "BadDigest"


async def test_checksums_that_describe_the_object_are_left_alone(body_of: Any) -> None:
    """Wire trap 7"""
    body = body_of([b"<a/>"], {"content-length": "4", "x-amz-checksum-crc32": "AAAAAA==-3"})
    body.ignore_checksums()
    assert await body.read(10) == b"<a/>"
    assert body.checksum is None


async def test_required_checksum_is_computed_if_none_was_declared(body_of: Any) -> None:
    body = body_of([b"abc"], {"content-length": "3"})
    body.require_checksum("CRC64NVME")
    await collect(body)
    assert body.checksum == Checksum(algorithm="CRC64NVME", value=checksum_of("CRC64NVME", b"abc"))

    body = body_of([b"abc"], {"content-length": "3", "x-amz-checksum-crc32": checksum_of("CRC32", b"abc")})
    body.require_checksum("CRC64NVME")
    await collect(body)
    assert body.checksum == Checksum(algorithm="CRC32", value=checksum_of("CRC32", b"abc"))


async def test_drain_reads_only_a_small_body_of_known_length(body_of: Any) -> None:
    """Wire trap 10"""
    assert await body_of([b"abc"], {"content-length": "3"}).drain()
    assert await body_of([], {}).drain()
    assert not await body_of([b"a"], {"content-length": "1000000"}).drain()
    assert not await body_of([b"abc"], {"content-length": "3", "expect": "100-continue"}).drain()
    assert not await body_of([b"abc"], {"transfer-encoding": "chunked"}).drain()


# --- aws-chunked ----------------------------------------------------------------------------------


def authenticated(body: Any, signer: Any = None) -> Any:
    body.authenticated(Authentication(identity=ANONYMOUS, chunk_signer=signer))
    return body


@with_fixtures
@given(
    data=st.binary(max_size=400),
    sizes=st.lists(st.integers(1, 120), max_size=8),
    cuts=st.lists(st.integers(0, 10_000), max_size=12),
    framing=st.sampled_from([SIGNED, SIGNED_TRAILER, UNSIGNED_TRAILER]),
)
async def test_framing_is_undone_however_it_arrives(
    body_of: Any,
    chunked: Callable[..., bytes],
    signer: Any,
    data: bytes,
    sizes: list[int],
    cuts: list[int],
    framing: str,
) -> None:
    """Wire traps 1, 2, 4"""
    headers = {"x-amz-content-sha256": framing, "x-amz-decoded-content-length": str(len(data))}
    trailers = None
    if framing.endswith("TRAILER"):
        headers["x-amz-trailer"] = "x-amz-checksum-crc32"
        trailers = {"x-amz-checksum-crc32": checksum_of("CRC32", data)}

    is_signed = framing.startswith(SIGNED)
    raw = chunked(data, sizes, signer=signer() if is_signed else None, trailers=trailers)
    body = authenticated(body_of(split(raw, cuts), headers), signer() if is_signed else None)

    assert body.length == len(data)
    assert await collect(body) == data
    assert body.md5 == hashlib.md5(data).hexdigest()
    if trailers:
        assert body.checksum == Checksum(algorithm="CRC32", value=checksum_of("CRC32", data))


@with_fixtures
@given(
    data=st.binary(min_size=1, max_size=200),
    sizes=st.lists(st.integers(1, 80), max_size=4),
    cut=st.integers(0, 10_000),
    framing=st.sampled_from([SIGNED, SIGNED_TRAILER, UNSIGNED_TRAILER]),
)
async def test_truncated_chunked_body_is_refused(
    body_of: Any,
    chunked: Callable[..., bytes],
    signer: Any,
    data: bytes,
    sizes: list[int],
    cut: int,
    framing: str,
) -> None:
    """Wire trap 3"""
    headers = {"x-amz-content-sha256": framing, "x-amz-decoded-content-length": str(len(data))}
    trailers = None
    if framing.endswith("TRAILER"):
        headers["x-amz-trailer"] = "x-amz-checksum-crc32"
        trailers = {"x-amz-checksum-crc32": checksum_of("CRC32", data)}
    is_signed = framing.startswith(SIGNED)
    raw = chunked(data, sizes, signer=signer() if is_signed else None, trailers=trailers)
    truncated = raw[: cut % len(raw.rstrip(b"\r\n"))]
    body = authenticated(body_of([truncated], headers), signer() if is_signed else None)

    error = await refused(body)

    assert error.status in (400, 403)


@with_fixtures
@given(data=st.binary(min_size=1, max_size=200), at=st.integers(0, 10_000), bit=st.integers(0, 7))
async def test_no_flipped_bit_survives_a_signed_body(
    body_of: Any, chunked: Callable[..., bytes], signer: Any, data: bytes, at: int, bit: int
) -> None:
    """Wire trap 3"""
    raw = bytearray(chunked(data, [50, 50], signer=signer()))
    raw[at % (len(raw) - 2)] ^= 1 << bit
    headers = {"x-amz-content-sha256": SIGNED, "x-amz-decoded-content-length": str(len(data))}
    body = authenticated(body_of([bytes(raw)], headers), signer())

    result = await data_or_error(body)

    if isinstance(result, S3Error):
        assert result.status in (400, 403)
    else:
        # The flip was harmless: it changed the case of a hex digit, or the ending of a line.
        assert result == data


@pytest.mark.parametrize(
    ("size", "read"),
    [
        (3_072_000, collect),
        (3_072_000, read_piece_by_piece),
        (1 << 20, read_at_once),
        (1_000_000, read_at_once),
    ],
)
async def test_large_signed_bodies_are_verified_in_the_thread(
    body_of: Any, chunked: Callable[..., bytes], signer: Any, size: int, read: Any
) -> None:
    """Wire trap 3"""
    data = (bytes(range(256)) * 12_000)[:size]
    raw = chunked(data, [65536] * 60, signer=signer())
    headers = {"x-amz-content-sha256": SIGNED, "x-amz-decoded-content-length": str(len(data))}

    body = authenticated(body_of(in_pieces(raw, 200_000), headers), signer())
    assert await read(body) == data

    tampered = raw.replace(data[:256], bytes(256), 1)
    body = authenticated(body_of(in_pieces(tampered, 200_000), headers), signer())
    error = await refused(body, read)
    assert error.code == "SignatureDoesNotMatch"


async def test_function_of_the_last_piece_compares_the_digests(body_of: Any) -> None:
    pieces = [bytes([number]) * (1 << 20) for number in range(3)]
    data = b"".join(pieces)
    headers = {"content-length": str(len(data)), "x-amz-checksum-crc32": checksum_of("CRC32", data)}
    body = body_of(pieces, headers)
    assert await read_piece_by_piece(body) == data
    assert body.md5 == hashlib.md5(data).hexdigest()
    assert body.received == len(data)

    reordered = body_of(pieces[::-1], headers)
    error = await refused(reordered, read_piece_by_piece)
    assert error.code == "BadDigest"


@pytest.mark.parametrize("size", [0, 64 * 1024, (4 << 20) + 1])
async def test_small_or_very_large_body_is_not_read_at_once(body_of: Any, size: int) -> None:
    body = body_of([bytes(size)], {"content-length": str(size)})
    assert await body.whole() is None
    assert await collect(body) == bytes(size)


@pytest.mark.parametrize(
    ("trailers", "code"),
    [
        (b"", "MalformedTrailerError"),
        (b"x-amz-checksum-sha1:AAAA\r\n", "MalformedTrailerError"),
        (b"x-amz-checksum-crc32:AAAAAA==\r\nx-amz-checksum-crc32:AAAAAA==\r\n", "MalformedTrailerError"),
        (b"nonsense\r\n", "MalformedTrailerError"),
        (b"x-amz-checksum-crc32:" + b"A" * 20_000 + b"\r\n", "MalformedTrailerError"),
        (b"x-amz-checksum-crc32:AAAAAA==\r\n", "BadDigest"),
        (b"x-amz-checksum-crc32:AAAA\r\n", "InvalidRequest"),
    ],
)
async def test_trailers_must_be_those_announced(body_of: Any, trailers: bytes, code: str) -> None:
    """Wire trap 3"""
    headers = {
        "x-amz-content-sha256": UNSIGNED_TRAILER,
        "x-amz-decoded-content-length": "3",
        "x-amz-trailer": "x-amz-checksum-crc32",
    }
    error = await refused(body_of([b"3\r\nabc\r\n0\r\n" + trailers + b"\r\n"], headers))
    assert error.code == code


@pytest.mark.parametrize(
    "raw",
    [
        b"",
        b"3\r\nabc",
        b"3\r\nabcd\r\n0\r\n\r\n",
        b"3\r\nabc\r\n",
        b"2\r\nab\r\n0\r\n\r\n",
        b"4\r\nabcd\r\n0\r\n\r\n",
        b"-3\r\nabc\r\n0\r\n\r\n",
        b"0x3\r\nabc\r\n0\r\n\r\n",
        b"\r\nabc\r\n0\r\n\r\n",
        b"ffffffffffffffffff\r\nabc",
        b"3;" + b"e" * 5000 + b"\r\nabc\r\n0\r\n\r\n",
        b"3\r\nabc\r\n0\r\n\r\nmore",
        b"9" * 5000,
    ],
)
async def test_malformed_framing_is_an_incomplete_body(body_of: Any, raw: bytes) -> None:
    """Wire trap 3"""
    headers = {"x-amz-content-sha256": UNSIGNED_TRAILER, "x-amz-decoded-content-length": "3"}
    for pieces in ([raw], in_pieces(raw, 1)):
        error = await refused(body_of(pieces, headers))
        assert error.code == "IncompleteBody"


async def test_framing_follows_the_payload_header_alone(body_of: Any) -> None:
    """Wire trap 2"""
    raw = b"3\r\nabc\r\n0\r\n\r\n"
    headers = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD", "content-encoding": "aws-chunked"}
    assert await collect(body_of([raw], {**headers, "content-length": str(len(raw))})) == raw
    headers = {"x-amz-content-sha256": UNSIGNED_TRAILER, "x-amz-decoded-content-length": "3"}
    assert await collect(body_of([raw], headers)) == b"abc"


@pytest.mark.parametrize(
    ("headers", "code", "status"),
    [
        ({"x-amz-content-sha256": "STREAMING-SOMETHING"}, "InvalidArgument", 400),
        ({"x-amz-content-sha256": "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD"}, "NotImplemented", 501),
        ({"x-amz-content-sha256": SIGNED}, "InvalidRequest", 400),
        ({"x-amz-content-sha256": UNSIGNED_TRAILER}, "MissingContentLength", 411),
    ]
    + [
        (
            {"x-amz-content-sha256": UNSIGNED_TRAILER, "x-amz-decoded-content-length": text},
            "InvalidArgument",
            400,
        )
        for text in ("", "-1", "1e3", "\u00b2", "9" * 40)
    ],
)
async def test_unreadable_framing_is_refused(
    body_of: Any, headers: dict[str, str], code: str, status: int
) -> None:
    """Wire traps 2, 4"""
    with pytest.raises(S3Error) as caught:
        authenticated(body_of([b"0\r\n\r\n"], headers))
    assert caught.value.code == code
    assert caught.value.status == status

    error = await refused(body_of([b"0\r\n\r\n"], headers))
    assert error.code == code


async def test_trailers_of_a_signed_body_are_signed(
    body_of: Any, chunked: Callable[..., bytes], signer: Any
) -> None:
    """Wire traps 1, 3"""
    headers = {
        "x-amz-content-sha256": SIGNED_TRAILER,
        "x-amz-decoded-content-length": "3",
        "x-amz-trailer": "x-amz-checksum-crc32",
    }
    raw = chunked(
        b"abc", [3], signer=signer(), trailers={"x-amz-checksum-crc32": checksum_of("CRC32", b"abc")}
    )
    start = raw.index(b"x-amz-trailer-signature")
    without_signature = raw[:start] + b"\r\n"
    with_wrong_signature = raw[:start] + b"x-amz-trailer-signature:" + b"0" * 64 + b"\r\n\r\n"

    for tampered in (without_signature, with_wrong_signature):
        error = await refused(authenticated(body_of([tampered], headers), signer()))
        assert error.code == "SignatureDoesNotMatch"


@with_fixtures
@given(raw=st.binary(max_size=300), framing=st.sampled_from([SIGNED, SIGNED_TRAILER, UNSIGNED_TRAILER]))
async def test_no_bytes_break_the_decoder(body_of: Any, signer: Any, raw: bytes, framing: str) -> None:
    headers = {"x-amz-content-sha256": framing, "x-amz-decoded-content-length": "3"}
    result = await data_or_error(authenticated(body_of([raw], headers), signer()))
    assert isinstance(result, bytes) or result.status in (400, 403)


# --- many small chunks ------------------------------------------------------------------------------


def small_chunks(count: int, size: int = 1) -> bytes:
    return (b"%x\r\n%b\r\n" % (size, b"a" * size)) * count + b"0\r\n\r\n"


async def test_body_of_one_byte_chunks_is_refused_early(body_of: Any) -> None:
    raw = small_chunks(1_000_000)
    piece_sizes = []
    headers = {**UNSIGNED_CHUNKS, "x-amz-decoded-content-length": "1000000"}
    body = body_of(in_pieces(raw, 65536), headers)

    async def take() -> None:
        async for piece in body:
            piece_sizes.append(len(piece))

    with pytest.raises(S3Error) as caught:
        await take()
    assert caught.value.code == "InvalidChunkSizeError"
    assert caught.value.status == 403
    assert sum(piece_sizes) <= FREE_CHUNKS


@pytest.mark.ci
async def test_small_chunks_of_real_clients_are_accepted(body_of: Any) -> None:
    for count, size in ((FREE_CHUNKS, 1), (3 * FREE_CHUNKS, BYTES_PER_CHUNK)):
        headers = {**UNSIGNED_CHUNKS, "x-amz-decoded-content-length": str(count * size)}
        assert await collect(body_of([small_chunks(count, size)], headers)) == b"a" * count * size


async def test_event_loop_runs_while_many_small_chunks_are_decoded(body_of: Any) -> None:
    headers = {**UNSIGNED_CHUNKS, "x-amz-decoded-content-length": str(FREE_CHUNKS)}
    reading = asyncio.ensure_future(collect(body_of([small_chunks(FREE_CHUNKS)], headers)))
    turns = 0
    while not reading.done():
        await asyncio.sleep(0)
        turns += 1
    assert len(reading.result()) == FREE_CHUNKS
    assert turns >= FREE_CHUNKS // LINES_PER_TURN
