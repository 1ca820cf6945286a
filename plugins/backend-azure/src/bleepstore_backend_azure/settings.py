"""The settings of the backend."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from bleepstore.settings import REQUIRED, setting


@dataclass(frozen=True, slots=True, kw_only=True)
class AzureSettings:
    """Section ``storage.azure``. The README describes where credentials come from."""

    PATH: ClassVar[str] = "storage.azure"
    """The name of the section in errors."""

    container: str = setting(REQUIRED, "The container in which objects are stored. It must exist.")
    account: str = setting("", "Name of the storage account; by default $AZURE_STORAGE_ACCOUNT.")
    prefix: str = setting(
        "", "Prefix of all names in the container; an object has the name PREFIX/BUCKET/KEY."
    )
    endpoint: str = setting("", "URL of the blob service, if it is an emulator or another Azure cloud.")
    threads: int = setting(32, "Maximum number of calls to the service at the same time.")
    block_mib: int = setting(
        4, "Size of a block in MiB; blocks of large parts are up to five times as large."
    )
    memory_mib: int = setting(
        16, "If blocks in memory take more MiB than this, each write holds one block instead of two."
    )
    attempts: int = setting(3, "Maximum number of attempts of a call that fails.")
    timeout: int = setting(5, "Timeout of one attempt in seconds: how long the service may send nothing.")

    @property
    def connect_timeout(self) -> int:
        """The seconds to wait for a connection. The HTTP library also applies them while it sends a body."""
        return 3


@dataclass(frozen=True, slots=True, kw_only=True)
class AzureBackupSettings(AzureSettings):
    """Section ``backup.azure``."""

    PATH: ClassVar[str] = "backup.azure"

    block_mib: int = setting(
        4, "Size of a block in MiB; a file that would need more than 50,000 has larger ones."
    )
    timeout: int = setting(
        60, "Timeout of one attempt in seconds: how long the service may send or take nothing."
    )

    @property
    def connect_timeout(self) -> int:
        """The seconds to wait for a connection.

        Parallel uploads on a slow uplink stall each other for many seconds.
        """
        return self.timeout
