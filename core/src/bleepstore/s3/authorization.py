"""Loads the bucket, object and upload of an S3 request, and refuses it if a permission is missing."""

# `x` is the request. `x.operation` is its *row* in the table of operations, which says what to load and which
# permissions are needed: `permission` for the requested resource, and `source` for the copy source.
# *Authorizers* vote on a permission by ACLs and policies, and `decide` combines the votes: a deny wins, and
# the default is to refuse. Handlers ask them only through this module. *Facts* are values for the conditions
# of policies that replace those of the request. A *dialect* replaces some of AWS's rules, as MinIO's does.
#
# One allow is not always enough: a user also needs an allow from its own policies, unless access is granted
# to it directly or publicly. The policies of its key and session must allow the request too.
#
# The pipeline calls `load` and `authorize` before the handler. A handler authorizes again if:
#
# - it has waited for a body, because permissions, bucket, object and upload may have changed;
# - its object or copy source was replaced;
# - the body names keys.
#
# A missing permission gives AccessDenied. So does a missing key, unless the client may know which keys exist.
# The functions `authorize*` raise the error, and the functions `may*` only return the answer.

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, TypeVar

from bleepstore.access import AclRight, Decision, Permission, Scope, account_number
from bleepstore.auth.policies.actions import POLICY_ACTIONS
from bleepstore.auth.policies.decision import decide, refusal
from bleepstore.auth.policies.kms_reads import NEEDS_SIGNATURE, decryption_refusal
from bleepstore.auth.policies.object_permissions import (
    DELETE_OBJECT,
    READ_INCOMPLETE,
    READ_OBJECT,
    READ_TAGS,
    WRITE_OBJECT,
)
from bleepstore.auth.policy_terms import NO_LISTING
from bleepstore.auth.refusal_reasons import DeniedAccess, access_denied, evidence_of, refusal_message
from bleepstore.auth.regions import region_of
from bleepstore.auth.signatures.signers import renewed_identity
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Access, CopySource, Exchange, Load
from bleepstore.http.address import SourceAddress, parse_copy_source
from bleepstore.http.headers import percent_decode
from bleepstore.http.rehearsal_hooks import is_lenient
from bleepstore.metadata import BucketRecord, ObjectRecord, UploadRecord
from bleepstore.metadata.encryption import SSE_C
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING
from bleepstore.objects.name_rules import MOCK_ACCOUNT, stored_key
from bleepstore.s3.dialect_check import follows_minio
from bleepstore.s3.requested_version import check_version_id, latest_marker, named_marker, version_id

if TYPE_CHECKING:
    from bleepstore.objects.store import Received

T = TypeVar("T")

MAY_LIST = Permission(action="s3:ListBucket", right=AclRight.READ, on=Scope.BUCKET)
"""The permission of ListObjects. If a key is missing, clients with it get a 404, and others a 403."""
_LIST_BUCKETS = Permission(action="s3:ListAllMyBuckets", right=AclRight.SIGNED, on=Scope.SERVICE)
_LOCATE = Permission(action="s3:GetBucketLocation", right=AclRight.OWNER, on=Scope.BUCKET)
_NOT_ALLOWED_ON_MARKERS = frozenset(
    f"{verb}Object{noun}"
    for verb in ("Get", "Put", "Delete")
    for noun in ("Tagging", "Retention", "LegalHold")
)
"""Operations that answer 405 if the latest version is a delete marker. Others answer 404."""
_ALSO_DECRYPT = frozenset({"GetObjectAnnotation", "GetObjectAttributes", "UpdateObjectEncryption"})
"""Operations that need the KMS key of their object, although they do not load its data."""
_MARKER_AS_SOURCE = (
    "The source of a copy request may not specifically refer to a delete marker by version id."
)
READ_RETENTION = Permission(action="s3:GetObjectRetention", right=AclRight.OWNER, on=Scope.OBJECT)
READ_HOLD = Permission(action="s3:GetObjectLegalHold", right=AclRight.OWNER, on=Scope.OBJECT)
# Without a policy only the bucket's owner may set and bypass locks, even for objects of other accounts.
SET_RETENTION = Permission(action="s3:PutObjectRetention", right=AclRight.OWNER, on=Scope.BUCKET)
SET_HOLD = Permission(action="s3:PutObjectLegalHold", right=AclRight.OWNER, on=Scope.BUCKET)
BYPASS = Permission(action="s3:BypassGovernanceRetention", right=AclRight.OWNER, on=Scope.BUCKET)
READ_PART = replace(READ_OBJECT)  # an equal copy, which only `is` tells apart
"""The permission of GetPart. A row with this instance gets the object that its upload is or will be."""
IF_INITIATED = "x-amz-if-match-initiated-time"
"""With this header, AbortMultipartUpload succeeds for a missing upload."""
REQUESTER_PAYS = "requester-pays"
"""Name of a bucket document that exists only if requesters pay."""

