"""Binds the users in a bucket policy to their unique ids when the policy is put.

So a renamed user keeps the access, and a new user with the name of a deleted one does not get it. The policy
is stored as it was put. Another document of the bucket has the ids::

    policy-users.HASH.TIME    {"users": {"arn:aws:iam::123456789012:user/bob": "AIDA..."}}

``HASH`` is the hash of the policy. Release 0.2 and earlier ones stored policies without such a document.
Until the next start binds such a policy, it applies to the users who have these ARNs now.

Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_principal.html
("IAM user principals") and
https://docs.aws.amazon.com/AmazonS3/latest/userguide/s3-bucket-user-policy-specifying-principal-intro.html
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from bleepstore.auth.policies.actions import POLICY_USERS
from bleepstore.auth.users.iam_records import UserRecord, all_of
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataEngine
from bleepstore.metadata.commands import PutBucketDocument


@dataclass(frozen=True, slots=True, kw_only=True)
class Binding:
    """The users in a policy at the time when it was put."""

    users: Mapping[str, str] = field(default_factory=dict)
    """Unique ids by the ARNs in the policy."""
    older: bool = False
    """The policy was stored without a binding: ``NotPrincipal`` excepts a user even without its account."""


def may_name_users(policy: bytes) -> bool:
    """Whether a policy can contain the ARN of a user.

    JSON can write ``:user/`` in another way only with a backslash. A policy is bound even if each ARN belongs
    to a configured account: the account can be removed later, and a user can be created with its access key
    as name.
    """
    return b":user/" in policy or b"\\" in policy


async def find_users(services: Services, arns: Iterable[str]) -> dict[str, str]:
    """The unique ids of users by their ARNs. ARNs that no user has are left out."""
    user_ids = {}
    for arn in arns:
        document = await services.metadata.iam_document(UserRecord.document(arn.rpartition("/")[2]))
        user = None if document is None else UserRecord.load(document.body)
        if user is not None and user.arn(services.accounts.first.number) == arn:
            user_ids[arn] = user.id
    return user_ids


async def bind(services: Services, bucket: BucketRecord, policy: bytes, binding: Binding, at: int) -> None:
    """Store the ids of the users in a policy. Call this before the policy is put."""
    body = {"users": binding.users, **({"older": True} if binding.older else {})}
    last = _latest(bucket.documents, policy)
    time = at if last is None else max(at, int(last.rpartition(".")[2]) + 1)  # clocks of nodes differ
    await _put(services, bucket, f"{_prefix(policy)}{time:015}", json.dumps(body).encode(), at)


async def unbind_others(services: Services, bucket: BucketRecord, policy: bytes | None, at: int) -> None:
    """Delete the ids that were stored for earlier policies of the bucket."""
    kept = None if policy is None else _latest(bucket.documents, policy)
    for name in bucket.documents:
        if name.startswith(POLICY_USERS) and name != kept:
            await _put(services, bucket, name, None, at)


async def binding_of(metadata: MetadataEngine, bucket: BucketRecord, policy: bytes) -> Binding | None:
    """The users in a policy; ``None`` if it names no users, or was stored without a binding."""
    name = _latest(bucket.documents, policy)
    body = None if name is None else await metadata.bucket_document(bucket.id, name)
    return None if body is None else Binding(**json.loads(body))


async def policy_as_shown(services: Services, policy: bytes, binding: Binding) -> bytes:
    """The policy with the current ARNs of its users, and with the unique ids of deleted users."""
    present = await find_users(services, binding.users)
    moved = {arn: user for arn, user in binding.users.items() if present.get(arn) != user}
    if not moved:
        return policy
    number = services.accounts.first.number
    arns = {user.id: user.arn(number) async for user in all_of(UserRecord, services.metadata)}
    shown = {arn: arns.get(user, user) for arn, user in moved.items()}
    document = json.loads(policy)
    statements = document["Statement"]
    for statement in statements if isinstance(statements, list) else [statements]:
        for element in ("Principal", "NotPrincipal"):
            if isinstance(principals := statement.get(element), dict):
                statement[element] = {kind: _replaced(names, shown) for kind, names in principals.items()}
    return json.dumps(document).encode()


def _replaced(names: Any, shown: Mapping[str, str]) -> Any:
    return [shown.get(name, name) for name in names] if isinstance(names, list) else shown.get(names, names)


def _prefix(policy: bytes) -> str:
    return f"{POLICY_USERS}{hashlib.sha256(policy).hexdigest()[:32]}."


def _latest(documents: Collection[str], policy: bytes) -> str | None:
    """The newest document for a policy. The same text can be put again for a new user of the same name."""
    prefix = _prefix(policy)
    return max((name for name in documents if name.startswith(prefix)), default=None)


async def _put(services: Services, bucket: BucketRecord, name: str, body: bytes | None, at: int) -> None:
    command = PutBucketDocument(id=services.new_id(), at=at, bucket=bucket.id, name=name, body=body)
    await services.metadata.apply(command)
