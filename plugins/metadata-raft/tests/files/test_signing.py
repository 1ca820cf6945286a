"""Requests without the secret are refused, and so is data that was changed in transit."""

import asyncio
import hmac
import random

import httpx
import pytest
from blake3 import blake3
from bleepstore.storage import Unavailable
from bleepstore_metadata_raft.network.internal_http.signing import (
    FRAME,
    WINDOW,
    Algorithm,
    Forged,
    Frames,
    Signature,
    Stamps,
    new_stamp,
)
from hypothesis import given
from hypothesis import strategies as st

from tests.support.certificates import Authority

from .conftest import SECRET, Cluster, Node

NAME = "0" * 32
KEY = bytes(range(32))
each_algorithm = pytest.mark.parametrize("algorithm", Algorithm)


def signed_frames(frames: Frames, data: bytes) -> bytes:
    return b"".join(head + piece for head, piece in frames.sign(data))


@each_algorithm
@given(st.lists(st.binary(max_size=40), max_size=5), st.integers(1, 50))
def test_body_is_unchanged_however_frames_are_split(algorithm, pieces, step):
    sending = Frames(KEY, algorithm)
    opening = Frames(KEY, algorithm)
    sent = b"".join(signed_frames(sending, piece) for piece in pieces) + sending.end()
    received = [piece for at in range(0, len(sent), step) for piece in opening.open(sent[at : at + step])]
    assert b"".join(received) == b"".join(pieces)
    assert opening.ended


@each_algorithm
@given(st.randoms(use_true_random=False))
def test_changed_body_is_refused_before_any_byte_is_returned(algorithm, random: random.Random):
    sending = Frames(KEY, algorithm)
    frames = [signed_frames(sending, bytes([n]) * 10) for n in range(4)] + [sending.end()]
    match random.randrange(5):
        case 0:  # a bit
            n = random.randrange(5)
            changed = bytearray(frames[n])
            changed[random.randrange(len(changed))] ^= 1 << random.randrange(8)
            frames[n] = bytes(changed)
        case 1:  # the order
            n = random.randrange(4)
            frames[n], frames[n + 1] = frames[n + 1], frames[n]
        case 2:  # a frame less
            n = random.randrange(5)
            del frames[n]
        case 3:  # a frame twice
            n = random.randrange(4)
            frames.insert(n, frames[n])
        case 4:  # the end is missing
            body = b"".join(frames)
            frames = [body[: random.randrange(len(body))]]
    opening = Frames(KEY, algorithm)
    received = b""
    try:
        for piece in opening.open(b"".join(frames)):
            received += piece
    except Forged:
        pass
    assert not opening.ended
    assert b"".join(bytes([n]) * 10 for n in range(4)).startswith(received)


@each_algorithm
def test_long_pieces_become_several_frames(algorithm):
    body = signed_frames(Frames(KEY, algorithm), bytes(2 * FRAME + 1))
    assert [len(piece) for piece in Frames(KEY, algorithm).open(body)] == [FRAME, FRAME, 1]


@each_algorithm
def test_oversized_frame_and_data_after_the_end_are_refused(algorithm):
    for body in ((FRAME + 1).to_bytes(4) + bytes(32), Frames(KEY, algorithm).end() + b"x"):
        with pytest.raises(Forged):
            list(Frames(KEY, algorithm).open(body))


def test_signatures_and_keys_match_the_specification():
    """Other releases compute the same values."""

    def mac(key: bytes, data: bytes) -> bytes:
        return hmac.digest(key, data, "sha256")

    signature = Signature(SECRET, "PUT", "/path", "a", "b", "stamp")
    key = mac(SECRET, b"PUT\n/path\na\nb\nstamp")
    assert signature.of_request() == mac(key, b"request").hex()
    assert signature.of_reply(200) == mac(key, b"reply 200").hex()
    assert signature.of_offer() == mac(key, b"offer blake3").hex()
    length = (4).to_bytes(4)
    position = bytes(8) + length
    for purpose, frames in (b"request body", signature.request_body), (b"reply body", signature.reply_body):
        expected = mac(mac(key, purpose), position + b"data")
        assert signed_frames(frames(Algorithm.HMAC), b"data") == length + expected + b"data"
        expected = blake3(b"data" + position, key=mac(key, purpose + b" blake3")).digest()
        assert signed_frames(frames(Algorithm.BLAKE3), b"data") == length + expected + b"data"


