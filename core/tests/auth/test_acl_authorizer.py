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
BUILT = {row.name for row in ROWS if row.handler is not None}

LISTS = {"ListObjects", "ListObjectsV2", "ListObjectVersions", "ListMultipartUploads", "HeadBucket"}
READS = {"GetObject", "GetPart", "HeadObject", "GetObjectAttributes"}
PUTS = {"PutObject", "PostObject", "CopyObject", "RenameObject", "CreateMultipartUpload"}
DELETES = {"DeleteObject", "DeleteObjects"}
BY_SIGNATURE = {"ListBuckets", "CreateBucket"}
OF_UPLOADS = {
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
    bucket: tuple[tuple[str, str], ...] = (),
    object_: tuple[tuple[str, str], ...] = (),
    upload: str | None = None,
    missing: bool = False,
    acls: bool = True,
) -> bool:
    """Whether an account may run an operation on the writer's object in the owner's bucket."""
    row = ROW[operation]
    loads = Load.OBJECT if operation == "GetPart" else row.loads  # it asks about the object of its upload
    held = BucketRecord(
        id=1,
        name="b",
        owner=OWNER,
        region="us-east-1",
        created=0,
        acl=grants(OWNER, *bucket) if bucket else None,
    )
    found = ObjectRecord(
        bucket=1,
        key="k",
        seq=1,
        version=None,
        size=0,
        etag="",
        modified=0,
        properties=ObjectProperties(owner=WRITER, acl=grants(WRITER, *object_) if object_ else None),
    )
    pending = UploadRecord(
        id="u",
        bucket=1,
        key="k",
        properties=ObjectProperties(owner=WRITER),
        initiator=upload or WRITER,
        created=0,
        algorithm=None,
        checksum_type=None,
        generation=0,
        segments=1,
    )
    access = Access(
        identity=identity(name),
        permission=row.permission,
        bucket=None if row.loads is Load.NOTHING else held,
        object=found if loads in (Load.OBJECT, Load.OBJECT_DATA) and not missing else None,
        upload=pending if loads is Load.UPLOAD else None,
        key="k" if row.scope is Scope.OBJECT else None,
        exchange=SimpleNamespace(operation=row, services=SimpleNamespace(dialect=None)),  # type: ignore[arg-type]
    )
    decision = await AclAuthorizer(acls=acls).authorize(access)
    assert decision in (Decision.ALLOW, Decision.ABSTAIN)
    return decision is Decision.ALLOW


async def allowed(name: str | None, **given: Any) -> set[str]:
    """The implemented operations that an account may run."""
    return {operation for operation in BUILT if await may(name, operation, **given)}


BUCKET_RIGHTS = {
    "READ": LISTS,
    "WRITE": PUTS | DELETES,
    "READ_ACP": {"GetBucketAcl"},
    "WRITE_ACP": {"PutBucketAcl"},
    "FULL_CONTROL": LISTS | PUTS | DELETES | {"GetBucketAcl", "PutBucketAcl"},
}
OBJECT_RIGHTS = {
    "READ": READS,
    "WRITE": set[str](),
    "READ_ACP": {"GetObjectAcl"},
    "WRITE_ACP": {"PutObjectAcl"},
    "FULL_CONTROL": READS | {"GetObjectAcl", "PutObjectAcl"},
}


@pytest.mark.parametrize("right", BUCKET_RIGHTS)
async def test_grant_on_a_bucket_allows_the_documented_operations(right: str) -> None:
    found = await allowed(STRANGER, bucket=((STRANGER, right),))
    assert found == BUCKET_RIGHTS[right] | BY_SIGNATURE


@pytest.mark.parametrize("right", OBJECT_RIGHTS)
async def test_grant_on_an_object_allows_the_documented_operations(right: str) -> None:
    found = await allowed(STRANGER, object_=((STRANGER, right),))
    assert found == OBJECT_RIGHTS[right] | BY_SIGNATURE


@pytest.mark.parametrize("right", acl.PERMISSIONS)
async def test_grant_to_another_account_allows_nothing(right: str) -> None:
    for grantee in ("somebody else", LOG_DELIVERY, STRANGER.upper(), ""):
        granted = ((grantee, right),)
        assert await allowed(STRANGER, bucket=granted, object_=granted) == BY_SIGNATURE
        assert await allowed(None, bucket=granted, object_=granted) == set()


