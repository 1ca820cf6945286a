"""The encryption of the files of a backup target."""

import random

import pytest
from bleepstore.metadata.encryption import BLOCK, TAG
from bleepstore.storage import Damaged
from bleepstore_backup.targets.encryption import (
    HEADER,
    Decryptor,
    LaterFormat,
    OtherKey,
    encrypt_pieces,
    encrypted_size,
)

pytestmark = pytest.mark.anyio
KEY = bytes(range(32))
OTHER = bytes(32)
NAME = "points/0000000001"
STORED = BLOCK + TAG
DATA = random.Random(0).randbytes(3 * BLOCK + 1)


async def pieces(data, size=1 << 30):
    yield b""
    for at in range(0, len(data), size):
        yield data[at : at + size]


async def encrypt(data, size=1 << 30):
    return b"".join([piece async for piece in encrypt_pieces(KEY, NAME, pieces(data, size))])


async def decrypt(file, size=1 << 30, *, keys=(KEY,), name=NAME):
    return b"".join([piece async for piece in Decryptor(keys, name).plain(pieces(file, size))])


async def test_sizes_around_the_block_size_are_read_in_any_pieces():
    for size in (1, BLOCK - 1, BLOCK, BLOCK + 1, 2 * BLOCK, 3 * BLOCK + 1):
        for piece in (5000, BLOCK, STORED, HEADER + STORED, 1 << 30):
            file = await encrypt(DATA[:size], piece)
            assert len(file) == encrypted_size(size)
            assert await decrypt(file, piece) == DATA[:size]
    assert await decrypt(await encrypt(b"abc", 1), 1) == b"abc"


async def test_same_bytes_give_another_file_each_time():
    first = await encrypt(DATA[:100])
    second = await encrypt(DATA[:100])
    assert first[HEADER : HEADER + 16] != second[HEADER : HEADER + 16] != DATA[:16]


async def test_each_changed_byte_is_found():
    file = await encrypt(DATA[:40])
    for at in range(len(file)):
        with pytest.raises(Damaged, match=NAME):
            await decrypt(file[:at] + bytes([file[at] ^ 1]) + file[at + 1 :])


async def test_cut_extended_and_reordered_files_are_refused():
    file = await encrypt(DATA[: 3 * BLOCK])
    first, second, third = (file[at : at + STORED] for at in range(HEADER, len(file), STORED))
    ends = (0, 3, HEADER - 1, HEADER, HEADER + TAG, HEADER + STORED, HEADER + 2 * STORED, len(file) - 1)
    header = file[:HEADER]
    others = (file + b"\0", file + third, header + second + first + third, header + first + third)
    for changed in (*(file[:end] for end in ends), *others, header + (await encrypt(DATA))[HEADER:]):
        with pytest.raises(Damaged, match=NAME):
            await decrypt(changed)


async def test_no_byte_of_a_changed_block_is_passed_on():
    file = bytearray(await encrypt(DATA))
    passed = bytearray()
    file[HEADER + STORED] ^= 1

    async def read():
        async for piece in Decryptor([KEY], NAME).plain(pieces(bytes(file), STORED)):
            passed.extend(piece)

    with pytest.raises(Damaged):
        await read()
    assert passed == DATA[:BLOCK]


async def test_file_with_the_name_of_another_is_refused():
    with pytest.raises(Damaged, match="points/0000000002 was modified"):
        await decrypt(await encrypt(b"abc"), name="points/0000000002")


async def test_key_is_chosen_by_its_fingerprint():
    assert await decrypt(await encrypt(b"abc"), keys=(OTHER, KEY)) == b"abc"
    with pytest.raises(OtherKey):
        await decrypt(await encrypt(b"abc"), keys=(OTHER,))


async def test_later_format_is_named():
    with pytest.raises(LaterFormat, match="has format 2, but this release reads 1"):
        await decrypt(b"BSB\2" + (await encrypt(b"abc"))[4:])
