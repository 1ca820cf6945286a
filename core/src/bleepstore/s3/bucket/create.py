"""CreateBucket.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateBucket.html If ``server.region`` is
configured, all buckets are in this region, also after the operator changes the setting: replies name the
region that signatures must contain. Otherwise the region of a bucket comes from its CreateBucket.
"""

from __future__ import annotations

import re

from bleepstore import xml
from bleepstore.auth.policies.acl import bucket_acl_from_headers, dialect_ignores_acls, has_acl_headers
from bleepstore.auth.policies.acl_controls import (
    ENFORCED,
    OWNERSHIP,
    OWNERSHIPS,
    ownership,
    reject_public_acl,
)
from bleepstore.auth.policies.named_buckets import documents_of_owner
from bleepstore.auth.policy_terms import ARN
from bleepstore.auth.regions import CLASSIC_REGION, EUROPE, configured_region, location_of
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.object_headers import reject_unsupported_headers
from bleepstore.http.rehearsal_hooks import RegionalEndpoints
from bleepstore.metadata import BucketRecord, Reason, Refused
from bleepstore.metadata.commands import CreateBucket
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.objects.folder_in_use import FolderInUse
from bleepstore.objects.name_rules import check_bucket_name
from bleepstore.s3.authorization import authorize_bucket
from bleepstore.s3.bucket.bucket_tagging import BUCKET_TAGGING
from bleepstore.s3.bucket.configuration import put_bucket_document
from bleepstore.s3.bucket.creation_permissions import (
    SET_ACL,
    authorize_creation,
    authorize_name,
    authorize_settings,
)
from bleepstore.s3.bucket.namespace import check_namespace
from bleepstore.s3.bucket.object_lock import documents_at_creation
from bleepstore.s3.bucket.ownership import check_available
from bleepstore.s3.dialect_check import follows_minio
from bleepstore.s3.documents import read_body
from bleepstore.s3.tags import bucket_tags
from bleepstore.xml.shapes import CreateBucketConfiguration

_REGIONS = """
af-south-1 ap-east-1 ap-east-2 ap-northeast-1 ap-northeast-2 ap-northeast-3 ap-south-1 ap-south-2
ap-southeast-1 ap-southeast-2 ap-southeast-3 ap-southeast-4 ap-southeast-5 ap-southeast-6
ap-southeast-7 ca-central-1 ca-west-1 cn-north-1 cn-northwest-1 EU eu-central-1 eu-central-2
eu-north-1 eu-south-1 eu-south-2 eu-west-1 eu-west-2 eu-west-3 il-central-1 me-central-1 me-south-1
mx-central-1 sa-east-1 us-east-2 us-gov-east-1 us-gov-west-1 us-west-1 us-west-2
"""
REGIONS = frozenset(_REGIONS.split())
"""The location constraints of the SDK's model. A wrong region gets another error than an unknown one."""
_REGION = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
"""Regions of any S3 service. Other characters are refused, because replies have the region in a header."""
_SIGNED_REGION = re.compile(r"/[0-9]{8}/([a-z-]{1,32}-[0-9]{1,2})/s3/aws4_request")
"""A region in the form of AWS, in a credential. ``aws-global`` and ``auto`` have no regional endpoint."""


async def create_bucket(x: Exchange) -> Reply:
    """Create a bucket, optionally with a location constraint, tags, an ACL, ownership and object lock."""
    account = x.identity.account
    name = x.bucket_name
    if account is None or name is None:
        raise S3Error("AccessDenied")
    check_bucket_name(name)
    reject_unsupported_headers(x.headers, x.services.settings)
    documents = documents_at_creation(x)
    body = await read_body(x)
    configuration = xml.read(CreateBucketConfiguration, body) if body else CreateBucketConfiguration()
    if RegionalEndpoints in x.services.shared:
        _check_endpoint(x, configuration.location_constraint)
    region = _region(x, configuration.location_constraint)
    check_namespace(x, account, region)
    if configuration.location is not None or configuration.bucket is not None:
        raise S3Error("NotImplemented", "Directory buckets are not implemented.")
    chosen = _ownership(x)
    disabled = chosen == ENFORCED or x.services.settings.auth.acls == "disabled"
    acl = bucket_acl_from_headers(x, account.id, disabled=disabled)
    tags = bucket_tags(configuration.tags or ())
    if tags:
        documents[BUCKET_TAGGING.name] = tags
    if chosen is not None:
        documents[OWNERSHIP] = chosen.encode()
    command = CreateBucket(
        id=x.services.new_id(),
        at=x.now,
        name=name,
        owner=account.id,
        region=region,
        acl=acl,
        documents={**documents, **documents_of_owner(account)},
    )
    await authorize_creation(x, command)
    await _create(x, command)
    return Reply(headers={"location": f"/{name}", "x-amz-bucket-arn": ARN + name})


async def _create(x: Exchange, command: CreateBucket) -> None:
    """Create the bucket, or reset the ACL if the client already has a bucket of this name. Raises S3Error."""
    metadata = x.services.metadata
    if metadata.replicated:
        await metadata.current()  # another node may have deleted the bucket just now
    bucket = await metadata.bucket(command.name)
    if bucket is None:
        await authorize_name(x, command.name)
        await authorize_settings(x, command)
        await _refuse_existing_folder(x, command)
        try:
            await x.services.objects.create_bucket(command)
        except FolderInUse as fault:
            message = f"The bucket was not created, because {fault}."
            raise S3Error("BucketAlreadyExists", message, BucketName=command.name) from fault
        except Refused as refusal:
            if refusal.reason is not Reason.BUCKET_EXISTS:
                raise
            bucket = await metadata.bucket(command.name)
            if bucket is None:  # it was deleted again
                raise S3Error("OperationAborted") from refusal
        else:
            return
    await _create_again(x, command, bucket)


