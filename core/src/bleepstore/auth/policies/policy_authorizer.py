"""The built-in authorizer of bucket policies.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/how-s3-evaluates-access-control.html
The policy of a bucket can deny any request for the bucket and its objects. It can allow requests for the
bucket, and for the objects in it that the owner of the bucket owns, but only with actions of S3.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from bleepstore.access import Accounts, Decision
from bleepstore.auth.policies.acl_controls import ENFORCED, ownership, public_access
from bleepstore.auth.policies.actions import OF_VERSIONS, OWN_SERVICE, POLICY, POLICY_ACTIONS, POLICY_USERS
from bleepstore.auth.policies.policy_cache import PolicyCache
from bleepstore.auth.policies.required_actions import required_actions
from bleepstore.exchange import Access, Authorizer

if TYPE_CHECKING:
    from bleepstore.auth.policies.policy_language import Policy
    from bleepstore.metadata import BucketRecord

_ABSTAIN = Decision.ABSTAIN  # read at every request: most buckets have no policy


class PolicyAuthorizer(Authorizer):
    """Votes as the bucket's policy says. Abstains if the bucket has none."""

    def __init__(self, accounts: Accounts, *, acls: bool) -> None:
        self._accounts = accounts
        self._policies = PolicyCache()
        self._acls = acls

    async def authorize(self, access: Access) -> Decision:
        bucket = access.bucket
        if bucket is None or POLICY not in bucket.documents:
            return _ABSTAIN
        account = access.identity.account
        action = access.permission.action
        if (
            action in POLICY_ACTIONS
            and account is not None
            and account.acts_as(bucket.owner)
            and access.identity.user is None
            and access.identity.session is None
        ):
            return Decision.ABSTAIN
        policy = await self._policy(access, bucket)
        if policy is None:
            return Decision.ABSTAIN
        needed, related = await required_actions(access, bucket)
        verdict = policy.decide(access, needed, related)
        if verdict is Decision.ALLOW and (obstacle := await self._obstacle(access, bucket, policy)):
            access.rule = f"{access.rule}, but {obstacle}"
            return Decision.ABSTAIN
        return verdict

    async def could_allow(self, access: Access) -> bool:
        """Whether a statement that is about the caller allows the action for any key."""
        bucket = access.bucket
        if bucket is None or POLICY not in bucket.documents:
            return False
        policy = await self._policy(access, bucket)
        if policy is None:
            return False
        action = access.permission.action
        actions = [action, OF_VERSIONS.get(action, action)]
        return policy.could_allow(access, actions) and not await self._obstacle(access, bucket, policy)

    async def bucket_policy(self, access: Access) -> Policy | None:
        """The compiled policy of the bucket of an access, if it has one."""
        bucket = access.bucket
        return (
            None if bucket is None or POLICY not in bucket.documents else await self._policy(access, bucket)
        )

    async def _policy(self, access: Access, bucket: BucketRecord) -> Policy | None:
        """The compiled policy of the bucket, from a cache."""
        metadata = access.exchange.services.metadata
        dialect = access.exchange.services.dialect
        document = await metadata.bucket_document(bucket.id, POLICY)
        if document is None:
            return None
        # Part of the cache key: the same text, put again, can refer to other users. Its binding has a new
        # name.
        bindings = tuple(name for name in bucket.documents if name.startswith(POLICY_USERS))
        known = self._policies
        key = (bucket.id, document, bindings, dialect)
        policy = known.get(key)
        if policy is None:
            # Imported here, because it takes 1 MB and most servers have no policy.
            from bleepstore.auth.policies.bucket_policy import compile_policy
            from bleepstore.auth.policies.policy_users import binding_of

            binding = await binding_of(metadata, bucket, document) if bindings else None
            policy = compile_policy(document, bucket.name, self._accounts, binding, dialect)
            known.add(key, policy, document)
        return policy

    async def _obstacle(self, access: Access, bucket: BucketRecord, policy: Policy) -> str | None:
        """Why the policy cannot allow this: the owner of the bucket blocks it, or does not own the object."""
        if access.permission.action.startswith(OWN_SERVICE):
            return f"a bucket policy can only deny {access.permission.action}"
        found = access.object
        upload = access.upload
        account = access.identity.account
        services = access.exchange.services
        is_owner = account is not None and account.acts_as(bucket.owner)
        if not is_owner and (await public_access(services, bucket)).restrict_public_buckets and policy.public:
            return "the bucket's public access block restricts it to the owner (RestrictPublicBuckets)"
        if upload is not None and access.permission.action == "s3:PutObject":
            # https://docs.aws.amazon.com/AmazonS3/latest/userguide/mpuoverview.html#mpuAndPermissions
            dialect = services.dialect
            if account is None and dialect and "CreateMultipartUpload" not in dialect.signed_operations:
                mine = upload.initiator == bucket.owner  # an anonymous upload is recorded as the owner's
            else:
                mine = account is not None and account.id == upload.initiator
            return None if mine else "another account started the upload"
        # An unfinished upload belongs to the bucket. GetPart also needs the right to its future object.
        if found is None or upload is not None or found.properties.owner == bucket.owner or not self._acls:
            return None
        if await ownership(services, bucket) == ENFORCED:
            return None
        return "the object and the bucket belong to different accounts"
