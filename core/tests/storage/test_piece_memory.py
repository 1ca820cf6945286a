import ctypes

import pytest
from bleepstore.storage.piece_memory import PieceMemory


@pytest.mark.parametrize("size", [64 * 1024, (1 << 20) + 1, 4 << 20])
def test_piece_is_taken_without_a_copy(size):
    memory = PieceMemory(size)
    memory.append(b"begun")
    memory.free()[:] = b"x" * (size - 5)
    lent = ctypes.c_char.from_buffer(memory.free().obj)
    address = ctypes.addressof(lent)
    del lent
    memory.filled = size

    piece = memory.take()

    assert piece == b"begun" + b"x" * (size - 5)
    assert id(piece) + bytes.__basicsize__ - 1 == address


def test_piece_that_is_not_full_cannot_be_taken():
    memory = PieceMemory(100)
    memory.append(b"begun")
    with pytest.raises(ValueError, match="5 of 100"):
        memory.take()
