"""Inline policies of users and of groups."""

from __future__ import annotations

from urllib.parse import quote

from bleepstore.auth.iam_rules import MAX_INLINE_POLICIES
from bleepstore.auth.policies.user_policy import check_user_policy
from bleepstore.auth.users.iam_records import Entity, GroupRecord, UserRecord
from bleepstore.user_input.byte_order_marks import without_mark

from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.iam_errors import IamError


def _actions(kind: type[Entity]) -> dict[str, Action]:
    """The actions for inline policies of one kind of entity, such as users."""
    title = kind.kind.title()

    async def put(call: Call) -> None:
        entity = await call.change(kind)
        name = call.parameter("PolicyName")
        document = without_mark(call.parameters.get("PolicyDocument", ""))
        entity.policies[name] = document  # it is stored only if the checks below pass
        if sum(map(len, entity.policies.values())) > MAX_INLINE_POLICIES:
            raise IamError(
                "LimitExceeded",
                f"Inline policies may total at most {MAX_INLINE_POLICIES} characters.",
            )
        check_user_policy(document, call.x.services.dialect)

    async def get(call: Call) -> Result:
        entity = await call.get(kind)
        name = call.parameter("PolicyName")
        if name not in entity.policies:
            raise _missing(kind, name)
        document = quote(entity.policies[name], safe="")
        return {f"{title}Name": entity.name, "PolicyName": name, "PolicyDocument": document}

    async def list_(call: Call) -> Result:
        entity = await call.get(kind)
        return call.page("PolicyNames", {name: name for name in entity.policies})

    async def delete(call: Call) -> None:
        entity = await call.change(kind)
        name = call.parameter("PolicyName")
        if name not in entity.policies:
            raise _missing(kind, name)
        del entity.policies[name]

    return {
        f"Put{title}Policy": put,
        f"Get{title}Policy": get,
        f"List{title}Policies": list_,
        f"Delete{title}Policy": delete,
    }


def _missing(kind: type[Entity], name: str) -> IamError:
    return IamError("NoSuchEntity", f"The {kind.kind} policy with name {name} cannot be found.")


ACTIONS: dict[str, Action] = {**_actions(UserRecord), **_actions(GroupRecord)}
