"""The built-in authorizer of bucket policies."""

# An *authorizer* votes ALLOW, DENY or ABSTAIN on an access. One DENY refuses the request. After ABSTAIN,
# another authorizer can still allow it. This one abstains if the bucket has no policy, or no statement fits.
#
# A policy can deny any request for the bucket and its objects, with one exception: the owner itself (not its
# users or sessions) can always read, replace and delete the policy.
#
# An allow becomes ABSTAIN if it meets an *obstacle*:
#
# - the action is not one of S3;
# - the policy is public, the bucket has RestrictPublicBuckets, and the caller is not of the owner's account;
# - the request writes to a multipart upload that another account started;
# - the owner of the bucket does not own the object.
#
# Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/how-s3-evaluates-access-control.html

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

        identity = access.identity
        owner_manages_policy = (
            access.permission.action in POLICY_ACTIONS
            and identity.account is not None
            and identity.account.acts_as(bucket.owner)
            and identity.user is None
            and identity.session is None
            and not identity.limits  # on a test server, the account then stands for a role
        )
        if owner_manages_policy:
            # Not even a deny applies, or the owner could never repair a wrong policy.
            return _ABSTAIN

        policy = await self._policy(access, bucket)
        if policy is None:
            return _ABSTAIN

        # All `needed` actions must be allowed. The `related` ones must only not be denied.
        needed, related = await required_actions(access, bucket)
        decision = policy.decide(access, needed, related)
        if decision is not Decision.ALLOW:
            return decision

        obstacle = await self._obstacle(access, bucket, policy)
        if obstacle is not None:
            access.rule = f"{access.rule}, but {obstacle}"
            return _ABSTAIN
        return decision

    async def could_allow(self, access: Access) -> bool:
        """Whether a statement that is about the caller allows the action for any key."""
        bucket = access.bucket
        if bucket is None or POLICY not in bucket.documents:
            return False
        policy = await self._policy(access, bucket)
        if policy is None:
            return False

        action = access.permission.action
        version_action = OF_VERSIONS.get(action, action)
        if not policy.could_allow(access, [action, version_action]):
            return False
        return await self._obstacle(access, bucket, policy) is None

    async def bucket_policy(self, access: Access) -> Policy | None:
        """The compiled policy of the bucket of an access, if it has one."""
        bucket = access.bucket
        if bucket is None or POLICY not in bucket.documents:
            return None
        return await self._policy(access, bucket)

    async def _policy(self, access: Access, bucket: BucketRecord) -> Policy | None:
        """The compiled policy of the bucket, or ``None`` if it was just deleted."""
        metadata = access.exchange.services.metadata
        dialect = access.exchange.services.dialect
        document = await metadata.bucket_document(bucket.id, POLICY)
        if document is None:
            return None

        # A *binding* is a document with the ids of the users that the policy named when it was put. The same
        # text, put again, can mean other users. Its binding then has a new name, and so a new cache key.
        binding_names = tuple(name for name in bucket.documents if name.startswith(POLICY_USERS))
        cache_key = (bucket.id, document, binding_names, dialect)
        policy = self._policies.get(cache_key)
        if policy is not None:
            return policy

        # Imported here, because it takes 1 MB and most servers have no policy.
        from bleepstore.auth.policies.bucket_policy import compile_policy
        from bleepstore.auth.policies.policy_users import binding_of

        binding = None
        if binding_names:
            binding = await binding_of(metadata, bucket, document)
        policy = compile_policy(document, bucket.name, self._accounts, binding, dialect)
        self._policies.add(cache_key, policy, document)
        return policy

    async def _obstacle(self, access: Access, bucket: BucketRecord, policy: Policy) -> str | None:
        """Why an allow of the policy does not count for this access, or ``None`` if it counts."""
        action = access.permission.action
        if action.startswith(OWN_SERVICE):
            # Otherwise the permission to put a policy would include all `bleepstore:` actions.
            return f"a bucket policy can only deny {action}"

        record = access.object
        upload = access.upload
        account = access.identity.account
        services = access.exchange.services
        is_owner = account is not None and account.acts_as(bucket.owner)
        if not is_owner:
            block = await public_access(services, bucket)
            if block.restrict_public_buckets and policy.public:
                return "the bucket's public access block restricts it to the owner (RestrictPublicBuckets)"

        if upload is not None and action == "s3:PutObject":
            # https://docs.aws.amazon.com/AmazonS3/latest/userguide/mpuoverview.html#mpuAndPermissions
            dialect = services.dialect
            if account is not None:
                is_initiator = account.id == upload.initiator
            elif dialect and "CreateMultipartUpload" not in dialect.signed_operations:
                # Unlike AWS's rules, this dialect has anonymous uploads. They are recorded as the owner's.
                is_initiator = upload.initiator == bucket.owner
            else:
                is_initiator = False
            return None if is_initiator else "another account started the upload"

        # An unfinished upload belongs to the bucket. GetPart asks separately about its future object.
        if record is None or upload is not None or record.properties.owner == bucket.owner:
            return None
        # If ACLs are disabled for the server or the bucket, the owner of the bucket owns all its objects.
        if not self._acls or await ownership(services, bucket) == ENFORCED:
            return None
        return "the object and the bucket belong to different accounts"
