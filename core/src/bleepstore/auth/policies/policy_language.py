"""The policy language of IAM: policies with their statements, and their decision about a request.

``bucket_policy`` reads the policies of buckets with it, and ``user_policy`` those of users.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-policy-language-overview.html
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterable, Mapping, Set
from dataclasses import dataclass, field, replace
from typing import Any

from bleepstore.access import Decision
from bleepstore.auth.policies.policy_conditions import Condition, InvalidCondition, Subject, read_conditions
from bleepstore.auth.policies.policy_variables import variable_problem
from bleepstore.auth.policy_terms import ARN
from bleepstore.errors import S3Error
from bleepstore.exchange import Access
from bleepstore.http.wildcards import MarkedWildcard, Wildcard
from bleepstore.user_input.strict_json import InvalidJson, read_json

VERSIONS = ("2008-10-17", "2012-10-17")
EVERYONE = "*"
_ALLOW = Decision.ALLOW
_DENY = Decision.DENY
_ABSTAIN = Decision.ABSTAIN
_STATEMENT = frozenset({"Sid", "Effect", "Condition", "Action", "NotAction", "Resource", "NotResource"})
MAX_INDEXED_ACTIONS = 32
"""Maximum actions in the index of one policy. A simulation can ask about any number of actions."""
_WIDEST = {4: 8, 6: 32}
"""Shortest prefix of a network, by IP version. A public network with a shorter prefix counts as everyone."""
_MAX_ADDRESSES = 4 << 24
"""Maximum number of public IPv4 addresses in all statements together: four of the widest networks."""
_FIXED = frozenset(
    {"aws:principalorgid", "aws:sourceaccount", "aws:sourcearn", "aws:sourcevpc", "aws:sourcevpce"}
    | {"aws:userid", "aws:username"}
)
"""Condition keys that limit a statement to specific callers, if they have a fixed value."""
_PRIVATE = ipaddress.IPv6Network("fc00::/7")


@dataclass(frozen=True, slots=True)
class PatternSet:
    """The actions or resources in a statement. ``negated``: all others (``NotAction``, ``NotResource``)."""

    patterns: tuple[Wildcard, ...]
    negated: bool = False

    def has(self, text: str) -> bool:
        for pattern in self.patterns:  # twice as fast as ``any``
            if pattern.matches(text):
                return not self.negated
        return self.negated

    def has_keys(self) -> bool:
        """Whether these resources can include an object."""
        return self.negated or any("/" in pattern.text or "*" in pattern.text for pattern in self.patterns)

    def has_prefix(self, prefix: str) -> bool:
        """Whether everything with this prefix is included. False if that is not certain."""
        if self.negated:
            return not any(pattern.matches_some(prefix) for pattern in self.patterns)
        return any(pattern.matches_all(prefix) for pattern in self.patterns)

    def touches_prefix(self, prefix: str) -> bool:
        """Whether anything with this prefix is included. True if that is not certain."""
        return not PatternSet(self.patterns, not self.negated).has_prefix(prefix)


@dataclass(frozen=True, slots=True)
class Statement:
    allow: bool
    principals: frozenset[str]
    """Canonical ids, unique ids of users (their ARNs while the policy is not bound), or :data:`EVERYONE`."""
    not_principal: bool
    """``NotPrincipal``: the statement applies to everyone except these. An account in the list does not
    include its users. A user with a permissions boundary is never excepted.

    https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_notprincipal.html
    """
    actions: PatternSet
    resources: PatternSet
    conditions: tuple[Condition, ...]
    origin: str = ""
    """``statement 2 (Private) of the bucket policy``"""
    excepts_user_alone: bool = False
    """``NotPrincipal`` excepts a user even if the list lacks its account, as in older releases."""
    services: frozenset[str] = frozenset()
    """The services among the principals, such as ``s3.amazonaws.com``."""
    skips_first_account: bool = False
    """It is about neither the first account nor its users (``Dialect.bucket_policy_for_users``)."""

    @property
    def has_special_characters(self) -> bool:
        """Whether a resource or a condition has ``${*}``, ``${?}`` or ``${$}``."""
        in_resources = any(isinstance(pattern, MarkedWildcard) for pattern in self.resources.patterns)
        return in_resources or any(condition.has_special_characters for condition in self.conditions)

    def names(self, access: Access) -> bool:
        """Whether the statement is about the caller. An allow for everyone is not about the service."""
        service = access.identity.service
        if service is not None:
            is_listed = not self.services.isdisjoint(service.names)
            return (is_listed or (EVERYONE in self.principals and not self.allow)) is not self.not_principal
        account = access.identity.account
        user = access.identity.user
        if self.skips_first_account and (user is not None or (account and account.is_administrator)):
            return False
        if EVERYONE in self.principals:
            return not self.not_principal
        has_account = account is not None and account.id in self.principals
        has_user = user is not None and (user.id in self.principals or user.arn in self.principals)
        if not self.not_principal:
            return has_account or has_user
        if user is None:
            return not has_account
        if user.boundary is not None:
            return True
        # The list must have the user and its account. `decide` removes the account when it asks again.
        return not (has_user and (has_account or account is None or self.excepts_user_alone))

    def may_hold(self, access: Access) -> bool:
        """Whether the conditions can be met for at least one object key."""
        return all(condition.depends_on_object or condition.holds(access) for condition in self.conditions)

    def must_hold(self, access: Access) -> bool:
        """Whether the conditions are met for every object key."""
        return all(
            not condition.depends_on_object and condition.holds(access) for condition in self.conditions
        )

    def applies(self, access: Access, resource: str) -> bool:
        """Whether the statement is about this request, if it is about its action.

        With ``access.key_prefix``, an allow must be about all these objects, and a deny about any of them.
        """
        if not self.names(access):
            return False
        if access.key_prefix is None:
            # Before the body is read, a condition about it is met for an allow, and not met for a deny.
            matches = self.resources.has(resource)
            if_unknown = self.allow
        else:
            has = self.resources.has_prefix if self.allow else self.resources.touches_prefix
            matches = has(resource.removesuffix("*"))
            if_unknown = not self.allow
        if not (matches and self.conditions):
            return matches
        return all(condition.holds(access, if_unknown=if_unknown) for condition in self.conditions)


@dataclass(frozen=True, slots=True)
class Policy:
    """A compiled policy."""

    statements: tuple[Statement, ...]
    _by_action: dict[str, list[Statement]] = field(default_factory=dict, compare=False, repr=False)
    """The statements about each action that was requested, so that a request compares no action."""

    def decide(
        self,
        access: Access,
        needed: Iterable[str],
        related: Iterable[str] = (),
        *,
        resource: str | None = None,
    ) -> Decision:
        """Decide about a request that needs all actions of ``needed``. Each of them must be allowed.

        A deny of one of them, or of one of the ``related`` actions, denies the request. ``resource``: the ARN
        of the resource, if it is neither the bucket nor the key of ``access``. Sets ``access.rule``.
        """
        if resource is None:
            assert access.bucket is not None
            resource = ARN + access.bucket.name + ("" if access.key is None else f"/{access.key}")
        missing = ""
        for action in needed:
            decision = self._decide_action(access, action, resource, may_allow=True)
            if decision is _DENY:
                return decision
            if decision is _ABSTAIN:
                missing = missing or action
        for action in related:
            if self._decide_action(access, action, resource, may_allow=False) is _DENY:
                return _DENY
        if missing and access.rule:
            access.rule += f", but nothing allows {missing}"
        return _ABSTAIN if missing else _ALLOW

    def _decide_action(self, access: Access, action: str, resource: str, *, may_allow: bool) -> Decision:
        """The first deny that applies decides, otherwise the first allow. It becomes ``access.rule``."""
        statements = self._by_action.get(action)
        allowing = None
        if statements is None:
            lower = action.lower()
            statements = [statement for statement in self.statements if statement.actions.has(lower)]
            if len(self._by_action) < MAX_INDEXED_ACTIONS:
                self._by_action[action] = statements
        for statement in statements:
            if not statement.allow:
                if statement.applies(access, resource):
                    access.rule = f"{statement.origin} denies {action}"
                    return _DENY
            elif may_allow and allowing is None and statement.applies(access, resource):
                allowing = statement
        if allowing is None:
            return _ABSTAIN
        access.rule = f"{allowing.origin} allows {action}"
        return _ALLOW

    def could_allow(self, access: Access, actions: Iterable[str]) -> bool:
        """Whether one of the actions could be allowed for at least one object or version."""
        assert access.bucket is not None
        keys = f"{ARN}{access.bucket.name}/"
        about = [statement for statement in self.statements if statement.names(access)]
        allows = [s for s in about if s.allow and s.resources.has_keys() and s.may_hold(access)]
        denies = [s for s in about if not s.allow and s.resources.has_prefix(keys) and s.must_hold(access)]
        return any(
            any(s.actions.has(action) for s in allows) and not any(s.actions.has(action) for s in denies)
            for action in map(str.lower, actions)
        )

    @property
    def user_arns(self) -> frozenset[str]:
        """The ARNs of users in the policy, while they are not bound to ids."""
        return frozenset(name for s in self.statements for name in s.principals if name.startswith("arn:"))

    @property
    def needs_key_level(self) -> bool:
        """Whether releases before feature level 12 cannot read it."""
        return any(
            statement.has_special_characters or any(item.needs_key_level for item in statement.conditions)
            for statement in self.statements
        )

    @property
    def public(self) -> bool:
        """Whether it allows something to everyone, as GetBucketPolicyStatus reports.

        Authority: "The meaning of public" in
        https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html
        """
        networks: list[ipaddress.IPv4Network] = []
        for statement in self.statements:
            if statement.allow and EVERYONE in statement.principals:
                narrowing = [condition for condition in statement.conditions if _narrows(condition)]
                if not narrowing:
                    return True
                if all(condition.key == "aws:sourceip" for condition in narrowing):
                    networks += (n for n in narrowing[0].values if n.version == 4 and not n.is_private)
        # Many small networks together can cover the whole Internet.
        return sum(n.num_addresses for n in ipaddress.collapse_addresses(networks)) > _MAX_ADDRESSES


def _narrows(condition: Condition) -> bool:
    """Whether a condition limits a statement about everyone to specific callers."""
    if condition.result_if_missing:
        return False
    if condition.key == "aws:sourceip":
        return condition.operator == "IpAddress" and not any(map(_wide, condition.values))
    if condition.key not in _FIXED or condition.operator not in ("StringEquals", "ArnEquals"):
        return False
    return all(not isinstance(value, Wildcard) or value.fixed for value in condition.values)


def _wide(network: ipaddress.IPv4Network | ipaddress.IPv6Network) -> bool:
    private = isinstance(network, ipaddress.IPv6Network) and network.subnet_of(_PRIVATE)
    return network.prefixlen < _WIDEST[network.version] and not private


def read_root(document: bytes) -> dict[str, Any]:
    """The JSON object of a policy. Raises S3Error MalformedPolicy.

    A byte order mark must have been removed, because earlier releases cannot read a stored policy with one.
    """
    try:
        root = read_json(document)
    except InvalidJson as error:
        raise malformed(f"Policies must be valid JSON: {error}") from None
    if not isinstance(root, dict) or document[:1] != b"{":
        raise malformed("Policies must be valid JSON and the first byte must be '{'")
    return root


def read_policy(
    document: bytes, statement: Callable[[dict[str, Any]], Statement], origin: str, *, unique_sids: bool
) -> Policy:
    """Read a policy, with the function ``statement`` for each statement. Raises S3Error MalformedPolicy.

    ``origin``: the name of the policy in explanations of a decision. ``unique_sids``: a rule of IAM, which
    S3 does not apply to the policies of buckets.
    """
    root = read_root(document)
    if root.get("Version", VERSIONS[0]) not in VERSIONS:
        raise malformed("The policy must contain a valid version string")
    unknown = root.keys() - {"Version", "Id", "Statement"}
    if unknown:
        raise malformed(f"Unknown field {min(unknown)[:128]}")
    statements = root.get("Statement")
    if isinstance(statements, dict):
        statements = [statements]
    if not isinstance(statements, list) or not statements:
        raise malformed("Missing required field Statement")
    if not all(isinstance(item, dict) for item in statements):
        raise malformed("Statement must be a list of objects")
    read = []
    for number, item in enumerate(statements, 1):
        try:
            read.append(replace(statement(item), origin=f"{statement_name(number, item)} of {origin}"))
        except S3Error as error:
            raise in_statement(error, number) from None
    if root.get("Version") != VERSIONS[1] and any(item.has_special_characters for item in read):
        # On AWS, ${*} is then a wildcard between literal braces, which no author intends.
        raise malformed(f'A policy with ${{*}}, ${{?}} or ${{$}} must have "Version": "{VERSIONS[1]}"')
    # mc and Terraform write an empty Sid for every statement without one.
    names = [item["Sid"] for item in statements if item.get("Sid")]
    if unique_sids and len(set(names)) < len(names):
        raise malformed("Statement IDs (SID) in a single policy must be unique.")
    return Policy(tuple(read))


def in_statement(error: S3Error, number: int) -> S3Error:
    """Add the element ``StatementNumber`` to an error. Its message stays that of AWS."""
    error.elements["StatementNumber"] = str(number)
    return error


def statement_name(number: int, item: Mapping[str, Any]) -> str:
    name = item.get("Sid")
    return f"statement {number} ({name[:64]})" if name else f"statement {number}"


def read_conditions_of(
    item: Mapping[str, Any],
    more: frozenset[str] = frozenset(),
    *,
    about: Subject,
    other_services: Set[str] = frozenset(),
) -> tuple[Condition, ...]:
    """Read the conditions of a statement, and check its elements. ``more``: other elements it may have.

    Raises S3Error MalformedPolicy.
    """
    unknown = item.keys() - _STATEMENT - more
    if unknown:
        raise malformed(f"Unknown field {min(unknown)[:128]}")
    if item.get("Effect") not in ("Allow", "Deny"):
        raise malformed(f"Invalid effect: {str(item.get('Effect'))[:128]}")
    if not isinstance(item.get("Sid", ""), str):
        raise malformed("Statement IDs (SID) must be strings")
    block = item.get("Condition", {})
    allow = item["Effect"] == "Allow"
    try:
        return read_conditions(block, allow=allow, about=about, other_services=other_services)
    except InvalidCondition as error:
        raise malformed(str(error)) from None


def read_patterns(item: Mapping[str, Any], name: str, read: Callable[[str], Wildcard]) -> PatternSet:
    """Read the patterns of an element such as ``Action`` or ``NotAction``. Raises S3Error MalformedPolicy."""
    value, negated = read_element(item, name)
    return PatternSet(tuple(map(read, read_texts(value, name))), negated)


def read_element(item: Mapping[str, Any], name: str) -> tuple[Any, bool]:
    """The value of an element such as ``Action`` or ``NotAction``, and whether it is negated."""
    if (name in item) == (f"Not{name}" in item):
        raise malformed(f"Missing required field {name}")
    return (item[name], False) if name in item else (item[f"Not{name}"], True)


def read_texts(value: Any, name: str) -> list[str]:
    listed = value if isinstance(value, list) else [value]
    if not listed or not all(isinstance(text, str) for text in listed):
        raise malformed(f"Policy has invalid {name.lower()}")
    for text in listed:
        if "${" in text and (name != "Resource" or variable_problem(text)):
            raise malformed(variable_problem(text) or f"Policy has invalid {name.lower()}")
    return listed


def malformed(message: str, detail: str | None = None) -> S3Error:
    if detail is None:
        return S3Error("MalformedPolicy", message)
    return S3Error("MalformedPolicy", message, Detail=detail)
