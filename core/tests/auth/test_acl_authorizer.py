"""Each permission of an ACL allows only its documented operations.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html
#acl-access-policy-permission-mapping , and
https://docs.aws.amazon.com/AmazonS3/latest/userguide/mpuoverview.html#mpuAndPermissions
"""

from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.access import ANONYMOUS, Account, Decision, Identity, Scope
from bleepstore.auth.policies import acl
from bleepstore.auth.policies.acl import ALL_USERS, AUTHENTICATED_USERS, LOG_DELIVERY, Acl, Grant
from bleepstore.auth.policies.acl_authorizer import AclAuthorizer
from bleepstore.exchange import Access, Load
from bleepstore.metadata import BucketRecord, ObjectProperties, ObjectRecord, UploadRecord
from built_in_operations import ROWS

pytestmark = pytest.mark.anyio

OWNER = "bucket's owner"
WRITER = "object's owner"
STRANGER = "stranger"
ROW = {row.name: row for row in ROWS}
IMPLEMENTED = {row.name for row in ROWS if row.handler is not None}

LISTS = {"ListObjects", "ListObjectsV2", "ListObjectVersions", "ListMultipartUploads", "HeadBucket"}
READS = {"GetObject", "GetPart", "HeadObject", "GetObjectAttributes"}
PUTS = {"PutObject", "PostObject", "CopyObject", "RenameObject", "CreateMultipartUpload"}
DELETES = {"DeleteObject", "DeleteObjects"}
ANY_ACCOUNT = {"ListBuckets", "CreateBucket"}
"""Operations that every signed request may run."""
UPLOAD_OPERATIONS = {
    "UploadPart",
    "UploadPartCopy",
    "CompleteMultipartUpload",
    "AbortMultipartUpload",
    "ListParts",
}


def identity(name: str | None) -> Identity:
    return ANONYMOUS if name is None else Identity(account=Account(id=name, display_name=name))


def grants(owner: str, *granted: tuple[str, str]) -> bytes:
    return acl.encode(Acl(owner, tuple(Grant(*grant) for grant in granted)))


async def may(
    name: str | None,
    operation: str,
    *,
    bucket_grants: tuple[tuple[str, str], ...] = (),
    object_grants: tuple[tuple[str, str], ...] = (),
    initiator: str = WRITER,
    missing: bool = False,
    acls: bool = True,
) -> bool:
    """Whether an account may run an operation on the writer's object in the owner's bucket.

    Each grant is a pair of grantee and permission. ``name`` is None for an anonymous request.
    """
    row = ROW[operation]
    # GetPart is authorized for the object of its upload.
    loads = Load.OBJECT if operation == "GetPart" else row.loads
    bucket_record = BucketRecord(
        id=1,
        name="b",
        owner=OWNER,
        region="us-east-1",
        created=0,
        acl=grants(OWNER, *bucket_grants) if bucket_grants else None,
    )
    object_record = ObjectRecord(
        bucket=1,
        key="k",
        seq=1,
        version=None,
        size=0,
        etag="",
        modified=0,
        properties=ObjectProperties(
            owner=WRITER, acl=grants(WRITER, *object_grants) if object_grants else None
        ),
    )
    upload_record = UploadRecord(
        id="u",
        bucket=1,
        key="k",
        properties=ObjectProperties(owner=WRITER),
        initiator=initiator,
        created=0,
        algorithm=None,
        checksum_type=None,
        generation=0,
        segments=1,
    )
    access = Access(
        identity=identity(name),
        permission=row.permission,
        bucket=None if row.loads is Load.NOTHING else bucket_record,
        object=object_record if loads in (Load.OBJECT, Load.OBJECT_DATA) and not missing else None,
        upload=upload_record if loads is Load.UPLOAD else None,
        key="k" if row.scope is Scope.OBJECT else None,
        exchange=SimpleNamespace(operation=row, services=SimpleNamespace(dialect=None)),  # type: ignore[arg-type]
    )
    decision = await AclAuthorizer(acls=acls).authorize(access)
    assert decision in (Decision.ALLOW, Decision.ABSTAIN)
    return decision is Decision.ALLOW


async def allowed_operations(name: str | None, **situation: Any) -> set[str]:
    """The implemented operations that an account may run."""
    return {operation for operation in IMPLEMENTED if await may(name, operation, **situation)}


ALLOWED_BY_BUCKET_GRANT = {
    "READ": LISTS,
    "WRITE": PUTS | DELETES,
    "READ_ACP": {"GetBucketAcl"},
    "WRITE_ACP": {"PutBucketAcl"},
    "FULL_CONTROL": LISTS | PUTS | DELETES | {"GetBucketAcl", "PutBucketAcl"},
}
ALLOWED_BY_OBJECT_GRANT = {
    "READ": READS,
    "WRITE": set[str](),
    "READ_ACP": {"GetObjectAcl"},
    "WRITE_ACP": {"PutObjectAcl"},
    "FULL_CONTROL": READS | {"GetObjectAcl", "PutObjectAcl"},
}


@pytest.mark.parametrize("permission", ALLOWED_BY_BUCKET_GRANT)
async def test_grant_on_a_bucket_allows_the_documented_operations(permission: str) -> None:
    allowed = await allowed_operations(STRANGER, bucket_grants=((STRANGER, permission),))
    assert allowed == ALLOWED_BY_BUCKET_GRANT[permission] | ANY_ACCOUNT


@pytest.mark.parametrize("permission", ALLOWED_BY_OBJECT_GRANT)
async def test_grant_on_an_object_allows_the_documented_operations(permission: str) -> None:
    allowed = await allowed_operations(STRANGER, object_grants=((STRANGER, permission),))
    assert allowed == ALLOWED_BY_OBJECT_GRANT[permission] | ANY_ACCOUNT


