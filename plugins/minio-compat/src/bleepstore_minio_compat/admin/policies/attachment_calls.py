"""``mc admin policy attach``, ``detach`` and ``entities``, and the ``set`` of older clients."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from datetime import UTC, datetime
from urllib.parse import parse_qs

from bleepstore.admin_calls import Json
from bleepstore.signed_apis import Iam
from bleepstore.turns import in_turns

from bleepstore_minio_compat.admin.admin_call import AdminCall, Request, member
from bleepstore_minio_compat.admin.minio_errors import MinioError, ignored, translated
from bleepstore_minio_compat.admin.policies.built_in import BUILT_IN
from bleepstore_minio_compat.admin.policies.named_policies import create, find_arn, no_such_policy
from bleepstore_minio_compat.dialect.translation import to_iam

MAX_POLICIES = 100
"""Maximum number of names in one call. IAM limits how many of them can be attached."""


@dataclass(frozen=True, slots=True)
class Holder:
    """A user or a group."""

    kind: str
    """``User`` or ``Group``."""
    name: str

    async def attached(self, iam: Iam) -> dict[str, str]:
        """The names of its managed policies by ARN. Raises MinioError if it does not exist."""
        action = f"ListAttached{self.kind}Policies"
        with translated(NoSuchEntity=f"XMinioAdminNoSuch{self.kind}"):
            policies = await iam.items(action, "AttachedPolicies", **{f"{self.kind}Name": self.name})
        return {policy["PolicyArn"]: policy["PolicyName"] for policy in policies}

    async def change(self, iam: Iam, verb: str, arn: str) -> None:
        """Attach or detach a policy. ``verb`` is ``Attach`` or ``Detach``."""
        await iam.call(f"{verb}{self.kind}Policy", PolicyArn=arn, **{f"{self.kind}Name": self.name})


async def attach(request: Request, iam: Iam) -> Json:
    """Attach policies. One that is attached already is not an error, so that scripts can run again."""
    holder, names = await _association(request, iam, "Attach")
    before = await holder.attached(iam)
    added = [
        name async for name in in_turns(names) if await _attach(request, iam, holder, name) not in before
    ]
    return {"policiesAttached": added, "updatedAt": _now(request)}


async def detach(request: Request, iam: Iam) -> Json:
    """Detach policies. One that exists and is not attached is not an error."""
    holder, names = await _association(request, iam, "Detach")
    attached = await holder.attached(iam)
    async for name in in_turns(names):
        if name not in attached.values() and name not in BUILT_IN:
            with ignored("AccessDenied"), translated(NoSuchEntity="XMinioAdminNoSuchPolicy"):
                await iam.call("GetPolicy", PolicyArn=await find_arn(request, iam, name))
    removed = {arn: name for arn, name in attached.items() if name in names}
    for arn in removed:
        await holder.change(iam, "Detach", arn)
    return {"policiesDetached": list(removed.values()), "updatedAt": _now(request)}


async def set_policies(request: Request, iam: Iam) -> None:
    """Replace all managed policies of a user or a group. Without a name, remove them."""
    query = request.x.query
    if "policyName" not in query or query.get("isGroup") not in ("true", "false"):
        text = "The call requires the parameters policyName and isGroup (true or false)."
        raise MinioError("XMinioAdminInvalidArgument", text)
    holder = Holder("Group" if query["isGroup"] == "true" else "User", request.parameter("userOrGroup"))
    names = _bounded([name.strip() for name in query["policyName"].split(",") if name.strip()])
    kept = {await find_arn(request, iam, name) async for name in in_turns(names)}
    for arn in (await holder.attached(iam)).keys() - kept:
        await holder.change(iam, "Detach", arn)
    async for name in in_turns(names):
        await _attach(request, iam, holder, name)


async def entities(request: Request, iam: Iam) -> Json:
    """The policies of the users and groups in the query, and the holders of its policies or of all."""
    query = parse_qs(request.x.raw_query)
    users, groups, policies = (sorted(set(query.get(name, ()))) for name in ("user", "group", "policy"))
    result: Json = {"timestamp": _now(request), "userMappings": [], "groupMappings": []}
    async for user in in_turns(users):
        with ignored("XMinioAdminNoSuchUser"):
            own = sorted((await Holder("User", user).attached(iam)).values())
            member_of = [
                item["GroupName"] for item in await iam.items("ListGroupsForUser", "Groups", UserName=user)
            ]
            inherited = await _group_mappings(iam, member_of)
            if own or inherited:
                result["userMappings"].append({"user": user, "policies": own, "memberOfMappings": inherited})
    result["groupMappings"] = await _group_mappings(iam, groups)
    if policies or not (users or groups):
        result["policyMappings"] = await _policy_mappings(iam, policies)
    return {name: value for name, value in result.items() if value}


async def _association(request: Request, iam: Iam, verb: str) -> tuple[Holder, list[str]]:
    """The holder and the policies in the body. It is decrypted only for a caller who may change policies."""
    is_authorized = False
    with ignored("AccessDenied"):
        await iam.authorize(f"{verb}GroupPolicy")
        is_authorized = True
    if not is_authorized:
        await iam.authorize(f"{verb}UserPolicy")
    content = await request.decrypted()
    user = member(content, "user", str)
    group = member(content, "group", str)
    names = member(content, "policies", list)
    if bool(user) is bool(group) or not names or not all(isinstance(name, str) for name in names):
        raise MinioError("XMinioAdminInvalidArgument", "Specify one or more policies, and a user or a group.")
    return Holder("User", user) if user else Holder("Group", group), _bounded(names)


def _bounded(names: list[str]) -> list[str]:
    if len(names) > MAX_POLICIES:
        raise MinioError("XMinioAdminInvalidArgument", f"A call can name at most {MAX_POLICIES} policies.")
    return list(dict.fromkeys(names))


async def _attach(request: Request, iam: Iam, holder: Holder, name: str) -> str:
    """Attach a policy to a holder that exists, and return its ARN."""
    arn = await find_arn(request, iam, name)
    with ignored("NoSuchEntity"):
        await holder.change(iam, "Attach", arn)
        return arn
    if name not in BUILT_IN:
        raise no_such_policy(name)
    await create(iam, name, to_iam(BUILT_IN[name]))
    await holder.change(iam, "Attach", arn)
    return arn


async def _group_mappings(iam: Iam, groups: list[str]) -> list[Json]:
    mappings: list[Json] = []
    async for group in in_turns(groups):
        with ignored("XMinioAdminNoSuchGroup"):
            if attached := await Holder("Group", group).attached(iam):
                mappings.append({"group": group, "policies": sorted(attached.values())})
    return mappings


async def _policy_mappings(iam: Iam, policies: list[str]) -> list[Json]:
    holders: dict[str, dict[str, list[str]]] = defaultdict(lambda: {"users": [], "groups": []})
    for kind in ("User", "Group"):
        async for item in in_turns(await iam.items(f"List{kind}s", f"{kind}s")):
            holder = Holder(kind, item[f"{kind}Name"])
            with ignored(f"XMinioAdminNoSuch{kind}"):  # deleted since the listing
                for name in (await holder.attached(iam)).values():
                    holders[name][f"{kind.lower()}s"].append(holder.name)
    return [{"policy": name, **holders[name]} for name in sorted(holders) if name in policies or not policies]


def _now(request: Request) -> str:
    return datetime.fromtimestamp(request.x.now / 1000, UTC).isoformat()


CALLS = (
    AdminCall("AttachPolicy", "POST", "idp/builtin/policy/attach", attach, encrypts_reply=True),
    AdminCall("DetachPolicy", "POST", "idp/builtin/policy/detach", detach, encrypts_reply=True),
    AdminCall("ListPolicyEntities", "GET", "idp/builtin/policy-entities", entities, encrypts_reply=True),
    AdminCall("SetPolicy", "PUT", "set-user-or-group-policy", set_policies),
)
