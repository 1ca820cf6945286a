"""Encrypted bodies of the admin API, compared with minio-py, and the queue for their keys."""

import asyncio
import hashlib
import io
import threading

import pytest
from bleepstore.secret import Secret
from bleepstore_minio_compat.admin import body_encryption
from bleepstore_minio_compat.admin.body_encryption import (
    HEADER,
    MAX_WAITING,
    PIECE,
    TAG,
    BodyKey,
    KeyDerivation,
    derive,
)
from bleepstore_minio_compat.admin.minio_errors import MinioError
from minio import crypto
from urllib3 import HTTPResponse

from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.anyio

SECRET = Secret("the-secret")
KEY = BodyKey(bytes(32), 0, bytes(32))


@pytest.mark.full
@pytest.mark.parametrize(("algorithm", "size"), [(0, 10), (0, PIECE), (1, 2 * PIECE + 1)])
def test_minio_py_decrypts_replies(algorithm, size):
    body = derive(SECRET, bytes(32), algorithm).encrypt(b"x" * size)
    assert crypto.decrypt(HTTPResponse(io.BytesIO(body), preload_content=False), "the-secret") == b"x" * size


async def test_request_of_minio_py_with_several_pieces_is_decrypted():
    body = crypto.encrypt(b"x" * (PIECE + 1), "the-secret")
    assert (await KeyDerivation().key_of(body, SECRET)).decrypt(body) == b"x" * (PIECE + 1)


async def test_fips_form_has_a_key_from_pbkdf2():
    body = BodyKey(bytes(32), 2, hashlib.pbkdf2_hmac("sha256", b"the-secret", bytes(32), 8192)).encrypt(b"{}")
    assert (await KeyDerivation().key_of(body, SECRET)).decrypt(body) == b"{}"


@pytest.mark.parametrize("length", [HEADER + PIECE + TAG, HEADER + PIECE + TAG + 1, HEADER + TAG, HEADER])
def test_cut_body_is_refused(length):
    with pytest.raises(MinioError, match="not encrypted"):
        KEY.decrypt(KEY.encrypt(bytes(2 * PIECE))[:length])


@pytest.mark.parametrize("body", [b"", b"{}", b"x" * 100])
async def test_plain_body_is_refused(body):
    with pytest.raises(MinioError, match="not encrypted"):
        await KeyDerivation().key_of(body, SECRET)


async def test_keys_are_derived_one_at_a_time_and_the_queue_is_bounded(monkeypatch):
    release = threading.Event()
    running = threading.Lock()
    overlaps = []

    def slow_derive(*arguments):
        overlaps.append(running.locked())
        with running:
            release.wait(60)
        return KEY

    monkeypatch.setattr(body_encryption, "derive", slow_derive)
    derivation = KeyDerivation()
    first, *waiting = (asyncio.create_task(derivation.new_key(SECRET)) for _ in range(MAX_WAITING + 1))
    await asyncio.sleep(0)
    first.cancel()
    try:
        with pytest.raises(MinioError, match="SlowDown"):
            await derivation.new_key(SECRET)
    finally:
        release.set()
    assert await asyncio.gather(*waiting) == [KEY] * MAX_WAITING
    assert overlaps == [False] * (MAX_WAITING + 1)


async def test_user_with_a_full_queue_does_not_delay_another(monkeypatch):
    order = []
    all_are_waiting = threading.Event()

    def derive(secret, *_):
        assert all_are_waiting.wait(PATIENCE)
        order.append(secret.reveal())

    monkeypatch.setattr(body_encryption, "derive", derive)
    derivation = KeyDerivation()
    users = ["greedy"] * (MAX_WAITING + 1) + ["other"]
    keys = asyncio.gather(*(derivation.new_key(Secret(user), user) for user in users))
    for _ in range(2):  # each call starts a task, which then asks for its turn
        await asyncio.sleep(0)
    all_are_waiting.set()
    await keys
    assert order.index("other") == 1
