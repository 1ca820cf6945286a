"""Notices that the files of BleepStore were replaced while the server runs, as by ``pip install --upgrade``.

Handlers and background tasks are imported at their first use. After an upgrade they would be those of another
release, so :func:`import_at_first_use` refuses them, and ``bleepstore status`` asks for a restart.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache
from importlib import import_module
from pathlib import Path
from types import ModuleType

import bleepstore
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.problems import Problem

UPGRADED = "The server was upgraded, and must be restarted for this operation."
"""``bleepstore status`` recognizes this message, also from a server of another release."""
RESTART_NEEDED = Problem(
    kind="restart-needed",
    severity="critical",
    text="BleepStore was upgraded or removed while the server was running. Operations and background tasks "
    "that it has not used since startup will fail.",
    remedy="Restart the server.",
)


def _stamp() -> tuple[int, int] | None:
    """The time and size of one file. An installer writes all files again, even if the version is the same."""
    try:
        status = Path(bleepstore.__file__).stat()
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size


_AT_START = _stamp()


@cache
def import_at_first_use(name: str) -> ModuleType:
    """Import a module if it belongs to the running release. Raises S3Error ServiceUnavailable."""
    refuse_if_replaced()
    try:
        return import_module(name)
    except OSError as error:  # for example, all descriptors are in use
        message = f"The server cannot load the code for this operation: {error.strerror}. Try again."
        raise S3Error("ServiceUnavailable", message) from error
    finally:
        refuse_if_replaced()  # the upgrade may have begun during the import


def is_replaced() -> bool:
    return _stamp() != _AT_START


def refuse_if_replaced() -> None:
    """Raise S3Error ServiceUnavailable after an upgrade."""
    if is_replaced():
        raise S3Error("ServiceUnavailable", UPGRADED)


async def find_replaced_code(services: Services) -> Iterable[Problem]:
    return (RESTART_NEEDED,) if is_replaced() else ()
