"""The table of the headers and query names that a later S3, MinIO and Tigris add to the requests of S3.

To ignore such a name could run another operation than the client asked for. So each vendor's family of
names is refused, unless a row says that a name works or is harmless. Other names are ignored, as on AWS.

Authority: botocore's model; the sources of mc, minio-go 7.4.1, minio-py 7.2.20 and tigris-boto3-ext 0.8;
https://www.tigrisdata.com/docs/objects/query-metadata/
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING
from bleepstore.s3.other_servers.replica_protocol import REPLICA

AWS = "S3"
MINIO = "MinIO"
TIGRIS = "Tigris"
MINIO_PREFIX = "x-minio-"
TIGRIS_PREFIX = "x-tigris-"
SNOWBALL = "x-amz-meta-snowball-auto-extract"
REPLICATION_STATUS = "x-amz-replication-status"
RENAME_SOURCE = "x-amz-rename-source"
FORCE_CREATE = "x-minio-force-create"
FORCE_DELETE = "x-minio-force-delete"
PUBLIC_LISTING = "x-amz-acl-public-list-objects-enabled"
STORAGE_CLASS = "x-amz-storage-class"
CONSISTENT = frozenset({"x-tigris-cas", "x-tigris-consistent"})
"""With these headers, a cluster reads as with ``x-bleepstore-consistency: strong``."""
NEW_VERSION = frozenset({"PutObject", "CopyObject", "CreateMultipartUpload"})
"""The operations whose ``versionId`` is the id of the new version at MinIO."""

Check = Callable[[Exchange, str], bool]
"""Gets a request and the value of a name, and returns whether the handler may be called."""


class Rule(NamedTuple):
    """A row of the table."""

    vendor: str
    passes: Check
    remedy: str = "Send the request without it."
    is_default: bool = False
    """Whether it is the rule for unknown names, which a plugin of a third party may know."""


def _always(x: Exchange, value: str) -> bool:
    return True


def _never(x: Exchange, value: str) -> bool:
    return False


def _in_reads(x: Exchange, value: str) -> bool:
    return x.method in ("GET", "HEAD")


def _if_off(x: Exchange, value: str) -> bool:
    return value.lower() == "false"


def _in(*operations: str) -> Check:
    return lambda x, value: x.operation.name in operations


def _either(*checks: Check) -> Check:
    return lambda x, value: any(check(x, value) for check in checks)


def _outside_of_zip(x: Exchange, value: str) -> bool:
    return ".zip/" not in (x.key or x.query.get("prefix", ""))


def _extracts_nothing(x: Exchange, value: str) -> bool:
    """MinIO extracts only in PutObject. A replica is the copy of an archive that was stored."""
    return value != "true" or x.operation.name != "PutObject" or REPLICA in x.headers


def _chooses_no_version(x: Exchange, value: str) -> bool:
    """MinIO ignores an empty ``versionId``. In a bucket without versioning, each version is ``null``."""
    if not value or x.operation.name not in NEW_VERSION or REPLICA in x.headers:
        return True
    return value == NULL_VERSION and VERSIONING not in x.loaded_bucket.documents


def _keeps_default_class(x: Exchange, value: str) -> bool:
    return x.operation.name != "CreateBucket" or value in ("", "STANDARD")


def _takes_xml(x: Exchange, value: str) -> bool:
    # Tigris's client asks for a JSON list of buckets with a bare urllib3. Others send the header by habit.
    is_json = x.operation.name == "ListBuckets" and value == "application/json"
    return not (is_json and x.headers.get("user-agent", "").startswith("python-urllib3/"))


def _each(rule: Rule, names: str, prefix: str = "") -> dict[str, Rule]:
    return dict.fromkeys((prefix + name for name in names.split()), rule)


KNOWN = Rule(AWS, _always)
"""A handler reads the name, or it has no meaning in the operation."""
SUBRESOURCE = Rule(
    AWS,
    _never,
    "No operation accepts it in this kind of request. If it is a custom name, give it a value.",
    is_default=True,
)
"""The rule for an unknown query name without a value."""
SNAPSHOTS = Rule(TIGRIS, _never, "It needs the snapshots feature, and works only in some operations.")
"""The feature ``snapshots`` answers most of these requests before the table is read."""
_PROTECTION = Rule(AWS, _in_reads, "Its condition or protection would not apply.", is_default=True)
SOFT_DELETE = Rule(TIGRIS, _if_off, "Use versioning or snapshots to keep deleted objects.")
BUCKET_PATCH = Rule(TIGRIS, _never, "Use the S3 operations for bucket settings.")
MINIO_FIELD = Rule(MINIO, _never, "Upload each object with a separate form.")
_BUCKET_DETAILS = Rule(
    TIGRIS, lambda x, value: x.bucket_name is not None, "Use the S3 ListBuckets operation."
)
_CONDITIONS = "match none-match modified-since unmodified-since"
_CUSTOMER_KEY = "customer-algorithm customer-key customer-key-md5"

HEADERS: Mapping[str, Rule] = {
    # --- a later S3 ---
    "x-amz-if-*": _PROTECTION,
    "x-amz-if-match-initiated-time": _PROTECTION._replace(
        passes=_either(_in_reads, _in("AbortMultipartUpload"))
    ),
    "x-amz-copy-source-if-*": _PROTECTION,
    **_each(KNOWN, _CONDITIONS, "x-amz-copy-source-if-"),
    RENAME_SOURCE: Rule(
        AWS, _either(_in_reads, _in("RenameObject")), "It needs ?renameObject.", is_default=True
    ),
    "x-amz-rename-source-if-*": _PROTECTION,
    **_each(KNOWN, _CONDITIONS, "x-amz-rename-source-if-"),
    "x-amz-object-if-*": _PROTECTION,
    "x-amz-object-if-match": KNOWN,
    "x-amz-object-lock-*": _PROTECTION,
    **_each(KNOWN, "legal-hold mode retain-until-date", "x-amz-object-lock-"),
    "x-amz-bucket-object-lock-*": _PROTECTION,
    **_each(KNOWN, "enabled token", "x-amz-bucket-object-lock-"),
    "x-amz-server-side-encryption-*": _PROTECTION,
    **_each(KNOWN, "aws-kms-key-id bucket-key-enabled context", "x-amz-server-side-encryption-"),
    **_each(KNOWN, _CUSTOMER_KEY, "x-amz-server-side-encryption-"),
    "x-amz-copy-source-server-side-encryption-*": _PROTECTION,
    **_each(KNOWN, _CUSTOMER_KEY, "x-amz-copy-source-server-side-encryption-"),
    # --- MinIO. In reads, its other headers are hints for its replication ---
    "x-minio-*": Rule(MINIO, _in_reads),
    "x-minio-extract": Rule(
        MINIO, _either(_if_off, _outside_of_zip), "Download the archive to read its files."
    ),
    FORCE_CREATE: Rule(MINIO, _either(_in_reads, _if_off, _in("CreateBucket"))),
    FORCE_DELETE: Rule(MINIO, _either(_in_reads, _if_off, _in("DeleteBucket", "DeleteObject"))),
    SNOWBALL: Rule(MINIO, _extracts_nothing, "Upload the files of the archive as objects."),
    REPLICATION_STATUS: Rule(MINIO, _either(_in_reads, lambda x, value: not value.startswith("REPLICA"))),
    # --- Tigris. Its headers also change reads, as X-Tigris-Query does ---
    "x-tigris-*": Rule(TIGRIS, _never, is_default=True),
    **_each(SNAPSHOTS, "enable-snapshot fork fork-* snapshot snapshot-*", TIGRIS_PREFIX),
    "x-tigris-force-delete": KNOWN,  # without the feature, DeleteBucket refuses a bucket that has objects
    **dict.fromkeys(CONSISTENT, KNOWN),
    # A store has one place, no cache, and no bucket from which it migrates objects.
    **_each(KNOWN, "prefetch regions schedule-migration", TIGRIS_PREFIX),
    "x-tigris-list-source": Rule(TIGRIS, lambda x, value: value == "tigris", "No bucket has a shadow."),
    "x-tigris-rename": Rule(TIGRIS, _if_off, "Use RenameObject, or copy the object and delete it."),
    **_each(SOFT_DELETE, "soft-delete restore-*", TIGRIS_PREFIX),
    "x-tigris-bundle-*": Rule(TIGRIS, _never, "Download each object."),
    PUBLIC_LISTING: Rule(TIGRIS, lambda x, value: x.operation.name != "CreateBucket", "Use a bucket policy."),
    STORAGE_CLASS: Rule(TIGRIS, _keeps_default_class, "Specify the storage class in each upload."),
    "accept": Rule(TIGRIS, _takes_xml, "ListBuckets returns only XML. Send it without this header."),
}
"""The rules by lower-case name. A name that ends with ``-*`` is a family; the longest match decides."""

PARAMETERS: Mapping[str, Rule] = {
    # --- the parameters of S3's operations, and of Signature Version 2. Sub-resources are in the rows ---
    **_each(
        KNOWN,
        """
        annotation-prefix annotationName bucket-region continuation-token delimiter encoding-type fetch-owner
        id key-marker list-type marker max-annotation-results max-buckets max-directory-buckets max-keys
        max-parts max-uploads part-number-marker partNumber prefix select-type start-after upload-id-marker
        version-id-marker AWSAccessKeyId Expires Signature
        """,
    ),
    **_each(KNOWN, "cache-control content-disposition content-encoding content-language", "response-"),
    **_each(KNOWN, "content-type expires", "response-"),
    # --- MinIO ---
    "versionId": Rule(MINIO, _chooses_no_version, "The server assigns version ids."),
    # minio-py takes a listing for the end of the stream of events, and asks again without end.
    "events": Rule(MINIO, _never, "Listening is not available. Use bucket notifications instead."),
    **_each(
        Rule(MINIO, _never, "It is not part of S3."),
        """
        lambdaArn minio-inventory qos qos-metrics replication-check replication-metrics replication-reset
        replication-reset-cancel replication-reset-status
        """,
    ),
    **_each(KNOWN, "unsorted withUpdatedAt"),
    # --- Tigris ---
    "func": _BUCKET_DETAILS._replace(remedy="Presign the URL in the client."),
    **_each(_BUCKET_DETAILS, "OnlyDeleted OnlyForked OwnedBy"),
    **_each(_BUCKET_DETAILS, "ForkInfo OwnerInfo RegionsInfo Stats TypeInfo Visibility", "Include"),
}
"""The rules by query name. :data:`SUBRESOURCE` is the rule for the other names that have no value."""

KNOWN_HEADERS = frozenset(name for name, rule in HEADERS.items() if rule is KNOWN)
KNOWN_PARAMETERS = frozenset(name for name, rule in PARAMETERS.items() if rule is KNOWN)
FAMILIES = tuple(sorted((name[:-1] for name in HEADERS if name.endswith("*")), key=len, reverse=True))


def header_rule(name: str) -> Rule:
    """The rule for a header in lower case."""
    if name in HEADERS or not name.startswith(FAMILIES):
        return HEADERS.get(name, KNOWN)
    return HEADERS[next(family for family in FAMILIES if name.startswith(family)) + "*"]


def refusal(rule: Rule, kind: str, name: str) -> S3Error:
    """The error for a name that a rule refuses. ``kind``: ``header``, ``parameter`` and so on."""
    name = name[:256]
    of_vendor = "" if rule.vendor == AWS else f" an extension of {rule.vendor} that is"
    message = f"The {kind} {name} is{of_vendor} not implemented. {rule.remedy}"
    # The reply to a HEAD has no body, so minio-go reads the error from these headers.
    description = message.encode("unicode_escape").decode()
    headers = {"x-minio-error-code": "NotImplemented", "x-minio-error-desc": description}
    return S3Error(
        "NotImplemented", message, headers=headers, **({"Header": name} if kind == "header" else {})
    )
