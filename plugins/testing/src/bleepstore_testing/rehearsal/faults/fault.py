"""A fault as a value: the requests that it selects, and its effects."""

from __future__ import annotations

from dataclasses import dataclass

LISTINGS = frozenset(
    {"ListBuckets", "ListMultipartUploads", "ListObjectVersions", "ListObjects", "ListObjectsV2", "ListParts"}
)
"""The operations to which ``page_size`` applies."""
WITH_PREFIX = LISTINGS - {"ListBuckets", "ListParts"}
"""The operations whose prefix is compared with ``key``."""
ERROR_IN_BODY = frozenset({"CompleteMultipartUpload", "CopyObject", "UploadPartCopy"})
"""The operations that can answer 200 with an error document."""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class Fault:
    """The members of CreateFault. ``None`` selects any request, or has no effect."""

    operation: tuple[str, ...] | None = None
    """Current names; aliases were replaced."""
    bucket: str | None = None
    key: str | None = None
    user: str | None = None
    times: int | None = None
    skip: int = 0
    share: float | None = None
    seed: int = 0
    error: str | None = None
    message: str | None = None
    when: str = "before"
    """``before``, ``after`` or ``body``. If ``disconnect`` is set, it has the same value."""
    disconnect: str | None = None
    truncate: int | None = None
    stall: int | None = None
    corrupt: int | None = None
    delay: float | None = None
    bandwidth: float | None = None
    page_size: int | None = None
    hold: bool = False

    @property
    def damages_replies(self) -> bool:
        return (self.truncate, self.stall, self.corrupt) != (None, None, None)

    def applies_to(self, operation: str) -> bool:
        """Whether the operation is selected, and the effects are possible for it."""
        return (
            (self.operation is None or operation in self.operation)
            and (self.page_size is None or operation in LISTINGS)
            and (self.when != "body" or operation in ERROR_IN_BODY)
        )

    def fails_keys_of(self, operation: str) -> bool:
        """Whether the error is for single keys in the request, and not for the whole request."""
        return (
            operation == "DeleteObjects"
            and self.key is not None
            and self.error is not None
            and self.when == "before"
        )
