"""Attaches managed policies to users and groups."""

from __future__ import annotations

from typing import Any

from bleepstore.auth.iam_rules import MAX_ATTACHED
from bleepstore.auth.users.iam_records import Entity, GroupRecord, UserRecord, attached_arn

from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.iam_errors import IamError
from bleepstore_iam.managed_policies import ARN, find_policy, usage_of


def _actions(kind: type[Entity]) -> dict[str, Action]:
    """The actions for attached policies of one kind of entity, such as users."""
    title = kind.kind.title()

    async def attach(call: Call) -> None:
        entity = await call.change(kind)
        policy = await find_policy(call)
        item = policy.attachment(call.account.number)
        if item not in entity.attached:
            # An item with the same ARN and another id is a deleted policy of the same name.
            others = [other for other in entity.attached if attached_arn(other) != attached_arn(item)]
            entity.attached = [*others, item]
        if len(entity.attached) > MAX_ATTACHED:
            raise IamError("LimitExceeded", f"Cannot exceed quota for PoliciesPer{title}: {MAX_ATTACHED}")

    async def detach(call: Call) -> None:
        entity = await call.change(kind)
        arn = call.parameter("PolicyArn", ARN)
        kept = [item for item in entity.attached if attached_arn(item) != arn]
        if kept == entity.attached:
            raise IamError("NoSuchEntity", f"Policy {arn} was not found.")
        entity.attached = kept

    async def list_(call: Call) -> Result:
        entity = await call.get(kind)
        prefix = call.parameters.get("PathPrefix", "/")
        policies = [to_reply(item) for item in entity.attached]
        items = {item["PolicyArn"]: item for item in policies if _path(item["PolicyArn"]).startswith(prefix)}
        return call.page("AttachedPolicies", items)

    return {
        f"Attach{title}Policy": attach,
        f"Detach{title}Policy": detach,
        f"ListAttached{title}Policies": list_,
    }


async def list_entities_for_policy(call: Call) -> Result:
    usage = await usage_of(call, await find_policy(call))
    used_as = call.parameters.get("PolicyUsageFilter")
    kind = call.parameters.get("EntityFilter")
    prefix = call.parameters.get("PathPrefix", "/")
    holders = [
        *(usage.attached if used_as != "PermissionsBoundary" else []),
        *(usage.bounded if used_as != "PermissionsPolicy" else []),
    ]
    page = call.page(
        "Entities",
        {
            holder.document(holder.name): holder
            for holder in holders
            if holder.path.startswith(prefix) and kind in (None, holder.kind.title())
        },
    )
    entities = page.pop("Entities")
    return {
        **{
            f"Policy{title}s": [
                {f"{title}Name": entity.name, f"{title}Id": entity.id}
                for entity in entities
                if entity.kind.title() == title
            ]
            for title in ("Group", "User", "Role")
        },
        **page,
    }


def to_reply(item: str) -> dict[str, Any]:
    arn = attached_arn(item)
    return {"PolicyName": arn.rpartition("/")[2], "PolicyArn": arn}


def _path(arn: str) -> str:
    return arn.partition(":policy")[2].rpartition("/")[0] + "/"


ACTIONS: dict[str, Action] = {
    **_actions(UserRecord),
    **_actions(GroupRecord),
    "ListEntitiesForPolicy": list_entities_for_policy,
}
