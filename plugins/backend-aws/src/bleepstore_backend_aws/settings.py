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
    """The settings that a gateway and a backup target have in common."""

    PATH: ClassVar[str] = "storage.aws"
    """The name of the section in errors."""

    bucket: str = setting(REQUIRED, "The bucket in which objects are stored. It must exist.")
    region: str = setting("", "Region of the bucket. Defaults to the region that the AWS CLI would use.")
    endpoint_url: str = setting("", "URL of the service, if it is not AWS.")
    prefix: str = setting("", "Prefix of all keys in the bucket; an object has the key PREFIX/BUCKET/KEY.")
    profile: str = setting("", "Profile in ~/.aws/config with credentials and region.")
    addressing: Literal["auto", "path", "virtual"] = setting(
        "auto",
        "Where URLs carry the bucket name: in the path ('path') or the host name ('virtual'). 'auto' uses "
        "'path' if endpoint_url is set.",
    )
    conditions: Literal["upstream", "single_writer"] = setting(
        "upstream",
        "'upstream': start only if the service honors preconditions. 'single_writer': if the service ignores "
        "a precondition, read the object before writing it; safe only if a single process writes there.",
    )
    threads: int = setting(32, "Maximum number of concurrent calls to the service.")
    part_mib: int = setting(8, "Minimum upload part size in MiB, at least 5. Large objects use larger parts.")
    memory_mib: int = setting(
        32, "Total memory for buffering uploads, in MiB. The excess is spooled to temporary files."
    )
    spool_dir: Path | None = setting(
        None, "Folder for the unnamed temporary files that hold spooled uploads. Defaults to $TMPDIR."
    )
    attempts: int = setting(3, "Maximum number of attempts per call.")
    timeout: int = setting(5, "Seconds without data sent or received before an attempt times out.")
    server_side_encryption: Literal["none", "AES256", "aws:kms", "aws:kms:dsse"] = setting(
        "none",
        "Value of the x-amz-server-side-encryption header on each write, if the bucket policy requires it.",
    )
    kms_key_id: str = setting("", "With aws:kms: the key ARN, as it appears in the bucket policy.")

    def __post_init__(self) -> None:
        """Validate the settings. Raises ValueError."""
        if self.kms_key_id and not self.server_side_encryption.startswith("aws:kms"):
            raise ValueError("kms_key_id: set server_side_encryption to aws:kms too")
        if not re.fullmatch(r"[!-~]*", self.kms_key_id):
            raise ValueError("kms_key_id: expected the id, alias or ARN of a key")


@dataclass(frozen=True, slots=True, kw_only=True)
class AwsGatewaySettings(AwsSettings):
    """Section ``storage.aws``. The README describes where credentials come from."""

    as_bucket: str | None = setting(
        None, "Serve the objects below the prefix in place, as one bucket with this name."
    )
    read_only: bool = setting(False, "With as_bucket: refuse all requests that would change the bucket.")


@dataclass(frozen=True, slots=True, kw_only=True)
class AwsBackupSettings(AwsSettings):
    """Section ``backup.aws``."""

    PATH: ClassVar[str] = "backup.aws"

    conditions: Literal["upstream", "single_writer"] = setting(
        "upstream",
        "'upstream': write only if the service honors If-None-Match. 'single_writer': check whether each "
        "file exists before writing it; safe only if a single server writes there.",
    )
    timeout: int = setting(60, "Seconds without data sent or received before an attempt times out.")
    access_key: str | None = setting(
        None, "Access key id. By default, credentials come from the standard AWS credential chain."
    )
    secret_key: Secret | None = setting(None, "Secret access key.")
    ca_file: Path | None = setting(None, "PEM file with the CA certificates to trust for the service.")

    def __post_init__(self) -> None:
        """Validate the settings. Raises ValueError."""
        _check_access(self)
        AwsSettings.__post_init__(self)
        if self.ca_file is not None and self.endpoint_url.startswith("http://"):
            raise ValueError("ca_file: has no effect, because endpoint_url does not begin with https://")


@dataclass(frozen=True, slots=True, kw_only=True)
class AwsKmsSettings:
    """Section ``encryption.aws``: AWS Key Management Service."""

    region: str = setting("", "Region of the keys. Defaults to the region that the AWS CLI would use.")
    endpoint_url: str = setting("", "URL of the service, such as a VPC endpoint.")
    profile: str = setting("", "Profile in ~/.aws/config with credentials and region.")
    access_key: str | None = setting(
        None, "Access key id. By default, credentials come from the standard AWS credential chain."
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
