"""The properties of an object: as a page shows them, and as headers that keep them in a copy."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime

from bleepstore.client import Client, ClientError, Object

from bleepstore_console.client_calls import suppress_error

SYSTEM_METADATA = {
    "content-type": "Content type",
    "cache-control": "Cache-Control",
    "content-disposition": "Content-Disposition",
    "content-encoding": "Content-Encoding",
    "content-language": "Content-Language",
    "expires": "Expires",
}
"""Headers that are stored with an object and can be changed, with the names that people see."""
CHECKSUM = "x-amz-checksum-"
LOCK_MODE = "x-amz-object-lock-mode"
LOCK_END = "x-amz-object-lock-retain-until-date"
LEGAL_HOLD = "x-amz-object-lock-legal-hold"
REDIRECT = "x-amz-website-redirect-location"
ENCRYPTION = "x-amz-server-side-encryption"
KMS_KEY = f"{ENCRYPTION}-aws-kms-key-id"
REPLICATION_STATUSES = {
    "PENDING": "Waits to be copied",
    "COMPLETED": "Copied",
    "FAILED": "Could not be copied",
    "REPLICA": "A copy from another bucket",
}
GRANT_HEADERS = {
    "FULL_CONTROL": "x-amz-grant-full-control",
    "READ": "x-amz-grant-read",
    "READ_ACP": "x-amz-grant-read-acp",
    "WRITE_ACP": "x-amz-grant-write-acp",
}
Grant = tuple[str, str, str]
"""``id`` or ``uri``, the grantee, and the permission."""


class Properties:
    """The headers of an object."""

    def __init__(self, found: Object) -> None:
        self._headers = found.headers
        self.system = {name: self._headers.get(name, "") for name in SYSTEM_METADATA}
        self.metadata = dict(found.metadata)
        self.is_held = self._headers.get(LEGAL_HOLD) == "ON"

    @property
    def encryption(self) -> str:
        """The kind of encryption and its KMS key, or ``""`` if the object is not encrypted."""
        algorithm = self._headers.get(ENCRYPTION, "")
        key = self._headers.get(KMS_KEY)
        return {"AES256": "SSE-S3", "aws:kms": "SSE-KMS"}.get(algorithm, algorithm) + (
            f", {key}" if key else ""
        )

    @property
    def replication(self) -> str:
        """The replication status in words. Empty if the version has none."""
        status = self._headers.get("x-amz-replication-status", "")
        return f"{REPLICATION_STATUSES[status]} ({status})" if status in REPLICATION_STATUSES else status

    @property
    def checksums(self) -> dict[str, str]:
        """The checksums in Base64, by algorithm."""
        return {
            name.removeprefix(CHECKSUM).upper(): text
            for name, text in self._headers.items()
            if name.startswith(CHECKSUM) and name != f"{CHECKSUM}type"
        }

    @property
    def locked_until(self) -> datetime | None:
        """The end of the retention, if it is in the future."""
        text = self._headers.get(LOCK_END)
        end = datetime.fromisoformat(text) if text else None
        return end if end and end > datetime.now(UTC) else None

    @property
    def expires_at(self) -> datetime | None:
        """The time from which a lifecycle rule deletes the object, if the server names one."""
        date = re.search(r'expiry-date="([^"]+)"', self._headers.get("x-amz-expiration", ""))
        try:
            return parsedate_to_datetime(date[1]) if date else None
        except ValueError:
            return None

    @property
    def lock_mode(self) -> str:
        """The retention mode: ``GOVERNANCE``, ``COMPLIANCE`` or ``""``."""
        return self._headers.get(LOCK_MODE, "")

    def metadata_headers(self) -> dict[str, str]:
        """Request headers for the metadata, which only CopyObject copies automatically."""
        headers = {name: text for name, text in self.system.items() if text}
        return headers | {f"x-amz-meta-{name}": text for name, text in self.metadata.items()}

    def encryption_headers(self) -> dict[str, str]:
        """Request headers for a copy with the same encryption. Without them it gets its bucket's default."""
        names = (ENCRYPTION, KMS_KEY, f"{ENCRYPTION}-bucket-key-enabled")
        return {name: self._headers[name] for name in names if name in self._headers}

    def for_unlocked_copy(self) -> dict[str, str]:
        """Request headers for the storage class, the encryption and the redirect, which S3 does not copy."""
        headers = {"x-amz-storage-class": self._headers.get("x-amz-storage-class", "STANDARD")}
        headers |= self.encryption_headers()
        if REDIRECT in self._headers:
            headers[REDIRECT] = self._headers[REDIRECT]
        return headers

    def for_copy(self) -> dict[str, str]:
        """The same as :meth:`for_unlocked_copy`, with the retention and the legal hold."""
        headers = self.for_unlocked_copy()
        kept = (LOCK_MODE, LOCK_END) if self.locked_until else ()
        headers |= {name: self._headers[name] for name in kept if name in self._headers}
        return {**headers, LEGAL_HOLD: "ON"} if self.is_held else headers