# Python 3.11 needs 0.1 us to get a member of an enum, and a request needs a dozen.
_LOAD_NOTHING = Load.NOTHING
_LOAD_BUCKET = Load.BUCKET
_LOAD_UPLOAD = Load.UPLOAD
_LOAD_OBJECT = Load.OBJECT
_LOAD_DATA = Load.OBJECT_DATA
_ALLOW = Decision.ALLOW


# --- bucket, object and upload of the request -------------------------------------------------------


async def load(x: Exchange) -> None:
    """Set ``x.bucket``, ``x.object`` and ``x.upload``, as the row of the operation requires.

    Raises S3Error NoSuchBucket, AccessDenied (``x-amz-expected-bucket-owner`` is another account).
    """
    loads = x.operation.loads
    if loads is _LOAD_NOTHING:
        return

    name = x.bucket_name
    metadata = x.services.metadata
    assert name is not None
    if loads is _LOAD_BUCKET:
        x.bucket = await metadata.bucket(name)
    elif loads is _LOAD_UPLOAD:
        x.bucket, x.upload = await metadata.upload(name, x.key or "", x.query.get("uploadId", ""))
        if x.operation.permission is READ_PART:
            x.object = await _completed_version(x, name)
    else:
        version = version_id(x) if x.query else None
        x.bucket, x.object = await metadata.object(name, x.key or "", version, data=loads is _LOAD_DATA)

    # A missing object or upload is not reported here: `authorize` first checks whether the client may know.
    if x.bucket is None:
        raise await _missing_bucket_error(x, name)
    if "x-amz-expected-bucket-owner" in x.headers:
        _check_owner(x, x.bucket, "x-amz-expected-bucket-owner")


async def _completed_version(x: Exchange, bucket: str) -> ObjectRecord | None:
    """The version that ``x.upload`` has created, unless it was replaced or deleted."""
    if x.upload is None or x.upload.completed is None:
        return None

    completed = x.upload.completed
    _, record = await x.services.metadata.object(bucket, x.upload.key, completed.version or NULL_VERSION)
    if record is None or record.seq != completed.seq:
        return None
    return record


async def _missing_bucket_error(x: Exchange, name: str) -> S3Error:
    """NoSuchBucket, or a 503 for a fork (a copy of a bucket) that is not ready."""
    # Clients retry after a 503, so they wait for the fork. Its state is not checked, because it may have been
    # finished after the bucket was looked up.
    copy_reads = x.services.metadata.copy_reads
    if copy_reads is not None and await copy_reads.fork(name):
        return S3Error("ServiceUnavailable", "The bucket is a fork that is still being copied. Try again.")
    return S3Error("NoSuchBucket", BucketName=name)


