"""The cause of an AccessDenied by policies: the missing action, the nearest permission, and the remedy."""

from __future__ import annotations

import re
from dataclasses import astuple, replace

from bleepstore.access import Identity
from bleepstore.auth.policies.actions import CHANGING_ACTIONS, OF_VERSIONS, OWN_SERVICE, POLICY_ACTIONS
from bleepstore.auth.policies.conditions.condition_keys import value_of
from bleepstore.auth.policies.conditions.policy_conditions import Condition
from bleepstore.auth.policies.decision import RefusedAccess
from bleepstore.auth.policies.policy_language import Policy, Statement
from bleepstore.auth.policy_terms import ARN, NO_LISTING
from bleepstore.errors import S3Error
from bleepstore.exchange import Access, Exchange
from bleepstore.http.address import parse_copy_source

from bleepstore_admin.tracing.cause_text import Cause, command, joined, listed, plain, quoted
from bleepstore_admin.tracing.narrowest_permission import (
    differences_from_aws,
    named_permission,
    narrowest_permission,
)
from bleepstore_admin.tracing.nearest_permission import (
    LISTINGS,
    nearest_permissions,
    requested_prefix,
    statements_about,
)
from bleepstore_admin.tracing.permission_probes import Probes, without_waiting

_DENY = re.compile(r"(.*) denies (\S+)", re.DOTALL)
_OBSTACLE = re.compile(r", but (?!nothing allows)")
"""A rule has these words if a statement allows the access and something else prevents it."""
_SECRET_KEYS = ("aws:referer", "aws:useragent")
"""Policies use these as passwords, so their values are never shown."""
_EXPLAINED = frozenset({*OF_VERSIONS, *OF_VERSIONS.values(), *LISTINGS, "s3:PutObject"})
"""Actions that ``admin explain`` knows, besides those of operations."""


def missing_permission(x: Exchange, refused: RefusedAccess, missing: str = "", start: str = "") -> Cause:
    """Explain which permission a refused request lacks. Values of conditions count as metadata.

    ``missing`` names the object, if it does not exist. ``start`` is a sentence that comes first.
    """
    probes = Probes(x, refused)
    absent = ""
    if missing:
        probes, refused, absent = _for_missing_key(x, probes, refused, missing)
    denial = _DENY.fullmatch(refused.rule)
    actions, holders = ([denial[2]], []) if denial else _missing_actions(probes)
    first = _lack(probes, actions) + _reason(refused.rule)
    with_values, without_values = _condition(probes, actions[0], denial[1] if denial else None)
    remedy = _remedy(probes, refused.rule, actions, holders, has_condition=bool(with_values))
    phrases, change = nearest_permissions(probes)
    nearest = f"{_caller(x.identity)} {'; it also '.join(phrases)}." if phrases else ""
    source, source_remedy = _refused_source(x) if refused.permission is x.operation.permission else ("", "")
    remedies = list(dict.fromkeys((change or remedy, source_remedy)))
    if x.services.objects.is_read_only and x.operation.permission.action in CHANGING_ACTIONS:
        remedies = ["The store is read-only, so the request would fail regardless of permissions."]
    check = "" if with_values else _check(probes, actions[0])
    return Cause(
        joined(start, first, source, absent, with_values, nearest, *remedies, check),
        joined(start, first, source, absent, without_values, nearest, *remedies, check),
    )


def _refused_source(x: Exchange) -> tuple[str, str]:
    """The permission that a refused copy also lacks for its source, and the remedy."""
    if x.operation.source is None:
        return "", ""
    try:
        bucket_name, key, version = astuple(parse_copy_source(x.headers.get("x-amz-copy-source", "")))
    except S3Error:
        return "", ""
    rows = bucket_name.isascii() and without_waiting(x.services.metadata.object(bucket_name, key, version))
    if not rows or rows[0] is None:
        return "", ""
    source = RefusedAccess(x.operation.source, "", bucket=rows[0], object=rows[1], key=key, version=version)
    probes = Probes(x, source)
    if not (rule := probes.refusal(replace(probes.access))):
        return "", ""
    denial = _DENY.fullmatch(rule)
    actions, holders = ([denial[2]], []) if denial else _missing_actions(probes)
    return _lack(probes, actions) + _reason(rule), _remedy(
        probes, rule, actions, holders, has_condition=False
    )