def _version(version: str | None) -> Mapping[str, str]:
    return {"versionId": version} if version else {}


async def unreadable_locks(client: Client, bucket: str, head: Object, version: str | None) -> list[str]:
    """The labels of the locks that cannot be read. HeadObject omits these as if they were not set."""
    if not head.version:  # locks need versioning
        return []
    labels = []
    for label, resource, header in (
        ("Lock", "retention", LOCK_MODE),
        ("Legal hold", "legal-hold", LEGAL_HOLD),
    ):
        if header in head.headers:
            continue
        try:
            reply = await client.request("GET", f"/{bucket}/{head.key}", {resource: "", **_version(version)})
            await reply.aclose()
        except ClientError as error:
            has_no_lock = error.status in (400, 404, 501)
            if not has_no_lock:
                labels.append(label)
    return labels


async def read_tags(
    client: Client, bucket: str, key: str, version: str | None = None
) -> list[tuple[str, str]] | None:
    """Names and values; ``None`` if the person may not read them, or the server has no tags."""
    with suppress_error(403, 404):
        return await get_tags(client, bucket, key, version)
    return None


async def get_tags(
    client: Client, bucket: str, key: str, version: str | None = None
) -> list[tuple[str, str]] | None:
    """Names and values; ``None`` if the server has no tags. Raises ClientError."""
    with suppress_error(501):
        root = await client.document("GET", f"/{bucket}/{key}", {"tagging": "", **_version(version)})
        tags = root.iterfind("{*}TagSet/{*}Tag")
        return [(tag.findtext("{*}Key") or "", tag.findtext("{*}Value") or "") for tag in tags]
    return None


async def read_grants(
    client: Client, bucket: str, key: str, version: str | None = None
) -> tuple[str, list[Grant]]:
    """The owner's id, and the grants of the ACL. Raises ClientError."""
    with suppress_error(501):
        root = await client.document("GET", f"/{bucket}/{key}", {"acl": "", **_version(version)})
        grants = []
        for grant in root.iterfind("{*}AccessControlList/{*}Grant"):
            uri = grant.findtext("{*}Grantee/{*}URI")
            name = grant.findtext("{*}Grantee/{*}ID")
            permission = grant.findtext("{*}Permission") or ""
            grants.append(("uri", uri, permission) if uri else ("id", name or "", permission))
        return root.findtext("{*}Owner/{*}ID") or "", grants
    return "", []


async def acl_headers(client: Client, bucket: str, key: str, version: str | None = None) -> dict[str, str]:
    """Request headers that give a copy the ACL of an object. There are none for the default ACL.

    Raises ClientError if the person may not read the ACL.
    """
    owner, grants = await read_grants(client, bucket, key, version)
    if grants in ([], [("id", owner, "FULL_CONTROL")]):
        return {}
    headers: dict[str, list[str]] = {}
    for kind, name, permission in grants:
        if permission in GRANT_HEADERS:
            headers.setdefault(GRANT_HEADERS[permission], []).append(f'{kind}="{name}"')
    return {name: ", ".join(grantees) for name, grantees in headers.items()}