async def authorize(x: Exchange) -> None:
    """Authorize a request for the loaded records. Raises S3Error AccessDenied, NoSuchKey, NoSuchUpload ..."""
    operation = x.operation
    bucket = x.bucket
    if bucket is not None and REQUESTER_PAYS in bucket.documents:
        check_payer(x, bucket)

    if operation.per_key and x.key is None:
        # The keys are in the body, so the handler calls `authorize_key` for each. PostObject instead sets
        # `x.key` to the key of its form, and calls this function again.
        return

    # Some operations need a signature, whatever the policies and ACLs allow.
    dialect = x.services.dialect
    if dialect is None:
        if operation.name == "CreateMultipartUpload" and x.identity.anonymous:
            # Otherwise any anonymous client could upload parts to it.
            raise access_denied("a request without a signature cannot start a multipart upload")
    elif operation.name in dialect.signed_operations and x.identity.anonymous:
        raise access_denied(f"in the dialect {dialect.name}, {operation.name} needs a signature")

    permission = operation.permission
    if permission is READ_PART:
        await _authorize_part(x)
        return

    version = x.query.get("versionId")
    if x.object is None and operation.loads in (_LOAD_OBJECT, _LOAD_DATA):
        assert bucket is not None
        raise await _missing_key_error(x, permission, bucket, x.key or "", version)
    if version is not None and x.object is None and operation.name != "DeleteObject":
        # Of the operations that load no object, only DeleteObject acts on the named version. Other writes
        # create a new one, and a permission for old versions must not allow that.
        version = None

    if not await _allowed(x, permission, bucket, x.object, x.upload, x.key, version):
        if operation.name == "HeadBucket" and bucket is not None:
            if await _may_probe(x, bucket, None):
                return
            # As on S3, even a refusal has the region: SDKs look it up with an unsigned HeadBucket.
            raise denied(x, {"x-amz-bucket-region": region_of(x.services.settings, bucket)})
        if operation.name == "ListBuckets" and dialect is not None and dialect.lists_usable_buckets:
            return  # the handler authorizes each bucket
        raise denied(x)

    record = x.object
    if record is not None and record.properties.attributes.encryption is not None and _decrypts(x):
        _check_decryption(x, x.loaded_bucket, record)

    # Only the owner may read or change the bucket policy, even if that policy allows it to other accounts.
    if permission.action in POLICY_ACTIONS and bucket is not None and not is_owner(x, bucket):
        raise S3Error("MethodNotAllowed", Method=x.method, ResourceType="BUCKETPOLICY")

    # This comes after the decision, so that a refused client does not learn which uploads exist.
    if x.upload is None and operation.loads is _LOAD_UPLOAD and not is_idempotent_abort(x):
        raise S3Error("NoSuchUpload", UploadId=x.query.get("uploadId", ""))


def _decrypts(x: Exchange) -> bool:
    """Whether AWS would ask KMS for the key of ``x.object`` in the name of the caller."""
    operation = x.operation
    if operation.name == "HeadObject":
        # AWS encrypts the checksum. It refuses anonymous clients even without it.
        return x.identity.anonymous or x.headers.get("x-amz-checksum-mode", "").upper() == "ENABLED"
    return operation.loads is _LOAD_DATA or operation.name in _ALSO_DECRYPT


def _check_decryption(x: Exchange, bucket: BucketRecord, record: ObjectRecord) -> None:
    """Refuse an SSE-KMS object without a signature, or against a deny of ``kms:Decrypt``. Raises S3Error."""
    reason = decryption_refusal(x, bucket, record)
    if reason == NEEDS_SIGNATURE:
        message = "Requests specifying Server Side Encryption with AWS KMS managed keys require AWS "
        raise invalid_argument(f"{message}Signature Version 4.", "Authorization", "null")
    if reason is not None:
        x.refusal = reason
        raise denied(x)


def is_idempotent_abort(x: Exchange) -> bool:
    """Whether the request is an AbortMultipartUpload that succeeds even if the upload does not exist."""
    return x.operation.name == "AbortMultipartUpload" and (IF_INITIATED in x.headers or follows_minio(x))