async def _refuse_existing_folder(x: Exchange, command: CreateBucket) -> None:
    """In a gateway, keep other accounts from the cloud's existing files, which belong to the root account."""
    services = x.services
    if command.owner == services.accounts.first.id or not services.storage.capabilities.shared:
        return
    from bleepstore.objects.gateway.gateway import GatewayObjects  # a local store does not load it

    if isinstance(services.objects, GatewayObjects) and await services.objects.has_folder(command.name):
        message = (
            "The cloud already has a folder with this name. To make it a bucket, the operator can run "
            f"`bleepstore import --bucket {command.name} DIR` with the server's configuration."
        )
        raise S3Error("BucketAlreadyExists", message, BucketName=command.name)


async def _create_again(x: Exchange, command: CreateBucket, bucket: BucketRecord) -> None:
    """Answer for an existing bucket. In us-east-1 its owner succeeds and resets the ACL, as on AWS.

    A request for object lock fails if the bucket has none, because the client would rely on it. If the
    request contains no ACL and the client has no right to change it, the ACL stays unchanged.
    """
    if bucket.owner != command.owner:
        raise S3Error("BucketAlreadyExists", BucketName=command.name)
    x.bucket = bucket
    await authorize_settings(x, command)
    await x.services.objects.restore_bucket(bucket)
    unlocked = OBJECT_LOCK in command.documents and OBJECT_LOCK not in bucket.documents
    if unlocked or not command.region == location_of(x.services.settings, bucket) == CLASSIC_REGION:
        raise S3Error("BucketAlreadyOwnedByYou", BucketName=command.name)
    await reject_public_acl(x, command.acl)
    if command.acl is not None and await ownership(x.services, bucket) == ENFORCED:
        raise S3Error("InvalidBucketAclWithObjectOwnership")
    if bucket.acl == command.acl:
        return
    try:
        await authorize_bucket(x, SET_ACL)
    except S3Error:
        if has_acl_headers(x):
            raise
        return
    await put_bucket_document(x, "acl", command.acl)


def _ownership(x: Exchange) -> str | None:
    """The Object Ownership in the headers. Raises S3Error InvalidArgument, NotImplemented."""
    chosen = x.headers.get("x-amz-object-ownership")
    if not chosen or dialect_ignores_acls(x.services):
        return None
    if chosen not in OWNERSHIPS:
        raise invalid_argument("Invalid x-amz-object-ownership", "x-amz-object-ownership", chosen)
    check_available(x, chosen)
    return chosen


def _region(x: Exchange, constraint: str | None) -> str:
    """The region of a new bucket: the configured region, or if there is none, the region in the request.

    Raises S3Error as :func:`_check_location`, and InvalidLocationConstraint for an invalid region.
    """
    region = configured_region(x.services.settings)
    if follows_minio(x) and constraint in (None, "", region):
        return region or CLASSIC_REGION
    if region is not None:
        _check_location(constraint, region)
        return region
    if constraint is None:
        return CLASSIC_REGION
    if not _REGION.fullmatch(constraint):
        raise S3Error("InvalidLocationConstraint", LocationConstraint=constraint[:64])
    return constraint


def _check_location(constraint: str | None, region: str) -> None:
    """Check the location constraint of a request to a server in ``region``.

    Raises S3Error IllegalLocationConstraintException for another region or a missing constraint, and
    InvalidLocationConstraint for an unknown region or ``us-east-1``, which must have no constraint.
    """
    if _names_region(constraint, region):
        return
    if constraint is not None and (constraint == region or constraint not in REGIONS | {CLASSIC_REGION}):
        raise S3Error("InvalidLocationConstraint", LocationConstraint=constraint)
    raise _illegal_location(constraint)


def _check_endpoint(x: Exchange, constraint: str | None) -> None:
    """Check a location constraint as AWS's endpoint for the region of the signature does.

    The endpoint of us-east-1 also creates buckets in other regions. It stands for a signature without a
    region. Raises S3Error IllegalLocationConstraintException, InvalidLocationConstraint.
    """
    signed = _SIGNED_REGION.search(x.query.get("X-Amz-Credential") or x.headers.get("authorization", ""))
    if signed is None or signed[1] == CLASSIC_REGION:
        if constraint == CLASSIC_REGION:
            raise S3Error("InvalidLocationConstraint", LocationConstraint=constraint)
    elif not _names_region(constraint, signed[1]):
        raise _illegal_location(constraint and constraint[:64])


def _names_region(constraint: str | None, region: str) -> bool:
    if constraint == EUROPE:
        return region == "eu-west-1"
    return constraint == (None if region == CLASSIC_REGION else region)


def _illegal_location(constraint: str | None) -> S3Error:
    return S3Error(
        "IllegalLocationConstraintException",
        f"The {constraint or 'unspecified'} location constraint is incompatible for the region specific "
        "endpoint this request was sent to.",
    )