def _reason(rule: str) -> str:
    return "" if _says_nothing(rule) else f" Reason: {plain(rule, 240).removesuffix('.')}."


def _for_missing_key(
    x: Exchange, probes: Probes, refused: RefusedAccess, missing: str
) -> tuple[Probes, RefusedAccess, str]:
    """Choose the refusal to report: that of the key if it is also refused, or else that of the listing."""
    permission = x.operation.source if x.operation.source and missing == "object" else x.operation.permission
    key = requested_prefix(probes.access)
    version = None if x.operation.source else x.query.get("versionId")
    own = replace(probes.access, permission=permission, key=key, version=version, facts=None)
    if missing == "object" and (rule := probes.refusal(own)):
        refused = RefusedAccess.of(own, rule)
        return (
            Probes(x, refused),
            refused,
            "The object does not exist, which is revealed only to callers with s3:ListBucket.",
        )
    return (
        probes,
        refused,
        f"The {missing} does not exist. Without s3:ListBucket, the response is 403 instead of 404.",
    )


def _caller(identity: Identity) -> str:
    if identity.account is None:
        return "An anonymous client"
    owner = f"user {identity.user.name}" if identity.user else f"account {identity.account.display_name}"
    kind = "The session of" if identity.session else "This key of" if identity.limits else "The"
    return f"{kind} {plain(owner)}"


def _lack(probes: Probes, actions: list[str]) -> str:
    access = probes.access
    detail = ""
    x = access.exchange
    if access.permission.action in LISTINGS and access.bucket is not None:
        prefix = requested_prefix(access)
        detail = f", with the prefix {quoted(prefix)}" if prefix else ", with no prefix"
    elif x.operation.source is not None and access.permission.action.startswith("s3:GetObject"):
        detail = ", the source of the copy"
    return f"{_caller(access.identity)} lacks {named_permission(probes, actions)}{detail}."


def _says_nothing(rule: str) -> bool:
    """Whether a rule only repeats that nothing allows the action."""
    is_default = rule.startswith(("no policy ", "neither a policy nor an ACL "))
    return is_default or ", but nothing allows " in rule


def _missing_actions(probes: Probes) -> tuple[list[str], list[str]]:
    """The needed actions that are not allowed, and the policies of the caller that lack them."""
    identity = probes.access.identity
    needed = probes.needed
    names = [" or ".join(text.origin for text in limit) for limit in identity.limits]
    if (user := identity.user) is not None:
        names += [f"the permissions boundary of user {user.name}"] * (user.boundary is not None)
        names.append(f"a policy of user {user.name}")
    allowed = {name: probes.allowed_by(policy) for name, policy in zip(names, probes.policies, strict=True)}
    by_bucket = probes.allowed_by(probes.bucket_policy)
    if user is not None and by_bucket == needed:  # then only the key or the session can lack it
        allowed = {name: allowed[name] for name in names[: len(identity.limits)]}
    holders = [name for name, actions in allowed.items() if actions != needed]
    if user is not None and len(by_bucket) > len(allowed.get(names[-1], needed)):
        allowed[names[-1]] = by_bucket
    lists = [allowed[name] for name in holders] or [by_bucket]
    return [action for action in needed if any(action not in each for each in lists)] or needed, holders


def _condition(probes: Probes, action: str, denying: str | None) -> tuple[str, str]:
    """A sentence about the condition that decided, with and without its values."""
    access = probes.access
    resource = probes.resource
    if probes.is_costly or access.key_prefix is not None:
        return "", ""
    policies = [*probes.policies, probes.bucket_policy] if denying else _lacking(probes, action)
    for statement in statements_about(access, action, policies):
        if denying is not None:
            if statement.origin == denying and statement.conditions and statement.applies(access, resource):
                return _sentences("The deny applies because of", statement.conditions[0], access)
        elif statement.allow and statement.resources.has(resource) and (unmet := _unmet(statement, access)):
            subject = f"In {plain(statement.origin)}, the request fails"
            return _sentences(subject, unmet, access)
    return "", ""