@pytest.mark.parametrize("right", BUCKET_RIGHTS)
async def test_grant_to_all_users_includes_anonymous_requests(right: str) -> None:
    granted = ((ALL_USERS, right),)
    opened = BUCKET_RIGHTS[right] | OBJECT_RIGHTS[right]
    assert await allowed(STRANGER, bucket=granted, object_=granted) == opened | BY_SIGNATURE
    assert await allowed(None, bucket=granted, object_=granted) == opened


@pytest.mark.parametrize("right", BUCKET_RIGHTS)
async def test_grant_to_authenticated_users_excludes_anonymous_requests(right: str) -> None:
    granted = ((AUTHENTICATED_USERS, right),)
    opened = BUCKET_RIGHTS[right] | OBJECT_RIGHTS[right]
    assert await allowed(STRANGER, bucket=granted, object_=granted) == opened | BY_SIGNATURE
    assert await allowed(None, bucket=granted, object_=granted) == set()


async def test_without_a_grant_nothing_is_allowed() -> None:
    assert await allowed(STRANGER) == BY_SIGNATURE
    assert await allowed(None) == set()


async def test_bucket_owner_has_all_rights_to_bucket_but_reads_no_object_of_another_account() -> None:
    closed = READS | {"GetObjectAcl", "PutObjectAcl"}
    kept = {"UploadPart", "UploadPartCopy", "CompleteMultipartUpload"}
    assert await allowed(OWNER) == BUILT - closed - kept
    assert await allowed(OWNER, bucket=((STRANGER, "FULL_CONTROL"),)) == BUILT - closed - kept


async def test_object_owner_has_all_rights_to_object_but_not_to_bucket() -> None:
    tags = {"GetObjectTagging", "PutObjectTagging", "DeleteObjectTagging"}
    own = READS | {"GetObjectAcl", "PutObjectAcl"} | tags
    locks = {name for name in BUILT if ROW[name].permission.on is Scope.OBJECT} - own
    assert await allowed(WRITER) == own | locks | BY_SIGNATURE


async def test_owner_operations_are_not_allowed_by_grants() -> None:
    everything = ((STRANGER, "FULL_CONTROL"), (ALL_USERS, "FULL_CONTROL"))
    for operation in ("DeleteBucket", "PutBucketTagging", "GetBucketLocation", "PutObjectTagging"):
        assert not await may(STRANGER, operation, bucket=everything, object_=everything)


async def test_missing_object_counts_as_the_bucket_owners() -> None:
    assert await may(OWNER, "GetObject", missing=True)
    assert not await may(STRANGER, "GetObject", missing=True)


# --- multipart uploads -------------------------------------------------------------------------------


async def test_initiator_with_write_permission_may_continue_its_upload() -> None:
    for operation in OF_UPLOADS:
        assert await may(STRANGER, operation, upload=STRANGER, bucket=((STRANGER, "WRITE"),))


async def test_initiator_without_write_permission_may_not_continue_its_upload() -> None:
    for operation in OF_UPLOADS:
        assert not await may(STRANGER, operation, upload=STRANGER)


async def test_write_permission_gives_no_access_to_the_upload_of_another_account() -> None:
    """A right to write to a bucket must not allow uploading data in the name of another account."""
    for name in (STRANGER, None):
        for operation in OF_UPLOADS:
            granted = ((ALL_USERS, "FULL_CONTROL"), (STRANGER, "FULL_CONTROL"))
            assert not await may(name, operation, upload=WRITER, bucket=granted)


async def test_bucket_owner_can_only_list_and_abort_uploads_of_other_accounts() -> None:
    found = {operation for operation in OF_UPLOADS if await may(OWNER, operation, upload=WRITER)}
    assert found == {"AbortMultipartUpload", "ListParts"}


# --- without ACLs ------------------------------------------------------------------------------------


async def test_without_acls_only_the_bucket_owner_has_rights() -> None:
    everything = ((ALL_USERS, "FULL_CONTROL"), (STRANGER, "FULL_CONTROL"))
    given: dict[str, Any] = {"bucket": everything, "object_": everything, "acls": False}
    assert await allowed(OWNER, upload=OWNER, **given) == BUILT
    assert await allowed(STRANGER, **given) == BY_SIGNATURE
    assert await allowed(WRITER, **given) == BY_SIGNATURE
    assert await allowed(None, **given) == set()
