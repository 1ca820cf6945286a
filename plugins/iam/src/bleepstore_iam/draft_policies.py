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
    """The user with the draft instead of the policy with the same origin, or else in addition."""
    of_disabled_group = f"the denies of {draft.origin}"
    origins = {text.origin for text in user.policies}
    others = [text for text in user.policies if text.origin not in (draft.origin, of_disabled_group)]
    is_disabled = of_disabled_group in origins and draft.origin not in origins
    counted = only_denies(draft) if is_disabled else draft
    boundary = user.boundary
    as_boundary = f"permissions boundary {draft.origin.removeprefix('policy ')}"
    if boundary is not None and boundary.origin == as_boundary:
        boundary = draft._replace(origin=as_boundary)
        if origins.isdisjoint((draft.origin, of_disabled_group)):
            counted = None
    return replace(user, policies=(*others, *filter(None, [counted])), boundary=boundary)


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