def _lacking(probes: Probes, action: str) -> list[Policy | None]:
    """The policies in which an allow of the action would matter."""
    lacking: list[Policy | None] = [each for each in probes.policies if action not in probes.allowed_by(each)]
    identity = probes.access.identity
    bucket = probes.access.bucket
    if identity.user is not None:
        has_right = not lacking or lacking[-1] is not probes.policies[-1]
    else:
        has_right = bool(identity.account and bucket and identity.account.acts_as(bucket.owner))
    return lacking if has_right else [*lacking, probes.bucket_policy]


def _unmet(statement: Statement, access: Access) -> Condition | None:
    """The first condition that fails, unless the statement is about other prefixes."""
    unmet = [each for each in statement.conditions if not each.holds(access, if_unknown=True)]
    is_for_probes = any(each.texts == (NO_LISTING,) for each in unmet)
    return (
        None if is_for_probes or any(each.key == "s3:prefix" for each in unmet) else next(iter(unmet), None)
    )


def _sentences(subject: str, condition: Condition, access: Access) -> tuple[str, str]:
    start = f"{subject} the condition {condition.operator} on {quoted(condition.key, 80)}"
    if condition.key in _SECRET_KEYS:
        return f"{start}.", f"{start}."
    value = value_of(condition.key, access)
    sent = "no value" if value is None else listed([value] if isinstance(value, str) else value)
    return f"{start}: the policy has {listed(condition.texts)}, and the request has {sent}.", f"{start}."


def _remedy(probes: Probes, rule: str, actions: list[str], holders: list[str], *, has_condition: bool) -> str:
    access = probes.access
    wanted = narrowest_permission(probes, actions)
    on_aws = differences_from_aws(access, actions)
    if _DENY.fullmatch(rule):
        change = "the request or " if has_condition else ""
        return f"An allow cannot override a deny: change {change}the rule that denies it."
    if holders and (_says_nothing(rule) or " does not allow " in rule) and probes.grant_helps():
        allow = "Meet the condition, or allow" if has_condition and len(holders) == 1 else "Allow"
        return joined(f"{allow} {wanted} in {plain(', and in '.join(holders), 240)}.", on_aws)
    account = access.identity.account
    bucket = access.bucket
    if getattr(access.exchange, "is_website", False):
        grant = f": allow {wanted} for the principal `*` in the bucket policy" if _says_nothing(rule) else ""
        return f"A website ignores signatures, and shows only public objects{grant}."
    if account is None:
        return "The request has no signature: sign it, or use a presigned URL."
    if bucket is None or account.acts_as(bucket.owner) or _OBSTACLE.search(rule) or not _says_nothing(rule):
        return ""
    is_grantable = (
        access.permission.action not in POLICY_ACTIONS
        and not access.permission.action.startswith(OWN_SERVICE)
        and access.upload is None
        and (access.object is None or access.object.properties.owner == bucket.owner)
    )
    if not is_grantable:
        return "The bucket belongs to another account."
    grant = f"The bucket belongs to another account: its owner can allow {wanted} in the bucket policy."
    return joined(grant, on_aws)


def _check(probes: Probes, action: str) -> str:
    """The command that asks the same question, if it can name the caller."""
    access = probes.access
    x = access.exchange
    identity = access.identity
    user = access.identity.user
    is_known = action in _EXPLAINED or (action == x.operation.permission.action and x.bucket_name is not None)
    if identity.session is not None or access.key_prefix is not None or not (is_known or probes.is_outside):
        return ""
    who = "anonymous"
    flags = []
    if user is not None and not identity.limits and user.name != who:
        who = user.name
    elif identity.account is not None:
        who = identity.access_key
        flags = ["--as-key"]
    resource = probes.resource
    if not probes.is_outside:
        prefix = requested_prefix(access) if action in LISTINGS else None
        resource = f"s3://{resource.removeprefix(ARN)}" + ("" if prefix is None else f"/{prefix}")
    if not who or who.startswith("-") or not resource.startswith(("s3://", "arn:", "*")):
        return ""
    line = command(x, "admin", "explain", who, action, resource, *flags)
    return line and f"Check it with {line}."