def test_stamp_is_accepted_once_and_only_while_recent():
    now = 1000.0
    stamps = Stamps(lambda: now)
    stamp = new_stamp(now)
    stamps.take(stamp)
    for _ in range(5):
        with pytest.raises(Forged):
            stamps.take(stamp)
        now += WINDOW / 2
    for late in (new_stamp(now - 1.1 * WINDOW), new_stamp(now + 1.1 * WINDOW), "nan-x", "", "x"):
        with pytest.raises(Forged):
            stamps.take(late)


@pytest.mark.anyio
async def test_only_members_are_answered(cluster, put, caplog):
    """The signature must be for this node, this request and the present time, and is accepted once."""
    blob = await put(cluster["a"], b"secret", name=NAME)
    node = cluster["b"]
    path = f"/blobs/{blob.name}?size=6&start=0&length=6"

    def headers(secret: bytes = SECRET, method: str = "GET", to: str = "b", path: str = path, at: str = ""):
        stamp = at or new_stamp(__import__("time").time())
        signature = Signature(secret, method, path, "a", to, stamp).of_request()
        return {
            "x-bleepstore-node": "a",
            "x-bleepstore-stamp": stamp,
            "x-bleepstore-signature": signature,
        }

    async with httpx.AsyncClient(base_url=f"http://{node.membership.me.address}") as client:
        good = headers()
        assert (await client.get(path, headers=good)).status_code in (200, 404)
        for wrong in (
            good,  # again
            {},
            {"x-forwarded-for": "192.0.2.7"},
            headers(b"another secret"),
            headers(method="DELETE"),
            headers(to="c"),
            headers(path="/in-flight"),
            headers(at="1.0-x"),
        ):
            reply = await client.get(path, headers=wrong)
            assert reply.status_code == 403
            assert reply.content == b""
    assert "(from 127.0.0.1)" in caplog.text
    assert "192.0.2.7" not in caplog.text


@pytest.mark.anyio
@pytest.mark.parametrize("name", ["../../store-id", "x", "0" * 31, "0" * 33, "0" * 30 + "/0", "", "%2e%2e"])
async def test_invalid_blob_names_are_refused(cluster, name):
    from bleepstore.storage import StorageFault

    client = cluster["a"].files.client
    with pytest.raises(StorageFault):
        await client.ask(cluster["b"].membership.me, "DELETE", f"/blobs/{name}")
    assert (cluster["b"].root / "store-id").exists()


@pytest.mark.anyio
async def test_closed_client_keeps_no_connection(cluster):
    client = cluster["a"].files.client
    other = cluster["b"].membership.me
    for kept in (1, 0):
        await client.ask(other, "GET", "/in-flight")
        assert sum(map(len, client._idle.values())) == kept
        client.close()


@pytest.mark.anyio
@pytest.mark.parametrize(
    "anyio_backend", ["asyncio", ("asyncio", {"use_uvloop": True})], ids=["asyncio", "uvloop"]
)
@pytest.mark.parametrize("uses_tls", [False, True], ids=["plain", "tls"])
async def test_concurrent_transfers_do_not_mix_in_the_shared_read_buffer(tmp_path, put, read, uses_tls):
    cluster = Cluster(tmp_path)
    await cluster.add("a", "b", tls=Authority.issue(tmp_path) if uses_tls else None)

    async def write_and_read(seed: int) -> None:
        data = random.Random(seed).randbytes(10 * FRAME + seed)
        blob = await put(cluster["a"], data)
        cluster["a"].path(blob).unlink()
        assert await read(cluster["a"], blob) == data

    await asyncio.gather(*map(write_and_read, range(3)))
    await cluster.stop()


@pytest.mark.anyio
async def test_nodes_with_tls_refuse_plain_connections_and_unknown_certificates(tmp_path, put, read):
    cluster = Cluster(tmp_path)
    one = tmp_path / "one"
    another = tmp_path / "another"
    one.mkdir()
    another.mkdir()
    await cluster.add("a", "b", tls=Authority.issue(one))
    blob = await put(cluster["a"], bytes(100_000))
    assert cluster.having(blob) == {"a", "b"}
    address = cluster["a"].membership.me.address
    with pytest.raises(httpx.HTTPError):
        async with httpx.AsyncClient() as client:
            await client.get(f"http://{address}/in-flight")
    stranger = Node("c", tmp_path / "c", tls=Authority.issue(another))
    for asking in stranger, Node("c", tmp_path / "c"):
        with pytest.raises(Unavailable):
            await asking.files.client.ask(cluster["a"].membership.me, "GET", "/in-flight")
    await cluster.stop()
