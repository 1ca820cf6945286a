"""The format of encrypted blobs: known answers, any pieces and spans, and changed ciphertext."""

import asyncio
import hashlib
import math
import random

import pytest
from bleepstore.metadata.encryption import BLOCK, Encryption, encrypted_size
from bleepstore.objects.encryption.ciphers import STORED_BLOCK, ObjectKey, primitives
from bleepstore.objects.encryption.customer_keys import CustomerKey
from bleepstore.objects.encryption.encrypted_blobs import DecryptingReader, EncryptingBlob
from bleepstore.storage import Blob, BlobReader, Damaged
from bleepstore.testing.memory import MemoryBackend
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDFExpand
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import rounds

SECRET = bytes(range(32))
NAME = "a" * 32
OTHER_NAME = "b" * 32
TAG_SIZE = 16
KEY = ObjectKey(Encryption("AES256", 1, "key"), SECRET)
DATA = random.Random(0).randbytes(4 * BLOCK)
STORED = KEY.cipher(NAME).encrypt_all(DATA[: 3 * BLOCK])


class Pieces(BlobReader):
    def __init__(self, data, size):
        self.data = data
        self.size = size

    async def __aiter__(self):
        for offset in range(0, len(self.data), self.size):
            yield self.data[offset : offset + self.size]

    async def close(self):
        pass


class Stored:
    """A backend with one blob, which it reads in pieces of a given size and does not check."""

    def __init__(self, data, piece):
        self.data = data
        self.piece = piece

    async def open(self, blob, start, length):
        return Pieces(self.data[start : start + length], self.piece)


def read(stored, start, length, *, size=None, piece=1 << 20):
    async def run():
        blob = Blob(name=NAME, size=size or len(stored))
        reader = await DecryptingReader.open(Stored(stored, piece), KEY.cipher(NAME), blob, start, length)
        return b"".join([plaintext async for plaintext in reader])

    return asyncio.run(run())


def test_primitives_give_the_answers_of_their_standards():
    # RFC 5869, test case 1: the first 32 bytes of its output.
    salt = bytes(range(13))
    info = bytes(range(0xF0, 0xFA))
    expected = "3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf"
    assert primitives().derive(b"\x0b" * 22, salt, info).hex() == expected
    # McGrew and Viega, "The Galois/Counter Mode of Operation", test case 14.
    encrypted = primitives().aes_gcm(bytes(32)).encrypt(bytes(12), bytes(16), b"")
    assert encrypted.hex() == "cea7403d4d606b6e074ec5d3baf39d18d0d1c8a799996bf0265b98b5d48ab919"


def test_encrypted_blob_follows_the_documented_format():
    key = HKDFExpand(SHA256(), 32, f"blob {NAME} ".encode()).derive(SECRET)
    expected = b""
    for number, (block, last) in enumerate(((DATA[:BLOCK], b"\0"), (DATA[BLOCK : BLOCK + 5], b"\1"))):
        encryptor = Cipher(algorithms.AES(key), modes.GCM(number.to_bytes(12, "big"))).encryptor()
        encryptor.authenticate_additional_data(last)
        expected += encryptor.update(block) + encryptor.finalize() + encryptor.tag
    assert KEY.cipher(NAME).encrypt_all(DATA[: BLOCK + 5]) == expected


def test_stored_data_of_format_1_stays_readable():
    ciphertext = bytes.fromhex("67e9dcffcb2f38226643c4080436a70573ad24969d439a7636fd")
    assert KEY.cipher(NAME).decrypt_all(ciphertext) == b"BleepStore"

    with_context = ObjectKey(Encryption("aws:kms", 1, "key", context="eyJhIjoiMSJ9"), SECRET)
    ciphertext = bytes.fromhex("3a3082180fa133b81ddc6e6150ba92d693113a4963fa954f4e53")
    assert with_context.cipher(NAME).decrypt_all(ciphertext) == b"BleepStore"

    customer = Encryption("SSE-C", 1, salt="00" * 16, key_check="5b65c4e86119ed29b47b7cd9745ac5aa")
    assert CustomerKey(SECRET).opens(customer)
    secret = CustomerKey(SECRET).secret(customer)
    assert hashlib.sha256(secret).hexdigest()[:32] == "02c7c0055156c7c3c155acab75b61d1f"


