"""The width of the terminal without ``shutil``, which imports three compression libraries."""

from __future__ import annotations

import contextlib
import os
import sys


def terminal_width() -> int:
    """Columns by ``COLUMNS``, else of standard output, else 80."""
    with contextlib.suppress(KeyError, ValueError):
        if (configured := int(os.environ["COLUMNS"])) > 0:
            return configured
    with contextlib.suppress(OSError, ValueError):
        if sys.__stdout__ is not None:
            return os.get_terminal_size(sys.__stdout__.fileno()).columns or 80
    return 80
