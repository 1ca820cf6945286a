"""The policy of a bucket. It is evaluated in :mod:`bleepstore.auth.policies.bucket_policy`, which
needs 1 MB of memory and is only imported if there is a policy.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketPolicy.html and its relatives.
"""

from __future__ import annotations

from collections.abc import Set
from typing import TYPE_CHECKING

from bleepstore.auth.policies.acl_controls import public_access
from bleepstore.auth.policies.actions import POLICY, POLICY_USERS
from bleepstore.auth.refusal_reasons import access_denied
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply, Services
from bleepstore.http.rehearsal_hooks import is_lenient
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.s3.documents import document, read_body
from bleepstore.user_input.byte_order_marks import decode_text
from bleepstore.xml.shapes import PolicyStatus

if TYPE_CHECKING:
    from bleepstore.auth.policies.policy_language import Policy
    from bleepstore.auth.policies.policy_users import Binding


class _BucketPolicy(Configuration):
    async def read(self, x: Exchange) -> bytes:
        """The policy in UTF-8 without a byte order mark, which is the form in which it is stored."""
        try:
            body = await read_body(x)
        except S3Error as error:
            if error.code != "MalformedXML":
                raise
            from bleepstore.auth.policies.bucket_policy import TOO_LARGE

            raise S3Error("MalformedPolicy", TOO_LARGE) from error
        try:
            return decode_text(body).encode()
        except UnicodeDecodeError:
            return body  # the check reports the position

    async def get(self, x: Exchange) -> Reply:
        """The original document, but with current ARNs of renamed users, and unique ids of deleted ones."""
        reply = await super().get(x)
        from bleepstore.auth.policies.policy_users import binding_of, policy_as_shown
        from bleepstore.auth.policies.repeated_sids import with_original_sids

        stored = reply.body
        assert isinstance(stored, bytes)
        body = reply.body = with_original_sids(stored)
        if binding := await binding_of(x.services.metadata, x.loaded_bucket, stored):
            reply.body = await policy_as_shown(x.services, body, binding)
        return reply

    async def delete(self, x: Exchange) -> Reply:
        """Delete the policy and the list of users that it names."""
        reply = await super().delete(x)
        if any(name.startswith(POLICY_USERS) for name in x.loaded_bucket.documents):
            from bleepstore.auth.policies.policy_users import unbind_others

            await unbind_others(x.services, x.loaded_bucket, None, x.now)
        return reply


async def _check(x: Exchange, body: bytes) -> bytes:
    """Validate a policy, and store which users it names.

    Raises S3Error MalformedPolicy (also for unsupported elements), AccessDenied (public access is blocked).
    """
    from bleepstore.auth.policies.bucket_policy import check
    from bleepstore.auth.policies.policy_users import Binding

    services = x.services
    bucket = x.loaded_bucket
    policy = check(body, bucket.name, services.accounts, services.dialect, any_name=is_lenient(services))
    users = await check_in_store(services, bucket, policy)
    await prepare_store(services, bucket, policy, body, Binding(users=users), x.now)
    return body


async def check_in_store(
    services: Services, bucket: BucketRecord, policy: Policy, future_users: Set[str] = frozenset()
) -> dict[str, str]:
    """Check that the users of a valid policy exist, and that it may be public. Returns their ids by ARN.

    ``future_users``: ARNs that need not exist yet. Raises S3Error MalformedPolicy, AccessDenied.
    """
    from bleepstore.auth.policies.bucket_policy import no_principal
    from bleepstore.auth.policies.policy_users import find_users

    users = await find_users(services, policy.user_arns)
    if not is_lenient(services) and (missing := policy.user_arns - users.keys() - future_users):
        raise no_principal(min(missing))
    if policy.public and (await public_access(services, bucket)).block_public_policy:
        raise access_denied("the bucket's public access block refuses public policies (BlockPublicPolicy)")
    return users


async def prepare_store(
    services: Services, bucket: BucketRecord, policy: Policy, body: bytes, binding: Binding, at: int
) -> None:
    """Store what a policy needs before it is put: its feature level, and the ids of its users."""
    from bleepstore.auth.policies.policy_users import bind, may_name_users, unbind_others
    from bleepstore.s3.bucket.policy_level import level_document

    metadata = services.metadata
    if marker := level_document(policy, bucket.name):
        await metadata.apply(
            PutIamDocuments(id=services.new_id(), at=at, documents={marker: b""}, unchanged={})
        )
    stored = await metadata.bucket_document(bucket.id, POLICY) if POLICY in bucket.documents else None
    await unbind_others(services, bucket, stored, at)
    if may_name_users(body):
        await bind(services, bucket, body, binding, at)


BUCKET_POLICY = _BucketPolicy(
    name=POLICY,
    shape=None,
    absent="NoSuchBucketPolicy",
    check=_check,
    put_status=204,
)


async def get_bucket_policy_status(x: Exchange) -> Reply:
    """Whether the policy gives access to everybody."""
    stored = await BUCKET_POLICY.stored(x)
    if stored is None:
        raise S3Error("NoSuchBucketPolicy", BucketName=x.loaded_bucket.name)
    from bleepstore.auth.policies.bucket_policy import compile_policy

    policy = compile_policy(stored, x.loaded_bucket.name, x.services.accounts, dialect=x.services.dialect)
    return document(PolicyStatus(is_public=policy.public))
