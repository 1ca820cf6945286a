"""Memory that system calls fill and that then becomes ``bytes``, without being cleared or copied.

To clear or copy a megabyte takes about as long as to read it from a socket or from the page cache.
"""

from __future__ import annotations

import ctypes
import io

_allocate = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_char_p, ctypes.c_ssize_t)(
    ("PyBytes_FromStringAndSize", ctypes.pythonapi)
)
"""The function returns uninitialized bytes for ``None``: https://docs.python.org/3/c-api/bytes.html"""


class PieceMemory:
    """Memory for ``size`` bytes. Write to :meth:`free`, and add the number of bytes to ``filled``.

    This works because ``BytesIO`` keeps its content in a ``bytes`` object, which ``getbuffer`` makes writable
    and ``getvalue`` returns.
    """

    __slots__ = ("_content", "_view", "filled", "size")

    def __init__(self, size: int) -> None:
        self.size = size
        self.filled = 0
        self._content = io.BytesIO(_allocate(None, size))
        self._view = self._content.getbuffer()

    def append(self, data: bytes) -> None:
        """Copy ``data`` to the free part."""
        end = self.filled + len(data)
        self._view[self.filled : end] = data
        self.filled = end

    def free(self) -> memoryview:
        """The part that is not filled yet. Do not read it: it contains earlier data of this process."""
        return self._view[self.filled :]

    def __len__(self) -> int:
        return self.size

    def take(self) -> bytes:
        """Return the piece. Raises ValueError if it is not full.

        While a view of :meth:`free` exists, the bytes are copied.
        """
        if self.filled != self.size:
            raise ValueError(f"only {self.filled} of {self.size} bytes are filled")
        self._view.release()
        return self._content.getvalue()