async def _authorize_part(x: Exchange) -> None:
    """Authorize GetPart as a read of the version that its upload has created, or will create."""
    if "uploadId" not in x.query:
        raise invalid_argument("GetPart (?part) needs uploadId and partNumber.", "uploadId", "")

    bucket = x.loaded_bucket
    record = x.object
    pending_upload = None
    if x.upload is not None and x.upload.completed is None:
        pending_upload = x.upload

    version = await _version_of_part(x, bucket, record)
    facts = None
    if record is None:
        facts = {"s3:versionid": None}  # no version exists, so conditions must not see an id
    if pending_upload is not None:
        record = _future_object(pending_upload)
    if not await _allowed(x, READ_PART, bucket, record, None, x.key, version, facts):
        raise denied(x)

    if record is None:
        message = (
            "The upload does not exist, has expired, or its object was replaced or deleted. To read a part "
            "of an existing object, use GetObject with a part number."
        )
        raise S3Error("NoSuchUpload", message, UploadId=x.query["uploadId"])

    _check_decryption(x, bucket, record)

    # The parts of an unfinished upload need a second permission.
    if pending_upload is None:
        return
    if not await _allowed(x, READ_INCOMPLETE, bucket, record, pending_upload, x.key):
        raise denied(x)


async def _version_of_part(x: Exchange, bucket: BucketRecord, record: ObjectRecord | None) -> str | None:
    """The version id for which GetPart is authorized, or ``None`` if it needs no permission for versions."""
    if record is not None and record.version is not None:
        return record.version
    if VERSIONING not in bucket.documents:
        return None

    metadata = x.services.metadata
    if record is None:
        needs_version_permission = await metadata.bucket_document(bucket.id, VERSIONING) == b"Enabled"
    else:
        # Without that permission, the version `null` is readable only while it is the latest.
        _, latest = await metadata.object(bucket.name, record.key)
        needs_version_permission = latest is None or latest.seq != record.seq
    return NULL_VERSION if needs_version_permission else None


def _future_object(upload: UploadRecord) -> ObjectRecord:
    """A record without bytes that shows the authorizers the owner, the ACL and the tags of an upload."""
    return ObjectRecord(
        bucket=upload.bucket,
        key=upload.key,
        seq=0,
        version=None,
        size=0,
        etag="",
        modified=upload.created,
        properties=upload.properties,
    )


async def authorize_again(x: Exchange) -> None:
    """Load the identity and the records of a request again, and authorize it with the current permissions.

    Raises S3Error InvalidAccessKeyId if the access key of a user is no longer valid, and the errors of
    :func:`load` and :func:`authorize`.
    """
    # `iam_seq` changes with each change of a bucket or a user. It is read first, so that `may_have_changed`
    # notices a change during the following steps.
    x.rights_seq = x.services.metadata.iam_seq

    identity = await renewed_identity(x)
    if identity is not x.identity:
        x.authentication = replace(x.authentication, identity=identity)

    # `x.now` stays. As on AWS, conditions about time refer to the arrival of the request, however long its
    # body takes.
    await load(x)
    await authorize(x)


def may_have_changed(x: Exchange) -> bool:
    """Whether any bucket or user may have changed since the request was authorized. This check is fast."""
    metadata = x.services.metadata
    iam_seq = metadata.iam_seq  # None if the engine does not count changes
    return iam_seq is None or iam_seq != x.rights_seq or metadata.may_miss_revocations


async def authorize_received(
    x: Exchange, received: Received | None, recheck: Callable[[], Awaitable[T]]
) -> T:
    """Authorize an upload again after its body was received, and return the result of ``recheck``.

    If :func:`authorize_again` or ``recheck`` raise an error, the received data are discarded.
    """
    try:
        await authorize_again(x)
        return await recheck()  # the handler's own checks, which now see the reloaded records
    except BaseException:
        if received is not None:
            await received.discard()
        raise


def is_owner(x: Exchange, bucket: BucketRecord) -> bool:
    """Whether the request is signed by an account with the permissions of the bucket's owner."""
    account = x.authentication.identity.account
    return account is not None and account.acts_as(bucket.owner)


