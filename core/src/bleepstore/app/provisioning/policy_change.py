"""Changes the statements of a stored bucket policy, with the checks and the bindings of PutBucketPolicy."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from typing import Any

from bleepstore.app.provisioning import policy_statements as statements
from bleepstore.app.provisioning.configured_buckets import BucketMustWait
from bleepstore.app.provisioning.policy_statements import Statement
from bleepstore.auth.policies.bucket_policy import compile_policy
from bleepstore.auth.policies.policy_language import Policy
from bleepstore.auth.policies.policy_users import Binding, binding_of
from bleepstore.auth.users.iam_records import UserRecord, all_of
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.s3.bucket.policy import check_in_store, prepare_store


def is_public(services: Services, bucket: BucketRecord, document: bytes | None) -> bool:
    try:
        return document is not None and _compiled(services, bucket, document).public
    except S3Error:
        return False  # an invalid policy refuses every request


def _compiled(services: Services, bucket: BucketRecord, document: bytes) -> Policy:
    return compile_policy(document, bucket.name, services.accounts, dialect=services.dialect)


class PolicyChange:
    """The policy of one bucket, from the stored one to the new one."""

    def __init__(self, services: Services, bucket: BucketRecord, stored: bytes | None) -> None:
        self._services = services
        self._bucket = bucket
        self._stored = stored
        self._root, self._before = statements.read_policy(stored)
        self._after = self._before
        self._was_edited = False
        self._added: list[Statement] = []
        self._future_users: set[str] = set()
        self._stored_binding = self._binding = Binding()

    @classmethod
    async def of(cls, services: Services, bucket: BucketRecord, stored: bytes | None) -> PolicyChange:
        change = cls(services, bucket, stored)
        if stored is not None:
            change._stored_binding = await binding_of(services.metadata, bucket, stored) or Binding()
        return change

    def remove(self, removed: list[Statement], kept: list[Statement]) -> None:
        """Remove statements, unless they are in ``kept``. An Allow is removed even if it was edited since."""
        removed = statements.without(removed, kept)
        missing = statements.without(removed, self._after)
        self._after = statements.without(self._after, removed)
        for given in filter(statements.is_allow, missing):
            self._was_edited = True
            left = (
                statements.without_grant(one, given) if statements.without([one], kept) else one
                for one in self._after
            )
            self._after = [one for one in left if one is not None]

    def remaining_allows(self) -> list[str]:
        """Lines for the Allows that stay after a removal, if they may continue what the entry granted."""
        body = statements.write_policy(self._root, self._after)
        if not (self._was_edited or is_public(self._services, self._bucket, body)):
            return []
        allows = filter(statements.is_allow, self._after)
        return [f"keeps {statements.describe(one)}, which was put with the API" for one in allows]

    def add(self, added: list[Statement]) -> None:
        self._after = self._after + statements.without(added, self._after)
        self._added += added

    def replace_allows(
        self, root: Mapping[str, Any], declared: list[Statement], kept: list[Statement]
    ) -> None:
        """Put a declared policy. Of the other statements, the Denies and those in ``kept`` stay."""
        others = statements.without(self._after, declared)
        allows = statements.without(filter(statements.is_allow, others), kept)
        others = statements.without(others, allows)
        # Only this version has policy variables, which the other statements may use.
        has_variables = bool(others) and self._root.get("Version") == statements.VERSION
        self._root = {**root, "Version": statements.VERSION} if has_variables else dict(root)
        self._after = declared + others
        self._added += declared

    async def check(self, declared: list[Statement]) -> None:
        """Check the added statements, and find their users. Raises S3Error.

        ``declared``: the statements of the entry. They follow a configured user that was created again.
        """
        services = self._services
        number = services.accounts.first.number
        names = (user.user_name for user in services.settings.users)
        configured = {UserRecord(name=name, id="", created=0).arn(number): name for name in names}
        users = dict(self._stored_binding.users)
        if body := statements.write_policy(self._root, self._added):
            policy = _compiled(services, self._bucket, body)
            # A preview runs before the configured users are created.
            users |= await check_in_store(services, self._bucket, policy, future_users=configured.keys())

        body = statements.write_policy(self._root, declared)
        named = _compiled(services, self._bucket, body).user_arns if body else ()
        for arn in sorted(configured.keys() & named):
            # By name, because a user that existed before its entry can have a path in its ARN.
            document = await services.metadata.iam_document(UserRecord.document(configured[arn]))
            if document is None:
                self._future_users.add(arn)
            else:
                users[arn] = UserRecord.load(document.body).id
            earlier = self._stored_binding.users.get(arn)
            if earlier is not None and (document is None or earlier != users[arn]):
                users |= await self._keep_denies(arn, earlier)
        self._binding = replace(self._stored_binding, users=users)

    async def _keep_denies(self, arn: str, user_id: str) -> dict[str, str]:
        """Copy the Denies of an ARN for the user who had it before a rename. Returns that user's binding."""
        async for user in all_of(UserRecord, self._services.metadata, naming=user_id):
            if user.id == user_id:
                current = user.arn(self._services.accounts.first.number)
                denies = [one for one in self._after if not statements.is_allow(one)]
                of_user = [one for one in denies if json.dumps(arn) in json.dumps(one.get("Principal"))]
                copies = [{**one, "Principal": {"AWS": current}} for one in of_user]
                self._after = self._after + statements.without(copies, self._after)
                return {current: user_id} if copies else {}
        return {}

    @property
    def is_needed(self) -> bool:
        has_new_users = bool(self._after) and self._binding.users != self._stored_binding.users
        return has_new_users or bool(self.lines())

    def lines(self) -> list[str]:
        return statements.statement_changes(self._before, self._after)

    async def commit(self, put: Callable[[bytes | None, bytes | None], Awaitable[None]]) -> None:
        """Store the policy with ``put``, which takes the stored and the new document."""
        services = self._services
        if self._future_users:  # a Deny would never apply to them
            raise BucketMustWait(
                f"the policy of bucket {self._bucket.name} waits for {min(self._future_users)}"
            )
        body = statements.write_policy(self._root, self._after)
        if body is not None:
            policy = _compiled(services, self._bucket, body)
            await prepare_store(services, self._bucket, policy, body, self._binding, services.clock())
        await put(self._stored, body)