@pytest.mark.parametrize("permission", acl.PERMISSIONS)
async def test_grant_to_another_account_allows_nothing(permission: str) -> None:
    for grantee in ("somebody else", LOG_DELIVERY, STRANGER.upper(), ""):
        granted = ((grantee, permission),)
        assert await allowed_operations(STRANGER, bucket_grants=granted, object_grants=granted) == ANY_ACCOUNT
        assert await allowed_operations(None, bucket_grants=granted, object_grants=granted) == set()


@pytest.mark.parametrize("permission", ALLOWED_BY_BUCKET_GRANT)
async def test_grant_to_all_users_includes_anonymous_requests(permission: str) -> None:
    granted = ((ALL_USERS, permission),)
    documented = ALLOWED_BY_BUCKET_GRANT[permission] | ALLOWED_BY_OBJECT_GRANT[permission]

    for_stranger = await allowed_operations(STRANGER, bucket_grants=granted, object_grants=granted)
    for_anonymous = await allowed_operations(None, bucket_grants=granted, object_grants=granted)

    assert for_stranger == documented | ANY_ACCOUNT
    assert for_anonymous == documented


@pytest.mark.parametrize("permission", ALLOWED_BY_BUCKET_GRANT)
async def test_grant_to_authenticated_users_excludes_anonymous_requests(permission: str) -> None:
    granted = ((AUTHENTICATED_USERS, permission),)
    documented = ALLOWED_BY_BUCKET_GRANT[permission] | ALLOWED_BY_OBJECT_GRANT[permission]

    for_stranger = await allowed_operations(STRANGER, bucket_grants=granted, object_grants=granted)
    for_anonymous = await allowed_operations(None, bucket_grants=granted, object_grants=granted)

    assert for_stranger == documented | ANY_ACCOUNT
    assert for_anonymous == set()


async def test_without_a_grant_nothing_is_allowed() -> None:
    assert await allowed_operations(STRANGER) == ANY_ACCOUNT
    assert await allowed_operations(None) == set()


async def test_bucket_owner_controls_the_bucket_but_reads_no_object_of_another_account() -> None:
    object_reads_and_acls = READS | {"GetObjectAcl", "PutObjectAcl"}
    upload_writes = {"UploadPart", "UploadPartCopy", "CompleteMultipartUpload"}
    expected = IMPLEMENTED - object_reads_and_acls - upload_writes
    assert await allowed_operations(OWNER) == expected
    assert await allowed_operations(OWNER, bucket_grants=((STRANGER, "FULL_CONTROL"),)) == expected


async def test_object_owner_controls_the_object_but_not_the_bucket() -> None:
    tags = {"GetObjectTagging", "PutObjectTagging", "DeleteObjectTagging"}
    granted = READS | {"GetObjectAcl", "PutObjectAcl"} | tags
    locks = {name for name in IMPLEMENTED if ROW[name].permission.on is Scope.OBJECT} - granted
    assert await allowed_operations(WRITER) == granted | locks | ANY_ACCOUNT


async def test_owner_operations_are_not_allowed_by_grants() -> None:
    everything = ((STRANGER, "FULL_CONTROL"), (ALL_USERS, "FULL_CONTROL"))
    for operation in ("DeleteBucket", "PutBucketTagging", "GetBucketLocation", "PutObjectTagging"):
        assert not await may(STRANGER, operation, bucket_grants=everything, object_grants=everything)


async def test_missing_object_counts_as_the_bucket_owners() -> None:
    assert await may(OWNER, "GetObject", missing=True)
    assert not await may(STRANGER, "GetObject", missing=True)


# --- multipart uploads -------------------------------------------------------------------------------


async def test_initiator_with_write_permission_may_continue_its_upload() -> None:
    for operation in UPLOAD_OPERATIONS:
        assert await may(STRANGER, operation, initiator=STRANGER, bucket_grants=((STRANGER, "WRITE"),))


async def test_initiator_without_write_permission_may_not_continue_its_upload() -> None:
    for operation in UPLOAD_OPERATIONS:
        assert not await may(STRANGER, operation, initiator=STRANGER)


async def test_write_permission_gives_no_access_to_the_upload_of_another_account() -> None:
    """Permission to write to a bucket must not allow uploading data in the name of another account."""
    for name in (STRANGER, None):
        for operation in UPLOAD_OPERATIONS:
            granted = ((ALL_USERS, "FULL_CONTROL"), (STRANGER, "FULL_CONTROL"))
            assert not await may(name, operation, initiator=WRITER, bucket_grants=granted)


async def test_bucket_owner_can_only_list_and_abort_uploads_of_other_accounts() -> None:
    allowed = {operation for operation in UPLOAD_OPERATIONS if await may(OWNER, operation, initiator=WRITER)}
    assert allowed == {"AbortMultipartUpload", "ListParts"}


# --- without ACLs ------------------------------------------------------------------------------------


async def test_without_acls_only_the_bucket_owner_has_permissions() -> None:
    everything = ((ALL_USERS, "FULL_CONTROL"), (STRANGER, "FULL_CONTROL"))
    situation: dict[str, Any] = {"bucket_grants": everything, "object_grants": everything, "acls": False}
    assert await allowed_operations(OWNER, initiator=OWNER, **situation) == IMPLEMENTED
    assert await allowed_operations(STRANGER, **situation) == ANY_ACCOUNT
    assert await allowed_operations(WRITER, **situation) == ANY_ACCOUNT
    assert await allowed_operations(None, **situation) == set()
