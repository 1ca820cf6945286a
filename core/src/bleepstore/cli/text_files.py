"""Reads small text files that options name, such as secrets and policies."""

from __future__ import annotations

import sys
from pathlib import Path

from bleepstore.terminal import CommandFailed
from bleepstore.user_input.byte_order_marks import decode_text

STANDARD_INPUT = "-"
MAX_BYTES = 256 * 1024


def read_text(name: str) -> str:
    """The text of a file or of standard input. Errors show no part of it. Raises CommandFailed, OSError."""
    if name == STANDARD_INPUT:
        name = "standard input"
        content = b"" if sys.stdin is None else sys.stdin.buffer.read(MAX_BYTES + 1)
    else:
        with Path(name).open("rb") as file:
            content = file.read(MAX_BYTES + 1)
    if len(content) > MAX_BYTES:
        raise CommandFailed(f"{name} is larger than {MAX_BYTES} bytes")
    try:
        return decode_text(content)
    except UnicodeDecodeError:
        raise CommandFailed(f"{name} is neither UTF-8 nor UTF-16 with a byte order mark") from None
