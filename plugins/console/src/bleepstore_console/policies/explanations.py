"""Asks the server whether a user may do something, with the saved policies or with a draft.

The server decides as for a real request: SimulatePrincipalPolicy in specs/access/iam.md.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import NamedTuple

from bleepstore.client import ClientError

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.policies.policy_text import for_saving, line_of_statement
from bleepstore_console.policies.stored_policies import PolicyPlace
from bleepstore_console.users.account_details import AccountDetails
from bleepstore_console.users.user_list import User
from bleepstore_console.visitor import Visitor

ANONYMOUS = "anonymous"
SAVED_ONLY = "The answer uses the saved policies, and not the text in the editor."
OBJECT_ACTIONS = {
    "s3:GetObject": "download",
    "s3:PutObject": "upload",
    "s3:DeleteObject": "delete",
    "s3:GetObjectVersion": "download an older version",
    "s3:DeleteObjectVersion": "delete a version permanently",
    "s3:PutObjectTagging": "change tags",
}
ACTIONS = {
    **OBJECT_ACTIONS,
    "s3:ListBucket": "list a bucket or folder",
    "s3:PutBucketPolicy": "change the bucket policy",
    "s3:CreateBucket": "create a bucket",
    "s3:DeleteBucket": "delete a bucket",
    "s3:ListAllMyBuckets": "list the buckets",
    "iam:CreateUser": "create a user",
}
"""Suggestions. Any other action can be typed."""


class Question(NamedTuple):
    who: str = ""
    action: str = ""
    resource: str = ""

    @classmethod
    def of(cls, fields: Mapping[str, str]) -> Question:
        resource = fields.get("resource", "").lstrip().removeprefix("s3://")  # a key can end with a space
        return cls(fields.get("who", "").strip(), fields.get("action", "").strip(), resource)


class Draft(NamedTuple):
    place: PolicyPlace
    text: str


class Answer(NamedTuple):
    is_allowed: bool
    verdict: str
    rule: str
    note: str = ""
    line: int = 0
    """The line of the deciding statement, if it is in the draft."""
    scope: str = ""
    """A warning if the question looks wider than the one request that was checked."""


async def may_ask(visitor: Visitor) -> bool:
    """Whether the visitor may simulate requests. Other accounts than the first may not."""
    if visitor.server.is_bleepstore:
        question = {"PolicySourceArn": ANONYMOUS, "ActionNames.member.1": "s3:ListAllMyBuckets"}
        with suppress_error(403):
            await visitor.client.iam("SimulatePrincipalPolicy", **question)
            return True
    return False


async def explain(
    visitor: Visitor, account: AccountDetails | None, question: Question, draft: Draft | None = None
) -> Answer:
    """Ask the server whether a request would be allowed, and why. Raises ClientError and ValueError."""
    who, action, resource = question
    if not who or not action:
        raise ValueError("enter a user and an action")
    action = action if ":" in action else f"s3:{action}"
    is_arn = resource in ("", "*") or resource.startswith("arn:")
    if action in OBJECT_ACTIONS and (not resource or not (is_arn or resource.partition("/")[2])):
        raise ValueError(f"{action} is about an object, so enter one, such as photos/cat.jpg")
    arn = (resource or "*") if is_arn else f"arn:aws:s3:::{resource}"
    user = account.user(who) if account else None
    parameters, note = _with_draft(draft, account, user, arn) if draft else ({}, "")
    result = await visitor.client.iam(
        "SimulatePrincipalPolicy",
        **{"ActionNames.member.1": action, "ResourceArns.member.1": arn},
        PolicySourceArn=user.arn if user else await _arn_of(visitor, who),
        **parameters,
    )
    is_allowed = result.findtext(".//{*}EvalDecision") == "allowed"
    rule = result.findtext(".//{*}SourcePolicyId", "")
    person = "an anonymous client" if who == ANONYMOUS and user is None else who
    verdict = f"Yes, {person} may" if is_allowed else f"No, {person} may not"
    target = f"the exact name {resource}" if _looks_like_many(resource) else resource
    verdict += f" do {action} on {target}." if target else f" do {action}."
    line = _deciding_line(draft, rule) if draft and parameters else 0
    return Answer(is_allowed, verdict, f"{rule[:1].upper()}{rule[1:]}.", note, line, _scope(action, resource))


def _looks_like_many(resource: str) -> bool:
    """Whether it is a pattern or a folder, which the server takes as one literal name."""
    return resource != "*" and ("*" in resource or resource.endswith("/"))


def _scope(action: str, resource: str) -> str:
    if resource in ("", "*"):
        is_about_buckets = action.startswith("s3:") and action != "s3:ListAllMyBuckets"
        return "The answer can differ for a single bucket or object." if is_about_buckets else ""
    if _looks_like_many(resource):
        return "The answer can differ for each object in it."
    return ""


async def _arn_of(visitor: Visitor, who: str) -> str:
    if who == ANONYMOUS:
        return who
    try:
        return (await visitor.client.iam("GetUser", UserName=who)).findtext(".//{*}Arn", "")
    except ClientError as error:
        if error.code not in ("NoSuchEntity", "ValidationError"):
            raise
        raise ValueError(f"there is no user {who}") from None


def _with_draft(
    draft: Draft, account: AccountDetails | None, user: User | None, arn: str
) -> tuple[dict[str, str], str]:
    """The parameters that put the draft in the place of the saved policy, and a note about its part."""
    place = draft.place
    document = for_saving(draft.text)
    used = "The answer uses the text in the editor."
    if place.kind == "bucket":
        if arn.removeprefix("arn:aws:s3:::").partition("/")[0] == place.holder:
            return {"ResourcePolicy": document}, used
        return {}, f"The text in the editor applies only to the bucket {place.holder}."
    if account is None or not document:
        return {}, SAVED_ONLY
    if user is None or user.is_configured:
        return {}, "The text in the editor applies only to users of this account."
    groups = [group for group in account.groups if group.name in user.groups]
    if place.kind == "user" and place.holder != user.name:
        return {}, f"The text in the editor applies only to {place.holder}."
    if place.kind == "group":
        group = next((group for group in groups if group.name == place.holder), None)
        if group is None:
            return (
                {},
                f"The text in the editor does not apply: {user.name} is not in the group {place.holder}.",
            )
        if group.is_disabled:
            return {}, "The group is disabled. The answer uses the saved policies."
    permissions = [*user.permissions, *(permission for group in groups for permission in group.permissions)]
    has_it = bool(place.arn) and place.arn in (
        user.boundary_arn,
        *(permission.value for permission in permissions),
    )
    if place.kind == "managed" and not has_it:
        used = f"{user.name} does not have this policy yet. The answer assumes that you add it."
    return {"PolicyInputList.member.1": document, "ReplacedPolicy": place.origin}, used


def _deciding_line(draft: Draft, rule: str) -> int:
    origin = re.escape(draft.place.origin)
    if draft.place.kind == "managed":
        origin = f"(?:{origin}|permissions boundary {re.escape(draft.place.name)})"
    statement = re.match(rf"statement (\d+)(?: \(.*\))? of {origin} (?:allows|denies) ", rule, re.DOTALL)
    return line_of_statement(draft.text, int(statement[1])) if statement else 0
