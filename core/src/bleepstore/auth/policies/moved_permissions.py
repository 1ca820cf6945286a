"""Who loses access to a folder if it moves, and who gains access because a deny no longer covers it.

Policies name objects by their keys, so they do not follow a move. For each user, access key with a policy
and account, sample keys are decided at the old and at the new place: the folder itself, and a key for each
pattern of the policies that reaches into it. Conditions that depend on a later request, such as its address,
are taken to be favorable. ACLs do not count. The result is for warnings, and authorizes nothing.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import product
from typing import NamedTuple

from bleepstore.access import ANONYMOUS, AclRight, Decision, Identity, Permission, PolicyText, Scope
from bleepstore.auth.policies.actions import POLICY
from bleepstore.auth.policies.bucket_policy import compile_policy
from bleepstore.auth.policies.policy_language import EVERYONE, Statement
from bleepstore.auth.policies.policy_users import binding_of
from bleepstore.auth.policies.user_policy import required_policies
from bleepstore.auth.policy_terms import ARN
from bleepstore.auth.users.iam_records import UserRecord, all_of
from bleepstore.errors import S3Error
from bleepstore.exchange import Access, Exchange, Services
from bleepstore.http.wildcards import LITERAL_MARKS, Wildcard
from bleepstore.metadata import BucketRecord
from bleepstore.turns import in_turns

_LIST, *_OF_OBJECTS = (
    Permission(action=f"s3:{action}", right=AclRight.READ, on=Scope.BUCKET)
    for action in ("ListBucket", "GetObject", "PutObject", "DeleteObject")
)
_PREFIX = "s3:prefix"
_KNOWN = (_PREFIX, "aws:user", "aws:principal")
"""The beginnings of the condition keys whose values do not depend on the request."""
_SAMPLE = str.maketrans({"*": "x", "?": "x"} | {mark: text for text, mark in LITERAL_MARKS.items()})
_ALLOW = Decision.ALLOW
_DENY = Decision.DENY
_ABSTAIN = Decision.ABSTAIN


@dataclass(slots=True, kw_only=True)
class Affected:
    everyone: bool = False
    """Anonymous clients are affected. Users who have only the permissions of everyone are not named."""
    names: list[str] = field(default_factory=list)


class ChangedPermissions(NamedTuple):
    losing: Affected
    gaining: Affected


class _Place(NamedTuple):
    bucket: BucketRecord
    statements: Sequence[Statement]
    """The statements of the bucket policy."""


async def changed_permissions(
    x: Exchange, source: BucketRecord, target: BucketRecord, folders: Sequence[tuple[str, str]]
) -> ChangedPermissions:
    """Find who loses or gains access if folders move.

    ``folders`` has the old prefixes in ``source`` with their new ones in ``target``.
    """
    changes = ChangedPermissions(Affected(), Affected())
    if not folders:
        return changes
    places = await _place(x.services, source), await _place(x.services, target)
    async for name, user_name, identity in _principals(x.services):
        try:
            permissions = _Permissions(x, identity, *places)
        except S3Error:
            continue  # a damaged policy refuses all requests of its user, and must not prevent the move
        affected = await permissions.changes(folders)
        for group, is_affected in zip(changes, affected, strict=True):
            if is_affected and identity is ANONYMOUS:
                group.everyone = True
            elif is_affected and user_name not in group.names[-1:]:
                group.names.append(name)
    return changes


class LostDenies(NamedTuple):
    """The denies that cover a bucket and not a new copy of it. Their conditions and actions are ignored."""

    of_bucket: list[str]
    """The names of statements of the bucket policy."""
    callers: list[str]
    """The users and access keys that have such a deny in their policies."""


async def lost_denies(services: Services, source: BucketRecord, copy: str) -> LostDenies:
    """Find the denies that cover ``source`` and not its copy.

    ``copy`` is the name of a bucket without a policy, which has the objects of ``source``.
    """
    place = await _place(services, source)
    lost = LostDenies([statement.origin for statement in place.statements if not statement.allow], [])
    async for name, user_name, identity in _principals(services):
        with suppress(S3Error):  # a damaged policy refuses all requests of its user
            policies = required_policies(identity, services.dialect)
            statements = (statement for policy in policies for statement in policy.statements)
            is_lost = any(_denies_only(statement, ARN + source.name, ARN + copy) for statement in statements)
            if is_lost and user_name not in lost.callers:
                lost.callers.append(name)
    return lost


def _denies_only(statement: Statement, bucket: str, other: str) -> bool:
    """Whether a statement denies something in one bucket and not in the other. Both are ARNs."""
    resources = statement.resources
    if statement.allow:
        return False
    if resources.has(bucket) and not resources.has(other):
        return True
    if resources.negated:
        return resources.touches_prefix(f"{bucket}/") and not resources.has_prefix(f"{other}/")
    return not resources.has_prefix(f"{other}/") and any(
        pattern.matches_some(f"{bucket}/") and not pattern.matches_some(f"{other}/")
        for pattern in resources.patterns
    )


async def _place(services: Services, bucket: BucketRecord) -> _Place:
    document = await services.metadata.bucket_document(bucket.id, POLICY)
    if document is None:
        return _Place(bucket, ())
    binding = await binding_of(services.metadata, bucket, document)
    return _Place(
        bucket, compile_policy(document, bucket.name, services.accounts, binding, services.dialect).statements
    )


async def _principals(services: Services) -> AsyncIterator[tuple[str, str, Identity]]:
    """Yield each caller's name, the name of its user if it is an access key, and its identity.

    A key follows its user.
    """
    first = services.accounts.first
    yield "", "", ANONYMOUS
    async for entry in in_turns(services.settings.auth.users):
        if (credentials := services.accounts.credentials(entry.access_key)) is not None:
            yield entry.access_key, "", Identity(account=credentials[0], access_key=entry.access_key)
    async for record in all_of(UserRecord, services.metadata):
        if services.users is None or (user := await services.users.user(record.name)) is None:
            continue
        yield user.name, "", Identity(account=first, user=user)
        async for key in in_turns(key for key in record.keys if key.policy):
            limits = ((PolicyText("the policy of the access key", key.policy),),)
            identity = Identity(account=first, user=user, access_key=key.id, limits=limits)
            yield f"an access key of {user.name}", user.name, identity


class _Permissions:
    """The permissions of one principal at the source and at the target."""

    def __init__(self, x: Exchange, identity: Identity, source: _Place, target: _Place) -> None:
        self._x = x
        self._identity = identity
        self._source = source
        self._target = target
        self._policies = [policy.statements for policy in required_policies(identity, x.services.dialect)]
        """The policies of the key, the boundary and last the user. Each must allow a request."""

    async def changes(self, folders: Sequence[tuple[str, str]]) -> tuple[bool, bool]:
        """Whether the principal loses a permission, and whether it gains one that was denied."""
        patterns = list(self._patterns())
        loses = False
        gains = False
        async for old, new in in_turns(folders):
            if self._is_alike(patterns, old, new):
                continue
            samples = dict.fromkeys(_samples(patterns, self._source.bucket.name, old))
            async for sample, permission in in_turns(product(samples, (_LIST, *_OF_OBJECTS))):
                before = self._decide(self._source, permission, old + sample, with_public=False)
                after = self._decide(self._target, permission, new + sample, with_public=True)
                loses |= before is _ALLOW and after is not _ALLOW
                if before is _DENY and after is _ALLOW:
                    gains |= self._decide(self._target, permission, new + sample, with_public=False) is _ALLOW
        return loses, gains

    def _patterns(self) -> Iterator[Wildcard]:
        """The resources of all statements, and the values of ``s3:prefix`` in the form of resources."""
        bucket = f"{ARN}{self._source.bucket.name}/"
        for statements in (self._source.statements, *self._policies):
            for statement in statements:
                yield from statement.resources.patterns
                for condition in statement.conditions:
                    for value in condition.values if condition.key == _PREFIX else ():
                        yield Wildcard(bucket + (value.text if isinstance(value, Wildcard) else str(value)))

    def _is_alike(self, patterns: Sequence[Wildcard], old: str, new: str) -> bool:
        """Whether each pattern covers both folders or none of them. That is the usual case, and is fast."""
        if self._source.bucket.id != self._target.bucket.id:
            return False
        both = [f"{ARN}{self._source.bucket.name}/{folder}" for folder in (old, new)]
        return all(
            all(map(pattern.matches_all, both)) or not any(map(pattern.matches_some, both))
            for pattern in patterns
        )

    def _decide(self, place: _Place, permission: Permission, key: str, *, with_public: bool) -> Decision:
        """Decide like ``decision.decide``.

        ``with_public`` gives public permissions also to users and accounts.
        """
        identity = self._identity
        bucket = place.bucket
        access = Access(
            identity=identity, permission=permission, bucket=bucket, exchange=self._x, facts={_PREFIX: key}
        )
        resource = ARN + bucket.name + ("" if permission is _LIST else f"/{key}")
        statements = [
            statement
            for statement in place.statements
            if with_public or identity is ANONYMOUS or not _is_public(statement)
        ]
        of_bucket = _effect(statements, access, resource)
        effects = [_effect(policy, access, resource) for policy in self._policies]
        if _DENY in (of_bucket, *effects):
            return _DENY
        if identity.user is None:
            is_owner = identity.account is not None and identity.account.acts_as(bucket.owner)
            return _ALLOW if is_owner else of_bucket
        if all(effect is _ALLOW for effect in effects):
            return _ALLOW
        if _ABSTAIN in effects[: len(identity.limits)]:
            return _ABSTAIN
        return _effect(statements, replace(access, identity=replace(identity, account=None)), resource)


def _is_public(statement: Statement) -> bool:
    is_narrowed = any(condition.key.startswith(_KNOWN[1:]) for condition in statement.conditions)
    return statement.allow and EVERYONE in statement.principals and not is_narrowed


def _effect(statements: Sequence[Statement], access: Access, resource: str) -> Decision:
    action = access.permission.action.lower()
    effect = _ABSTAIN
    for statement in statements:
        if not (
            statement.actions.has(action) and statement.resources.has(resource) and statement.names(access)
        ):
            continue
        if all(
            condition.holds(access) if condition.key.startswith(_KNOWN) else statement.allow
            for condition in statement.conditions
        ):
            if not statement.allow:
                return _DENY
            effect = _ALLOW
    return effect


def _samples(patterns: Sequence[Wildcard], bucket: str, folder: str) -> Iterator[str]:
    """Keys in a folder, without its prefix: the empty one, and those that the patterns single out."""
    yield ""
    for pattern in patterns:
        if pattern.matches_some(f"{ARN}{bucket}/{folder}"):
            keys = pattern.text.partition("/")[2]
            # The pattern can name the folder with wildcards, or one wildcard can cover several levels.
            yield "/".join(keys.split("/")[folder.count("/") :]).translate(_SAMPLE)
            yield keys[max(keys.find("*"), 0) :].translate(_SAMPLE)
