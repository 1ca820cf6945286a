"""Decides about requests by the policies of a user and its groups, of an access key, and of a session.

Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements.html
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from functools import cache
from typing import Any

from bleepstore.access import Decision, Identity, PolicyText, User
from bleepstore.auth.policies.condition_keys import KEYS
from bleepstore.auth.policies.dialect_policies import read_rewritten, with_bucket_suffix
from bleepstore.auth.policies.policy_cache import PolicyCache
from bleepstore.auth.policies.policy_conditions import MISMATCH, Subject
from bleepstore.auth.policies.policy_language import (
    EVERYONE,
    Policy,
    Statement,
    in_statement,
    malformed,
    read_conditions_of,
    read_patterns,
    read_policy,
    read_root,
)
from bleepstore.auth.policies.policy_variables import escaped, pattern_of
from bleepstore.auth.policies.required_actions import required_actions
from bleepstore.auth.policy_terms import ARN
from bleepstore.dialects import Dialect
from bleepstore.errors import S3Error
from bleepstore.exchange import Access
from bleepstore.http.wildcards import Wildcard, wildcard

SERVICES = frozenset({"*", "s3", "iam", "sts", "bleepstore"})
"""Services whose actions this server has. Policies may also name others, with any conditions."""
_ACTION = re.compile(r"\*|[a-zA-Z0-9-]+:[a-zA-Z0-9*?]+")
_RESOURCE = re.compile(r"\*|arn:[^:]*:[^:]*:[^:]*:[^:]*:.+", re.DOTALL)
_USER_NAME = re.compile(r"\$\{aws:username\}", re.IGNORECASE)
_ANY_VARIABLE = re.compile(r"\$|\\u0024")
"""A dialect can turn other variables into the name of the user."""
_compiled = PolicyCache()
_ALLOW = Decision.ALLOW
_DENY = Decision.DENY


async def user_decision(access: Access, user: User, resource: str | None = None) -> Decision:
    """Decide about a request by the user's policies. ``resource``: the ARN of a resource outside of S3.

    A permissions boundary can deny the request. Rights that it does not allow have no effect.
    """
    if access.bucket is None:
        needed, related, resource = _without_bucket(access, resource)
    else:
        needed, related = await required_actions(access, access.bucket)
    dialect = access.exchange.services.dialect
    decision = _policy(user.policies, user.name, dialect).decide(access, needed, related, resource=resource)
    if user.boundary is None or decision is Decision.DENY:
        return decision
    rule, access.rule = access.rule, ""
    limit = _policy((user.boundary,), user.name, dialect).decide(access, needed, related, resource=resource)
    if limit is Decision.DENY:
        return limit
    access.rule = rule
    if limit is Decision.ABSTAIN and decision is Decision.ALLOW:
        access.rule += (
            f", but {user.boundary.origin} of user {user.name} does not allow {' and '.join(needed)}"
        )
    return decision if limit is Decision.ALLOW else limit


async def within_limits(access: Access, decision: Decision, resource: str | None = None) -> Decision:
    """Narrow a decision by ``Identity.limits``. ``resource``: the ARN of a resource outside of S3."""
    if access.bucket is None:
        needed, related, resource = _without_bucket(access, resource)
    else:
        needed, related = await required_actions(access, access.bucket)
    identity = access.identity
    rule = access.rule
    dialect = access.exchange.services.dialect
    name = identity.access_key if identity.user is None else identity.user.name
    if dialect is not None:
        name = dialect.caller_name(access)
    for texts in identity.limits:
        limit = _policy(texts, name, dialect).decide(access, needed, related, resource=resource)
        if limit is _DENY:
            return limit
        if limit is not _ALLOW and decision is _ALLOW:
            origins = " with ".join(text.origin for text in texts)
            decision = limit
            rule = f"{origins} does not allow {' and '.join(needed)}"
    access.rule = rule
    return decision


def required_policies(
    identity: Identity, dialect: Dialect | None = None, caller_name: str | None = None
) -> Iterator[Policy]:
    """Each must allow a request: the key, the session, the boundary, and the user with its groups.

    ``caller_name``: the result of ``Dialect.caller_name``, if there is a request.
    """
    user = identity.user
    name = identity.access_key if user is None else user.name
    for texts in identity.limits:
        yield _policy(texts, caller_name or name, dialect)
    if user is not None:
        if user.boundary is not None:
            yield _policy((user.boundary,), name, dialect)
        yield _policy(user.policies, name, dialect)


def _without_bucket(access: Access, resource: str | None) -> tuple[list[str], list[str], str]:
    """Actions and resource outside of S3, for a new bucket, or for the list of buckets."""
    if resource is None:
        resource = ARN + (access.exchange.bucket_name or "")
    return [access.permission.action], [], resource


def _policy(texts: tuple[PolicyText, ...], name: str, dialect: Dialect | None = None) -> Policy:
    """All these policies as one."""
    if len(texts) == 1:
        return _cached_policy(texts[0], name, dialect)
    statements: list[Statement] = []
    for text in texts:
        statements += _cached_policy(text, name, dialect).statements
    return Policy(tuple(statements))


def _cached_policy(text: PolicyText, name: str, dialect: Dialect | None) -> Policy:
    """A policy is compiled once for all users who have it, unless it contains the name of the user."""
    key = text if dialect is None else (text, dialect)
    policy = _compiled.get(key) or _compiled.get((key, name))
    if policy is None:
        policy = read_user_policy(text.document, name, text.origin, dialect)
        has_name = (_USER_NAME if dialect is None else _ANY_VARIABLE).search(text.document)
        _compiled.add((key, name) if has_name else key, policy, text.document)
    return policy


def read_user_policy(document: str, name: str, origin: str = "", dialect: Dialect | None = None) -> Policy:
    """Read a policy of the user with this name. Raises S3Error MalformedPolicy."""
    if dialect is not None:
        rewritten = dialect.policy_statements(read_root(document.encode()), of_bucket=False)
        if rewritten is not None:
            suffix, rewritten = dialect.bucket_suffix, json.loads(_with_name(json.dumps(rewritten), name))
            return read_rewritten(
                rewritten, lambda item: with_bucket_suffix(_statement(item), suffix), origin, dialect
            )
    expanded = _with_name(document, name)
    if expanded != document:
        read_root(document.encode())  # a mistake is reported with its column in the original text
    return read_policy(expanded.encode(), _statement, origin, unique_sids=True)


def _with_name(document: str, name: str) -> str:
    # The root account's name is its access key, which can have any character. A lone $ stays, because a
    # policy of the older version can have no escapes.
    if "*" in name or "?" in name or "${" in name:
        name = escaped(name)
    return _USER_NAME.sub(lambda _: json.dumps(name)[1:-1], document)


def check_user_policy(document: str, dialect: Dialect | None = None) -> None:
    """Check a new policy of a user. Raises S3Error MalformedPolicy.

    This also rejects a condition on a key of S3 that none of the statement's actions has, if the statement
    would then deny nothing, or allow requests that it should exclude. With a dialect, the conditions follow
    its rules instead, and only the rest must be valid for IAM.
    """
    if dialect is not None:
        read_user_policy(document, "name", dialect=dialect)
        root = read_root(document.encode())
        items = root.get("Statement")
        for item in items if isinstance(items, list) else [items]:
            if isinstance(item, dict) and item.get("Condition"):
                del item["Condition"]
        document = json.dumps(root)
    for number, statement in enumerate(read_user_policy(document, "name").statements, 1):
        has_action = cache(statement.actions.has)  # there can be hundreds of conditions and of patterns
        for condition in statement.conditions:
            having = KEYS[condition.name].actions if condition.name.startswith("s3:") else ()
            if (
                having
                and condition.result_if_missing is statement.allow
                and not any(has_action(action.lower()) for action in having)
            ):
                raise in_statement(malformed(f"{MISMATCH}: {condition.key[:128]}"), number)


def needs_key_level(document: str) -> bool:
    """Whether a policy of a user may be stored only from feature level 12 on."""
    try:
        return read_user_policy(document, "name").needs_key_level
    except S3Error:
        return False  # a damaged policy must not prevent other changes of its user


def _statement(item: dict[str, Any]) -> Statement:
    actions = read_patterns(item, "Action", _action)
    services = {pattern.text.partition(":")[0] for pattern in actions.patterns}
    about: Subject = "here" if actions.negated or services & SERVICES else "elsewhere"
    return Statement(
        conditions=read_conditions_of(item, about=about, other_services=services - SERVICES - {"aws"}),
        allow=item["Effect"] == "Allow",
        principals=frozenset({EVERYONE}),
        not_principal=False,
        actions=actions,
        resources=read_patterns(item, "Resource", _resource),
    )


def _action(text: str) -> Wildcard:
    if not _ACTION.fullmatch(text):
        raise malformed("Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.")
    return wildcard(text.lower())


def _resource(text: str) -> Wildcard:
    if not _RESOURCE.fullmatch(text):
        raise malformed(f'Resource {text[:256]} must be in ARN format or "*".')
    return pattern_of(text)
