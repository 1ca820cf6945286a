"""The settings of the backend."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from bleepstore.settings import REQUIRED, setting

_DEADLINE = 90


@dataclass(frozen=True, slots=True, kw_only=True)
class GcpSettings:
    """Section ``storage.gcp``. The README describes where credentials come from."""

    PATH: ClassVar[str] = "storage.gcp"
    """The name of the section in errors."""

    bucket: str = setting(REQUIRED, "The bucket in which objects are stored. It must exist.")
    project: str = setting("", "Project of the client; by default the project of the credentials.")
    prefix: str = setting("", "Prefix of all names in the bucket; an object has the name PREFIX/BUCKET/KEY.")
    endpoint: str = setting("", "URL of the service, if it is an emulator or a private endpoint.")
    threads: int = setting(32, "Maximum number of calls to the service at the same time.")
    buffer_mib: int = setting(4, "Size of the requests of large uploads in MiB.")
    memory_mib: int = setting(
        16, "If buffers in memory take more MiB than this, each write holds one buffer instead of two."
    )
    timeout: int = setting(5, "Timeout of one attempt in seconds: how long the service may send nothing.")
    deadline: int = setting(6, "Seconds in which a call that fails is retried.")

    @property
    def connect_timeout(self) -> int:
        """The seconds to wait for a connection. The HTTP library also applies them while it sends a body."""
        return 3


@dataclass(frozen=True, slots=True, kw_only=True)
class GcpBackupSettings(GcpSettings):
    """Section ``backup.gcp``."""

    PATH: ClassVar[str] = "backup.gcp"

    timeout: int = setting(
        60, "Timeout of one attempt in seconds: how long the service may send or take nothing."
    )
    deadline: int = setting(
        _DEADLINE, "Seconds in which a call that fails is retried. The default grows with a longer timeout."
    )

    def __post_init__(self) -> None:
        # An attempt that has timed out is retried only if the deadline has not passed.
        if self.deadline == _DEADLINE:
            object.__setattr__(self, "deadline", max(_DEADLINE, self.timeout + 30))

    @property
    def connect_timeout(self) -> int:
        """The seconds to wait for a connection.

        Parallel uploads on a slow uplink stall each other for many seconds.
        """
        return self.timeout