def _check_owner(x: Exchange, bucket: BucketRecord, header: str) -> None:
    """Refuse with AccessDenied if the header names an account that does not own the bucket."""
    # The header contains the account number. The canonical id, which clients find in ACLs, is also accepted.
    # https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-owner-condition.html
    expected = x.headers.get(header)
    if expected is None or expected == bucket.owner or expected == account_number(bucket.owner):
        return

    # A lenient test server takes the usual account number of mocks for the root account.
    is_mocked = expected == MOCK_ACCOUNT and bucket.owner == x.services.accounts.first.id
    if is_mocked and is_lenient(x.services):
        return
    raise access_denied(f"{header} does not match the account that owns the bucket")


def check_payer(x: Exchange, bucket: BucketRecord) -> None:
    """Refuse with AccessDenied if requesters pay, unless the client signs and agrees, or is the owner."""
    if REQUESTER_PAYS not in bucket.documents or is_owner(x, bucket):
        return
    if x.operation.name == "PostObject":
        return  # its signature is in the form. Its handler does not check the agreement to pay either

    agrees_to_pay = x.headers.get("x-amz-request-payer", "").lower() == "requester"
    if x.identity.anonymous or not agrees_to_pay:
        raise access_denied(
            "requesters pay: the request must be signed and have x-amz-request-payer: requester"
        )


async def _missing_key_error(
    x: Exchange, permission: Permission, bucket: BucketRecord, key: str, version: str | None
) -> S3Error:
    """The error for a missing key: NoSuchKey if the client may list the key, otherwise AccessDenied."""
    # This comes first, because each later error reveals that the key or the version does not exist.
    dialect = x.services.dialect
    is_shown_to_readers = dialect is not None and not dialect.hides_missing_keys
    may_know = (
        (is_shown_to_readers and await _allowed(x, permission, bucket, None, None, key, version))
        or await may_list(x, bucket, key)
        or await _may_probe(x, bucket, key)
    )
    if not may_know:
        return denied(x, hidden="the object does not exist, and ")

    marker = None
    if VERSIONING in bucket.documents:
        marker = await x.services.metadata.delete_marker(bucket.id, key, version)
    if marker is not None:
        if version is not None or x.operation.name in _NOT_ALLOWED_ON_MARKERS:
            headers = named_marker(marker)
            return S3Error("MethodNotAllowed", Method=x.method, ResourceType="DeleteMarker", headers=headers)
        return S3Error("NoSuchKey", Key=key, headers=latest_marker(marker))

    # In a bucket that never had versioning, the version `null` is the key itself.
    if version is None or (version == NULL_VERSION and VERSIONING not in bucket.documents):
        return S3Error("NoSuchKey", Key=key)
    return S3Error("NoSuchVersion", Key=key, VersionId=version)


# --- copy sources, and keys in the body -------------------------------------------------------------


async def load_source(x: Exchange) -> CopySource:
    """Find the copy source, authorize the request for it, and set ``x.source``. Raises S3Error."""
    permission = x.operation.source
    metadata = x.services.metadata
    assert permission is not None

    header = x.headers.get("x-amz-copy-source", "")
    address = await _with_stored_key(x, parse_copy_source(header))
    if address.version is not None:
        check_version_id(address.version)
    bucket, record = await metadata.object(address.bucket, address.key, address.version)

    if record is None and "+" in header:
        # A `+` means a space, but some clients do not encode a literal one.
        address = await _with_stored_key(x, parse_copy_source(header, literal_plus=True))
        bucket, record = await metadata.object(address.bucket, address.key, address.version)
        # Conditions about the source have only seen the key with spaces, so the write is authorized again.
        x.headers = {**x.headers, "x-amz-copy-source": header.replace("+", "%2B")}
        if not await _allowed(x, x.operation.permission, x.bucket, None, x.upload, x.key):
            raise denied(x)

    if bucket is None:
        raise await _missing_bucket_error(x, address.bucket)
    check_payer(x, bucket)
    _check_owner(x, bucket, "x-amz-source-expected-bucket-owner")

    if record is None:
        error = await _missing_key_error(x, permission, bucket, address.key, address.version)
        error.headers.clear()  # they describe the source, but the client would apply them to the copy
        if error.code == "MethodNotAllowed":
            raise S3Error("InvalidRequest", _MARKER_AS_SOURCE)
        raise error

    if not await _allowed(x, permission, bucket, record, None, address.key, address.version):
        raise denied(x)
    _check_decryption(x, bucket, record)
    x.source = CopySource(bucket=bucket, object=record, version=address.version)
    return x.source


