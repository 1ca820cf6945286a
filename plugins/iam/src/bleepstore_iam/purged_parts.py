"""The actions of AWS whose work PurgeUser and PurgeGroup do.

At AWS, a deny of one of them also prevents the deletion of the user or group. So it refuses these calls.
"""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.auth.users.iam_records import Entity, GroupRecord, UserRecord, attached_arn

from bleepstore_iam.call import Call
from bleepstore_iam.users import groups_of

PURGES: dict[str, type[Entity]] = {"PurgeUser": UserRecord, "PurgeGroup": GroupRecord}


class Removal(NamedTuple):
    action: str
    resource: str
    policy: str | None = None
    """The ARN of the managed policy that is detached."""


async def removals(call: Call) -> list[Removal]:
    """What a call of :data:`PURGES` removes besides its user or group. Raises IamError ValidationError."""
    kind = PURGES[call.x.operation.name]
    title = kind.kind.title()
    number = call.account.number
    entity = await call.find(kind, call.parameter(f"{title}Name"))
    if entity is None:
        return []
    arn = entity.arn(number)
    found = [Removal(f"iam:Detach{title}Policy", arn, attached_arn(item)) for item in entity.attached]
    if entity.policies:
        found.append(Removal(f"iam:Delete{title}Policy", arn))
    if isinstance(entity, UserRecord):
        if entity.keys:
            found.append(Removal("iam:DeleteAccessKey", arn))
        groups = await groups_of(call, entity)
        found += [Removal("iam:RemoveUserFromGroup", group.arn(number)) for group in groups]
    return found
