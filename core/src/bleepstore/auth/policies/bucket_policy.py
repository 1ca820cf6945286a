"""Bucket policies: their principals, actions and resources.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-policy-language-overview.html
A policy is stored as it was put. PutBucketPolicy rejects a policy with elements that are not supported.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Any

from bleepstore.access import Accounts
from bleepstore.auth.policies.actions import ACTIONS, LISTEN, OBJECT_ACTIONS
from bleepstore.auth.policies.dialect_policies import read_rewritten
from bleepstore.auth.policies.policy_conditions import InvalidCondition, check_actions
from bleepstore.auth.policies.policy_language import (
    EVERYONE,
    PatternSet,
    Policy,
    Statement,
    malformed,
    read_conditions_of,
    read_element,
    read_patterns,
    read_policy,
    read_root,
    read_texts,
)
from bleepstore.auth.policies.policy_users import Binding
from bleepstore.auth.policies.policy_variables import pattern_of
from bleepstore.auth.policies.repeated_sids import with_original_sids
from bleepstore.auth.policies.service_accounts import is_service_account
from bleepstore.auth.policy_terms import ARN
from bleepstore.dialects import Dialect
from bleepstore.errors import S3Error
from bleepstore.http.wildcards import Names, Wildcard, wildcard

MAX_DOCUMENT_BYTES = 20 * 1024
INVALID_PRINCIPAL = "Invalid principal in policy"
_ORIGIN = "the bucket policy"
_ACTIONS = Names(ACTIONS)
_PRINCIPALS = frozenset({"Principal", "NotPrincipal"})
_USER = re.compile(r"arn:aws:iam::([^:]*):(?:(root)|user/(.+))")
_OF_ACCOUNT = re.compile(r"arn:aws[a-z-]*:s3[a-z-]*:[a-z0-9*-]*:[0-9]{12}:")
"""A resource of S3 that is not a bucket or an object, such as an access point."""
_NO_RESOURCE = wildcard("")
_SERVICE = re.compile(r"[a-z0-9.-]+\.amazonaws\.com(\.cn)?")


def check(
    document: bytes,
    bucket: str,
    accounts: Accounts,
    dialect: Dialect | None = None,
    *,
    any_name: bool = False,
) -> Policy:
    """Read a new policy. Raises S3Error MalformedPolicy if it has elements that are not supported.

    The caller must check that the users in :attr:`Policy.user_arns` exist. ``any_name``: principals, and
    resources with an account number, need not exist. They match nothing.
    """
    if len(document) > MAX_DOCUMENT_BYTES:
        raise malformed("Policies must not be larger than 20 KB")
    return _read(
        document, bucket, _Principals(accounts, None, strict=dialect is None, any_name=any_name), dialect
    )


def compile_policy(
    document: bytes,
    bucket: str,
    accounts: Accounts,
    binding: Binding | None = None,
    dialect: Dialect | None = None,
) -> Policy:
    """Read a stored policy. A principal that no longer exists matches no one.

    Invented names match nothing. Only a lenient server stores them; in others, :func:`check` refuses them.
    """
    principals = _Principals(accounts, binding, strict=False, any_name=True)
    return _read(with_original_sids(document), bucket, principals, dialect)


def _read(document: bytes, bucket: str, principals: _Principals, dialect: Dialect | None) -> Policy:
    if (
        dialect is None
        or (rewritten := dialect.policy_statements(read_root(document.lstrip()), of_bucket=True)) is None
    ):
        return read_policy(
            document, lambda item: _statement(item, bucket, principals), _ORIGIN, unique_sids=False
        )

    def statement(item: dict[str, Any]) -> Statement:
        read = _statement(item, bucket, principals)
        is_general = read.allow or (EVERYONE in read.principals and not read.not_principal)
        return replace(read, skips_first_account=is_general and not dialect.bucket_policy_for_users)

    return read_rewritten(rewritten, statement, _ORIGIN, dialect)


def _statement(item: dict[str, Any], bucket: str, principals: _Principals) -> Statement:
    conditions = read_conditions_of(item, _PRINCIPALS, about="bucket")
    principal, not_principal = read_element(item, "Principal")
    allow = item["Effect"] == "Allow"
    if allow and not_principal:
        # IAM advises against it: it would allow everyone else, including anonymous callers.
        raise malformed("Allow with NotPrincipal is not supported")
    actions = read_patterns(item, "Action", _action)
    resources = read_patterns(
        item, "Resource", lambda text: _resource(text, bucket, any_name=principals.any_name)
    )
    about = _about(actions, resources, bucket)
    is_invented = _NO_RESOURCE in resources.patterns
    if not (actions.negated or resources.negated or about or is_invented):
        raise malformed("Action does not apply to any resource(s) in statement")
    if principals.strict and not is_invented:
        named = {pattern.text for pattern in actions.patterns if not actions.negated}
        try:
            check_actions(conditions, about, named & about)
        except InvalidCondition as mismatch:
            raise malformed(str(mismatch)) from None
    return Statement(
        allow=allow,
        principals=frozenset(principals.read(principal)),
        not_principal=not_principal,
        actions=actions,
        resources=resources,
        conditions=conditions,
        excepts_user_alone=principals.binding is None or principals.binding.older,
        services=_services(principal),
    )


def needs_watch_level(policy: Policy) -> bool:
    """Whether releases before feature level 13 cannot read it, because of one of its actions."""
    patterns = (pattern for statement in policy.statements for pattern in statement.actions.patterns)
    return any(_ACTIONS.matching([pattern]) == {LISTEN.lower()} for pattern in patterns)


def _services(principal: Any) -> frozenset[str]:
    """The services in a valid ``Principal`` or ``NotPrincipal``."""
    names = principal.get("Service") if isinstance(principal, dict) else None
    return frozenset(() if names is None else read_texts(names, "Principal"))


def _about(actions: PatternSet, resources: PatternSet, bucket: str) -> set[str]:
    """The actions that apply to one of the resources: to the bucket, or to objects in it."""
    has_keys = resources.has_keys()
    has_bucket = resources.has(ARN + bucket)
    matching = _ACTIONS.matching(actions.patterns)
    named = set(ACTIONS) - matching if actions.negated else matching
    return {action for action in named if (has_keys if action in OBJECT_ACTIONS else has_bucket)}


@dataclass(frozen=True, slots=True)
class _Principals:
    """Finds the accounts and users that a policy names."""

    accounts: Accounts
    binding: Binding | None
    strict: bool
    """Reject names that no account or user has."""
    any_name: bool
    """Accept the names that tests invent, even with ``strict``. A stored policy may have them."""

    def read(self, value: Any) -> Iterable[str]:
        """The ids in ``Principal`` or ``NotPrincipal``. Raises S3Error MalformedPolicy."""
        if value == EVERYONE:
            yield EVERYONE
            return
        kinds = {"AWS", "CanonicalUser", "Service", *(["Federated"] if self.any_name else [])}
        if not isinstance(value, dict) or not value or value.keys() - kinds:
            raise malformed(INVALID_PRINCIPAL)
        for kind, names in value.items():
            for name in read_texts(names, "Principal"):
                if kind == "Federated":
                    continue
                if _SERVICE.fullmatch(name) if kind == "Service" else is_service_account(name):
                    continue  # a service, and not an account
                found = EVERYONE if name == EVERYONE and kind == "AWS" else self._find(name)
                if found is not None:
                    yield found
                elif self.strict and not self.any_name:
                    raise no_principal(name, kind)

    def _find(self, name: str) -> str | None:
        """The canonical id for a name, which is an id, a number or an access key, alone or in an ARN.

        The ARN of a user of the first account means the user to whom the policy is bound.
        """
        accounts = self.accounts
        binding = self.binding
        if binding is not None and name in binding.users:
            return binding.users[name]
        account = accounts.by_id(name) or accounts.by_number(name)
        match = _USER.fullmatch(name)
        if account is None and match is not None and match[2]:
            account = accounts.by_id(match[1]) or accounts.by_number(match[1])
        elif account is None:
            pair = accounts.credentials(match[3] if match is not None else name)
            if pair is None and match is not None and match[1] == accounts.first.number:
                return name if binding is None else None
            account = pair[0] if pair is not None else None
        return account.id if account is not None else None


def _action(text: str) -> Wildcard:
    pattern = wildcard(text.lower())
    if text != "*" and not _ACTIONS.has_match(pattern):
        raise malformed("Policy has invalid action")
    return pattern


def _resource(text: str, bucket: str, *, any_name: bool) -> Wildcard:
    if any_name and _OF_ACCOUNT.match(text):
        return _NO_RESOURCE
    name, slash, _ = text.removeprefix(ARN).partition("/")
    buckets = pattern_of(name)
    if not text.startswith(ARN) or not buckets.matches(bucket):
        if slash or "*" not in buckets.text or not text.startswith(ARN):
            raise malformed("Policy has invalid resource")
        # Without a slash the wildcard may reach into the keys: BUCKET*
        if not buckets.matches(f"{bucket}/"):
            raise malformed("Policy has invalid resource")
    return pattern_of(text)


def no_principal(name: str, kind: str = "AWS") -> S3Error:
    """The error for a name that no account and no user has."""
    return malformed(INVALID_PRINCIPAL, f'"{kind}" : "{name[:256]}"')