async def _with_stored_key(x: Exchange, address: SourceAddress) -> SourceAddress:
    """The copy source with its key as the dialect stores it. Raises S3Error."""
    key = stored_key(x.services.dialect, address.key)
    if key == address.key:
        return address
    if not key:
        raise invalid_argument("Invalid copy source object key", "x-amz-copy-source", address.key)

    # A condition about the source must allow both spellings, or the client could choose one that evades it.
    facts = {"s3:x-amz-copy-source": f"{address.bucket}/{key}"}
    if not await _allowed(x, x.operation.permission, x.bucket, None, x.upload, x.key, facts=facts):
        raise denied(x)
    return replace(address, key=key)


async def authorize_key(
    x: Exchange,
    key: str,
    version: str | None = None,
    facts: Mapping[str, str | None] | None = None,
    record: ObjectRecord | None = None,
) -> None:
    """Authorize a request for a key, or ``facts`` about it, from its body. Raises S3Error AccessDenied."""
    if not await _allowed(x, x.operation.permission, x.bucket, record, None, key, version, facts):
        raise denied(x)


async def authorize_some_key(x: Exchange) -> None:
    """Check a request whose body names its keys, before the body is read.

    Raises S3Error AccessDenied if no authorizer could allow it for any key of the bucket.
    """
    access = Access(identity=x.identity, permission=x.operation.permission, bucket=x.bucket, exchange=x)
    for authorizer in x.services.authorizers:
        if await authorizer.could_allow(access):
            return
    x.refusal = refusal(access)
    raise denied(x)


async def authorize_bucket(
    x: Exchange, permission: Permission, facts: Mapping[str, str | None] | None = None
) -> None:
    """Check another permission for ``x.bucket``, or for the bucket that the request creates.

    Raises S3Error AccessDenied.
    """
    if not await _allowed(x, permission, x.bucket, facts=facts):
        raise denied(x)


async def may_list(x: Exchange, bucket: BucketRecord, key: str) -> bool:
    """Whether the client may find out that a key does not exist."""
    return await _allowed(x, MAY_LIST, bucket, facts={"s3:prefix": key})


async def may_list_all_buckets(x: Exchange) -> bool:
    """Whether ListBuckets shows all buckets, and not only those that the client may use."""
    if x.services.dialect is None:
        return True  # `authorize` has required the permission, which only `lists_usable_buckets` waives
    return await _allowed(x, x.operation.permission, None)


async def may_use(x: Exchange, bucket: BucketRecord) -> bool:
    """Whether the client may list the top level of a bucket, or get its region."""
    top_level = {"s3:prefix": "", "s3:delimiter": "/"}
    return await _allowed(x, MAY_LIST, bucket, facts=top_level) or await _allowed(x, _LOCATE, bucket)


async def may_mean(x: Exchange, bucket: BucketRecord) -> bool:
    """Whether the client may know this bucket, and could mean the path of its request as a key in it."""
    account = x.identity.account
    if account is None:
        return False
    key = percent_decode(x.raw_path[1:])
    is_read = x.method in ("GET", "HEAD")

    if bucket.owner == account.id:
        if await _allowed(x, _LIST_BUCKETS, None) or await may_use(x, bucket):
            return True
    elif is_read or bucket.owner != x.services.accounts.first.id:
        # Otherwise any account could shut an endpoint for all others, by granting them access to a bucket.
        return False

    permissions = (READ_OBJECT,) if is_read else (WRITE_OBJECT, DELETE_OBJECT)
    for permission in permissions if key else ():
        if await _allowed(x, permission, bucket, key=key):
            return True
    x.refusal = ""  # the request itself is not refused
    return False


