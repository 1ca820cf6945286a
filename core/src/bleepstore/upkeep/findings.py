"""The receiver of findings, and the findings for invalid names of buckets and keys."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from bleepstore.errors import S3Error
from bleepstore.objects.name_rules import check_key, is_bucket_name
from bleepstore.storage import NotMounted, StorageFault
from bleepstore.storage.watched import Skipped

if TYPE_CHECKING:
    from bleepstore.dialects import Dialect

UNREACHABLE = "skipped because no request can address this key in the store's dialect: rename the object"
INVALID_KEY = "this is not a valid key (it must be UTF-8, 1 to 1,024 bytes long)"
INTO_HINT = ": import it separately with --into BUCKET"
NO_RIGHT = "the server's user cannot read this file"
NO_BUCKET_NAME = (
    "a bucket name must have 3 to 63 lowercase letters, digits, dots and hyphens, and must not be reserved"
)


class Findings(Protocol):
    """Receives the results of a comparison."""

    def count_object(self) -> None:
        """Count an object that was checked."""

    def add_finding(self, kind: str, bucket: str, key: str, detail: str, **more: Any) -> None:
        """Record a difference or an error. ``key`` is empty for a bucket. ``more``: fields for programs."""


def is_key(key: str) -> bool:
    try:
        key.encode()
        check_key(key)
    except (UnicodeEncodeError, S3Error):
        return False
    return key != ""


def is_usable(bucket: str, key: str, report: Findings) -> bool:
    """Return whether a key is valid. Report it if not."""
    if is_key(key):
        return True
    report.add_finding("unusable", bucket, key, f"skipped because {INVALID_KEY}")
    return False


def is_reachable(dialect: Dialect | None, bucket: str, key: str, report: Findings) -> bool:
    """Return whether requests can name a key in a store with this dialect. Report it if not."""
    if dialect is None or dialect.stored_key(key) == key:
        return True
    report.add_finding("unusable", bucket, key, UNREACHABLE)
    return False


def is_selected(name: str, only: list[str], report: Findings, hint: str = "") -> bool:
    """Return whether a bucket is selected by ``only`` and has a valid name. Report an invalid name."""
    if only and name not in only:
        return False
    if is_bucket_name(name):
        return True
    report.add_finding("unusable", name, "", f"skipped because this is not a valid bucket name{hint}")
    return False


def skipped_folder(path: str, fault: StorageFault) -> Skipped:
    """The finding for a folder of a watched backend whose scan has failed."""
    cause = str(fault).removeprefix(f"{path.removesuffix('/')}: ")
    return Skipped("unmounted" if isinstance(fault, NotMounted) else "unreadable", path, cause)
