"""Lets SimulatePrincipalPolicy decide with a policy that is not saved. Nothing is stored."""

from __future__ import annotations

from dataclasses import replace

from bleepstore.access import PolicyText, User
from bleepstore.auth.policies.actions import POLICY
from bleepstore.auth.policies.bucket_policy import check, compile_policy, no_principal
from bleepstore.auth.policies.policy_authorizer import PolicyAuthorizer
from bleepstore.auth.policies.policy_language import Policy
from bleepstore.auth.policies.policy_users import Binding, find_users
from bleepstore.auth.users.attached_policies import only_denies
from bleepstore.exchange import Access, Services
from bleepstore.metadata import BucketRecord
from bleepstore.user_input.byte_order_marks import without_mark


def with_draft(user: User, draft: PolicyText) -> User:
    """The user with the draft in place of the policy with the same origin, or added if there is none."""
    denies_origin = f"the denies of {draft.origin}"
    origins = {text.origin for text in user.policies}
    is_granted = draft.origin in origins
    is_in_disabled_group = denies_origin in origins

    boundary = user.boundary
    boundary_origin = f"permissions boundary {draft.origin.removeprefix('policy ')}"
    is_boundary = boundary is not None and boundary.origin == boundary_origin
    if is_boundary:
        boundary = draft._replace(origin=boundary_origin)

    policies = [text for text in user.policies if text.origin not in (draft.origin, denies_origin)]
    if is_granted:
        policies.append(draft)
    elif is_in_disabled_group:
        denies = only_denies(draft)
        if denies is not None:
            policies.append(denies)
    elif not is_boundary:  # a policy that is only the boundary grants nothing
        policies.append(draft)
    return replace(user, policies=tuple(policies), boundary=boundary)


class _DraftAuthorizer(PolicyAuthorizer):
    def __init__(self, services: Services, policy: Policy | None) -> None:
        super().__init__(services.accounts, acls=services.settings.auth.acls == "enabled")
        self._draft = policy

    async def _policy(self, access: Access, bucket: BucketRecord) -> Policy | None:
        return self._draft


class BucketDrafts:
    """One document as the policy of each bucket in a call. An empty document is not a policy."""

    def __init__(self, document: str) -> None:
        self._document = without_mark(document).encode()
        self._last: tuple[str, Policy | None] = ("", None)

    async def apply(self, access: Access) -> None:
        """Change a simulated access. Raises S3Error MalformedPolicy, as PutBucketPolicy does."""
        bucket = access.bucket
        services = access.exchange.services
        if bucket is None:
            return
        if self._document and self._last[0] != bucket.name:
            self._last = bucket.name, await self._compile(services, bucket.name)
        authorizers = [
            _DraftAuthorizer(services, self._last[1]) if isinstance(each, PolicyAuthorizer) else each
            for each in services.authorizers
        ]
        access.bucket = replace(bucket, documents=bucket.documents | {POLICY})
        access.exchange.services = replace(services, authorizers=authorizers)

    async def _compile(self, services: Services, bucket: str) -> Policy:
        arns = check(self._document, bucket, services.accounts, services.dialect).user_arns
        users = await find_users(services, arns)
        if missing := arns - users.keys():
            raise no_principal(min(missing))
        return compile_policy(
            self._document, bucket, services.accounts, Binding(users=users), services.dialect
        )