async def _may_probe(x: Exchange, bucket: BucketRecord, key: str | None) -> bool:
    """Whether a user or a session that may not list may still find out if the bucket or this key exists."""
    if x.identity.user is None and not x.identity.limits:
        return False  # the caller has no policies of its own

    # An explicit deny of the ordinary listing also forbids the probe.
    access = Access(identity=x.identity, permission=MAY_LIST, bucket=bucket, exchange=x)
    access.facts = {"s3:prefix": key}
    if await decide(access) is Decision.DENY:
        return False

    # No real listing has this value of `s3:max-keys`, so a policy can allow it without showing any keys.
    access.facts = {"s3:prefix": key, "s3:max-keys": NO_LISTING}
    if await decide(access) is not _ALLOW:
        return False

    x.refusal = ""  # the refused listing before this probe has set it
    return True


async def may_read_headers(x: Exchange, record: ObjectRecord, version: str | None) -> bool:
    """Whether a HeadObject without a customer's key would return the headers of an object in ``x.bucket``."""
    encryption = record.attributes.encryption
    if encryption is not None and encryption.algorithm == SSE_C:
        return False
    if x.identity.anonymous and decryption_refusal(x, x.loaded_bucket, record):
        return False
    return await _allowed(x, READ_OBJECT, x.bucket, record, None, record.key, version)


async def may_read_tags(
    x: Exchange, record: ObjectRecord, bucket: BucketRecord | None, version: str | None
) -> bool:
    """Whether the client may read the tags of an object. ``version``: the requested version id, if any."""
    return await _allowed(x, READ_TAGS, bucket, record, None, record.key, version)


async def may(
    x: Exchange,
    permission: Permission,
    key: str,
    record: ObjectRecord | None = None,
    version: str | None = None,
    facts: Mapping[str, str | None] | None = None,
    bucket: BucketRecord | None = None,
) -> bool:
    """Whether the client has an additional permission for a key in ``bucket``, by default ``x.bucket``."""
    return await _allowed(x, permission, bucket or x.bucket, record, None, key, version, facts)


# --- the authorizers --------------------------------------------------------------------------------


async def _allowed(
    x: Exchange,
    permission: Permission,
    bucket: BucketRecord | None,
    record: ObjectRecord | None = None,
    upload: UploadRecord | None = None,
    key: str | None = None,
    version: str | None = None,
    facts: Mapping[str, str | None] | None = None,
) -> bool:
    """Ask the authorizers. If the result is ``False``, ``x.refusal`` has the reason."""
    identity = x.authentication.identity
    # Each request runs this, and an assignment is faster than a further keyword argument.
    access = Access(identity=identity, permission=permission, exchange=x)
    access.facts = facts
    access.bucket = bucket
    access.object = record
    access.upload = upload
    access.key = key
    access.version = version

    # The access key counts as used even if the request is refused.
    if identity.user is not None:
        assert x.services.users is not None
        x.services.users.note_use(identity.access_key, x.operation.service, x.now)

    if await decide(access) is _ALLOW:
        return True
    x.refusal = refusal(access)
    return False


def denied(x: Exchange, headers: Mapping[str, str] | None = None, hidden: str = "") -> S3Error:
    """The AccessDenied for ``x.refusal``. The log has this reason, and as on AWS, users also get it.

    ``hidden``: the beginning of the reason, which only administrators may know.
    """
    message = refusal_message(x.identity, x.refusal)
    if x.identity.service is not None:  # the server itself is the caller
        message = f"The destination rejected the replica: {x.refusal}"

    error = DeniedAccess("AccessDenied", message, headers=headers)
    error.evidence = evidence_of(x)
    error.add_note(hidden + x.refusal)
    return error
