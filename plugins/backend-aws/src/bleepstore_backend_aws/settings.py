"""The settings of the backend and of the key provider."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar, Literal

from bleepstore.secret import Secret
from bleepstore.settings import REQUIRED, Duration, setting


@dataclass(frozen=True, slots=True, kw_only=True)
class AwsSettings:
    """Section ``storage.aws``. The README describes where credentials come from."""

    PATH: ClassVar[str] = "storage.aws"
    """The name of the section in errors."""

    bucket: str = setting(REQUIRED, "The bucket in which objects are stored. It must exist.")
    region: str = setting("", "Region of the bucket; by default the one that AWS's own tools use.")
    endpoint_url: str = setting("", "URL of the service, if it is not AWS.")
    prefix: str = setting("", "Prefix of all keys in the bucket; an object has the key PREFIX/BUCKET/KEY.")
    profile: str = setting("", "Profile in ~/.aws/config with credentials and region.")
    addressing: Literal["auto", "path", "virtual"] = setting(
        "auto",
        "Bucket in the 'path' of URLs, or in the host ('virtual'). 'auto': 'path' if endpoint_url is set.",
    )
    conditions: Literal["upstream", "single_writer"] = setting(
        "upstream",
        "'upstream': start only if the service honours preconditions. 'single_writer': before a write whose "
        "precondition the service ignores, read the object; safe only if one process alone writes there.",
    )
    threads: int = setting(32, "Maximum number of calls to the service at the same time.")
    part_mib: int = setting(
        8, "Smallest part of an upload in MiB, at least 5; parts of large objects are larger."
    )
    memory_mib: int = setting(
        32, "MiB of memory for the bodies of all writes together; the rest goes to temporary files."
    )
    spool_dir: Path | None = setting(
        None, "Folder of these temporary files, which have no names; by default $TMPDIR."
    )
    attempts: int = setting(3, "Maximum number of attempts of a call that fails.")
    timeout: int = setting(5, "Timeout of one attempt in seconds: how long the service may send nothing.")

    @property
    def connect_timeout(self) -> int:
        """The seconds to wait for a connection. The HTTP library also applies them while it sends a body."""
        return 3


@dataclass(frozen=True, slots=True, kw_only=True)
class AwsBackupSettings(AwsSettings):
    """Section ``backup.aws``."""

    PATH: ClassVar[str] = "backup.aws"

    conditions: Literal["upstream", "single_writer"] = setting(
        "upstream",
        "'upstream': write only if the service honours If-None-Match. 'single_writer': look for each file "
        "before it is written; safe only if one server alone writes there.",
    )
    timeout: int = setting(
        60, "Timeout of one attempt in seconds: how long the service may send or take nothing."
    )
    access_key: str | None = setting(
        None, "Access key id. By default, credentials come from the same places as for AWS's own tools."
    )
    secret_key: Secret | None = setting(None, "Secret access key.")
    ca_file: Path | None = setting(None, "PEM file with the authorities that sign the service's certificate.")
    server_side_encryption: Literal["none", "AES256", "aws:kms", "aws:kms:dsse"] = setting(
        "none", "The header x-amz-server-side-encryption of each write, if the bucket's policy demands it."
    )
    kms_key_id: str = setting("", "With aws:kms: the ARN of the key, as in the bucket's policy.")

    def __post_init__(self) -> None:
        """Validate the settings. Raises ValueError."""
        _check_access(self)
        if self.kms_key_id and not self.server_side_encryption.startswith("aws:kms"):
            raise ValueError("kms_key_id: set server_side_encryption to aws:kms too")
        if not re.fullmatch(r"[!-~]*", self.kms_key_id):
            raise ValueError("kms_key_id: expected the id, alias or ARN of a key")
        if self.ca_file is not None and self.endpoint_url.startswith("http://"):
            raise ValueError("ca_file: has no effect, because endpoint_url does not begin with https://")

    @property
    def connect_timeout(self) -> int:
        """The seconds to wait for a connection.

        Parallel uploads on a slow uplink stall each other for many seconds.
        """
        return self.timeout


@dataclass(frozen=True, slots=True, kw_only=True)
class AwsKmsSettings:
    """Section ``encryption.aws``: AWS Key Management Service."""

    region: str = setting("", "Region of the keys; by default the one that AWS's own tools use.")
    endpoint_url: str = setting("", "URL of the service, such as a VPC endpoint.")
    profile: str = setting("", "Profile in ~/.aws/config with credentials and region.")
    access_key: str | None = setting(
        None, "Access key id. By default, credentials come from the same places as for AWS's own tools."
    )
    secret_key: Secret | None = setting(None, "Secret access key.")
    timeout: Duration = setting(Duration(10_000), "How long a call may take, including one retry.")

    def __post_init__(self) -> None:
        """Validate the settings. Raises ValueError."""
        _check_access(self)


def _check_access(section: AwsBackupSettings | AwsKmsSettings) -> None:
    if section.endpoint_url and not re.fullmatch(r"https?://[^\s@/][^\s@]*", section.endpoint_url):
        raise ValueError("endpoint_url: expected an http:// or https:// address without a password")
    if bool(section.access_key) != bool(section.secret_key):
        raise ValueError("set access_key and secret_key together")
    if section.timeout <= 0:
        raise ValueError("timeout: must be longer than 0s")
