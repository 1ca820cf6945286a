"""The text of the policies that users and groups list in ``attached``
(:mod:`bleepstore.auth.users.iam_records`)."""

from __future__ import annotations

import json
from dataclasses import dataclass

from bleepstore.access import PolicyText
from bleepstore.auth.users.built_in_policies import MANAGED, MANAGED_ARN, VERSIONS, document
from bleepstore.auth.users.iam_records import PolicyRecord, VersionRecord, attached_arn
from bleepstore.metadata import MetadataEngine

SINCE = 1_423_248_000_000
"""2015-02-06, when AWS created its managed policies."""
NOTHING = document({"Effect": "Deny", "Action": "*", "Resource": "*"})


@dataclass(slots=True, kw_only=True)
class BuiltInPolicy(PolicyRecord):
    """A policy of :data:`MANAGED`. It belongs to no account and cannot be changed."""

    def arn(self, account: str) -> str:
        """The ARN does not depend on the account."""
        return MANAGED_ARN + self.name

    def attachment(self, account: str) -> str:
        """The ARN alone, which is unique."""
        return self.arn(account)


def built_in_policy(arn: str) -> BuiltInPolicy | None:
    """The built-in policy with this ARN."""
    if arn not in MANAGED:
        return None
    name = arn.removeprefix(MANAGED_ARN)
    version = VERSIONS.get(arn, "v1")
    return BuiltInPolicy(
        name=name,
        id="ANPA" + name.upper().replace("-", "").ljust(16, "X"),
        created=SINCE,
        versions=[VersionRecord(id=version, created=SINCE, document=MANAGED[arn])],
        default=version,
    )


async def attached_policy(item: str, metadata: MetadataEngine) -> PolicyText | None:
    """The text of the policy that an item of ``attached`` names; ``None`` if the policy was deleted.

    An item that this release does not know could be a policy that denies something, so it denies everything.
    """
    if item in MANAGED:
        return PolicyText(f"policy {item.removeprefix(MANAGED_ARN)}", MANAGED[item])
    arn, _, unique_id = item.rpartition("#")
    if not arn.startswith("arn:"):
        return PolicyText(f"policy {item}, which this release does not know,", NOTHING)
    name = arn.rpartition("/")[2]
    stored = await metadata.iam_document(PolicyRecord.document(name))
    if stored is None:
        return None
    policy = PolicyRecord.load(stored.body)
    if policy.id != unique_id:  # a new policy with the name of a deleted one
        return None
    return PolicyText(f"policy {policy.name}", policy.text)


async def limiting_policy(item: str, kind: str, metadata: MetadataEngine) -> PolicyText:
    """The text of a ``kind`` of limit, such as a permissions boundary. A deleted policy allows nothing."""
    policy = await attached_policy(item, metadata)
    if policy is None:
        return PolicyText(f"{kind} {attached_arn(item)}, which was deleted,", NOTHING)
    return policy._replace(origin=f"{kind} {policy.origin.removeprefix('policy ')}")


def only_denies(text: PolicyText) -> PolicyText | None:
    """The policy without its Allow statements, or ``None`` if no statement is left."""
    document = json.loads(text.document)
    statements = document["Statement"] if isinstance(document["Statement"], list) else [document["Statement"]]
    denies = [statement for statement in statements if statement["Effect"] != "Allow"]
    if not denies:
        return None
    return PolicyText(f"the denies of {text.origin}", json.dumps({**document, "Statement": denies}))
