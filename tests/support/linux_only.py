"""Markers for tests of something that only Linux has. Each looks for the capability, not for the system."""

import os
import resource
from pathlib import Path

import pytest


def _needs(what: str, *, is_present: bool) -> pytest.MarkDecorator:
    return pytest.mark.skipif(not is_present, reason=f"only Linux has {what}")


def _has_proc() -> bool:
    try:
        Path("/proc/self/stat").read_bytes()
        return any(Path("/proc/self/fd").iterdir())
    except OSError:
        return False


needs_proc = _needs("/proc", is_present=_has_proc())
needs_fadvise = _needs("posix_fadvise", is_present=hasattr(os, "posix_fadvise"))
needs_prlimit = _needs("prlimit", is_present=hasattr(resource, "prlimit"))
needs_xattr = _needs("os.setxattr", is_present=hasattr(os, "setxattr"))