@settings(max_examples=rounds(12, 60))
@given(
    st.lists(st.sampled_from([0, 1, 1000, BLOCK - 1, BLOCK, BLOCK + 1, 2 * BLOCK]), min_size=1, max_size=5)
)
def test_write_in_any_pieces_stores_the_same_bytes(sizes):
    data = (DATA * 3)[: sum(sizes)]

    async def write():
        storage = MemoryBackend()
        offset = 0
        await storage.start("store", fresh=True)
        staged = await EncryptingBlob.stage(storage, KEY, NAME, None)
        for size in sizes:
            await staged.write(data[offset : offset + size])
            offset += size
        return await staged.publish(), storage.memory.blobs[NAME]

    blob, stored = asyncio.run(write())
    assert len(stored) == encrypted_size(len(data))
    assert blob.size == len(data)
    assert stored == (KEY.cipher(NAME).encrypt_all(data) if data else b"")


@given(st.data(), st.sampled_from([1, BLOCK, BLOCK + 1, 3 * BLOCK]), st.sampled_from([999, BLOCK, 1 << 20]))
def test_read_of_any_span_in_any_pieces_returns_its_bytes(data, size, piece):
    start = data.draw(st.integers(0, size - 1))
    length = data.draw(st.integers(1, size - start))
    stored = KEY.cipher(NAME).encrypt_all(DATA[:size])
    assert read(stored, start, length, piece=piece) == DATA[start : start + length]


def flipped(offset):
    return STORED[:offset] + bytes([STORED[offset] ^ 1]) + STORED[offset + 1 :]


def blocks(*numbers):
    return b"".join(STORED[number * STORED_BLOCK : (number + 1) * STORED_BLOCK] for number in numbers)


CHANGED = {
    "flipped first byte": flipped(0),
    "flipped tag": flipped(STORED_BLOCK - 1),
    "flipped last byte": flipped(len(STORED) - 1),
    "cut after a block": blocks(0, 1),
    "cut in a block": STORED[:-1],
    "cut in a tag": blocks(0, 1) + STORED[2 * STORED_BLOCK :][:17],
    "swapped blocks": blocks(1, 0, 2),
    "repeated block": blocks(0, 0, 2),
    "appended block": blocks(0, 1, 2, 2),
    "another blob": KEY.cipher(OTHER_NAME).encrypt_all(DATA[: 3 * BLOCK]),
    "another key": ObjectKey(KEY.encryption, bytes(32)).cipher(NAME).encrypt_all(DATA[: 3 * BLOCK]),
    "another context": ObjectKey(Encryption("aws:kms", context="e30="), SECRET)
    .cipher(NAME)
    .encrypt_all(DATA),
}


@pytest.mark.parametrize("change", CHANGED)
def test_changed_ciphertext_is_refused_even_if_the_metadata_has_its_size(change):
    stored = CHANGED[change]
    block_count = math.ceil(len(stored) / STORED_BLOCK)
    plaintext_size = len(stored) - TAG_SIZE * block_count

    with pytest.raises(Damaged):
        KEY.cipher(NAME).decrypt_all(stored)
    with pytest.raises(Damaged):
        read(stored, 0, plaintext_size)


def test_blob_that_ends_early_is_refused():
    with pytest.raises(Damaged, match="truncated"):
        read(STORED[:-1], 0, 3 * BLOCK, size=len(STORED))


def test_damage_that_the_backend_reports_after_its_last_piece_is_raised(monkeypatch):
    async def pieces(self):
        yield self.data
        raise Damaged("noticed at the end")

    monkeypatch.setattr(Pieces, "__aiter__", pieces)
    with pytest.raises(Damaged, match="at the end"):
        read(STORED, 0, 3 * BLOCK)


@pytest.mark.parametrize(
    "piece", [15, STORED_BLOCK - 1, STORED_BLOCK, STORED_BLOCK + 1, 2 * STORED_BLOCK + 8]
)
def test_pieces_that_end_at_or_in_a_tag_return_the_bytes(piece):
    data = DATA[: 2 * BLOCK + 5]
    stored = KEY.cipher(NAME).encrypt_all(data)
    assert read(stored, 0, len(data), piece=piece) == data


def test_no_byte_of_a_changed_block_is_yielded():
    stored = flipped(STORED_BLOCK + 5)
    received = []

    async def run():
        blob = Blob(name=NAME, size=len(stored))
        reader = await DecryptingReader.open(Stored(stored, 999), KEY.cipher(NAME), blob, 0, 3 * BLOCK)
        async for piece in reader:
            received.append(piece)

    with pytest.raises(Damaged):
        asyncio.run(run())
    assert b"".join(received) == DATA[:BLOCK]
