"""The policy language of IAM: reads policies from JSON, and decides about a request by one policy.

A policy is a list of *statements*, each an allow or a deny. A statement applies to a request (an ``Access``)
if its *principals* include the caller, its patterns match the action and the resource, and all its conditions
hold. The order of the statements does not change the decision:

- DENY if any deny applies;
- otherwise ALLOW if an allow applies to each action that the request needs;
- otherwise ABSTAIN. The request is then refused, unless another policy or an ACL allows it.

The functions ``read_*`` refuse invalid JSON, and unknown or missing elements, with MalformedPolicy.
``bucket_policy`` reads the policies of buckets with them, and ``user_policy`` those of users.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-policy-language-overview.html
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterable, Mapping, Set
from dataclasses import dataclass, field, replace
from typing import Any

from bleepstore.access import Decision
from bleepstore.auth.policies.conditions.policy_conditions import (
    Condition,
    InvalidCondition,
    Subject,
    read_conditions,
)
from bleepstore.auth.policies.conditions.policy_variables import pattern_of, variable_problem
from bleepstore.auth.policy_terms import ARN
from bleepstore.errors import S3Error
from bleepstore.exchange import Access
from bleepstore.http.wildcards import MarkedWildcard, Wildcard
from bleepstore.user_input.strict_json import InvalidJson, read_json

_DEFAULT_VERSION = "2008-10-17"
_CURRENT_VERSION = "2012-10-17"
VERSIONS = (_DEFAULT_VERSION, _CURRENT_VERSION)
EVERYONE = "*"
_ALLOW = Decision.ALLOW
_DENY = Decision.DENY
_ABSTAIN = Decision.ABSTAIN
_STATEMENT_ELEMENTS = frozenset(
    {"Sid", "Effect", "Condition", "Action", "NotAction", "Resource", "NotResource"}
)
MAX_INDEXED_ACTIONS = 32
"""Maximum actions in the index of one policy. A simulation can ask about any number of actions."""
_MIN_PREFIX_LENGTH = {4: 8, 6: 32}
"""Shortest prefix of a network, by IP version. A public network with a shorter prefix counts as everyone."""
_MAX_ADDRESSES = 4 << 24
"""Maximum number of public IPv4 addresses in all statements together: four of the widest networks."""
_CALLER_KEYS = frozenset(
    {"aws:principalorgid", "aws:sourceaccount", "aws:sourcearn", "aws:sourcevpc", "aws:sourcevpce"}
    | {"aws:userid", "aws:username"}
)
"""Condition keys that limit a statement to specific callers, if they have a fixed value."""
_PRIVATE_IPV6 = ipaddress.IPv6Network("fc00::/7")


@dataclass(frozen=True, slots=True)
class PatternSet:
    """The actions or resources in a statement. ``negated``: all others (``NotAction``, ``NotResource``)."""

    patterns: tuple[Wildcard, ...]
    negated: bool = False

    @classmethod
    def of(cls, texts: Iterable[str], *, negated: bool) -> PatternSet:
        """Compile patterns without validating them."""
        return cls(tuple(map(pattern_of, texts)), negated)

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
        complement = PatternSet(self.patterns, not self.negated)
        return not complement.has_prefix(prefix)


@dataclass(frozen=True, slots=True)
class Statement:
    allow: bool
    principals: frozenset[str]
    """Ids of accounts and users (ARNs until the users are bound to their ids), or :data:`EVERYONE`."""
    not_principal: bool
    """``NotPrincipal``: the statement applies to everyone except these. An account in the list does not
    include its users. A user with a permissions boundary is never excepted.

    https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_notprincipal.html
    """
    actions: PatternSet
    resources: PatternSet
    conditions: tuple[Condition, ...]
    origin: str = ""
    """Its name in explanations, such as ``statement 2 (Private) of the bucket policy``."""
    excepts_user_alone: bool = False
    """``NotPrincipal`` excepts a user even if the list lacks its account. See ``Binding.older``."""
    services: frozenset[str] = frozenset()
    """The services among the principals, such as ``s3.amazonaws.com``."""
    skips_first_account: bool = False
    """It applies to neither the root account nor its users (``Dialect.bucket_policy_for_users``)."""

    @property
    def has_special_characters(self) -> bool:
        """Whether a resource or a condition has ``${*}``, ``${?}`` or ``${$}``."""
        in_resources = any(isinstance(pattern, MarkedWildcard) for pattern in self.resources.patterns)
        return in_resources or any(condition.has_special_characters for condition in self.conditions)

    def names(self, access: Access) -> bool:
        """Whether the statement is about the caller."""
        service = access.identity.service
        if service is not None:
            # The server itself writes, for example a replica. "Everyone" includes it only in a deny.
            is_listed = not self.services.isdisjoint(service.names)
            is_included = is_listed or (EVERYONE in self.principals and not self.allow)
            if self.not_principal:
                return not is_included
            return is_included

        account = access.identity.account
        user = access.identity.user
        if self.skips_first_account:
            is_root_account = account is not None and account.is_administrator
            if is_root_account or user is not None:  # all users belong to the root account
                return False
        if EVERYONE in self.principals:
            return not self.not_principal

        lists_account = account is not None and account.id in self.principals
        lists_user = user is not None and (user.id in self.principals or user.arn in self.principals)
        if not self.not_principal:
            return lists_account or lists_user

        # With `NotPrincipal`, the statement is about each caller that the list does not except.
        if user is None:
            return not lists_account
        if user.boundary is not None:
            return True
        # The list must have both the user and its account. The account is None if `decision.py` asks a second
        # time, about the user alone. Its first question has checked the account.
        is_excepted = lists_user and (lists_account or account is None or self.excepts_user_alone)
        return not is_excepted

    def may_hold(self, access: Access) -> bool:
        """Whether the conditions can be met for at least one object key."""
        return all(condition.depends_on_object or condition.holds(access) for condition in self.conditions)

    def must_hold(self, access: Access) -> bool:
        """Whether the conditions are met for every object key."""
        return all(
            not condition.depends_on_object and condition.holds(access) for condition in self.conditions
        )

    def applies(self, access: Access, resource: str) -> bool:
        """Whether the caller, the resource and the conditions fit. The action is not compared here."""
        if not self.names(access):
            return False

        # `if_unknown` is the result of a condition whose value is not known.
        if access.key_prefix is None:
            # Before the body is read, a condition about it is met for an allow, and not met for a deny.
            has_resource = self.resources.has(resource)
            if_unknown = self.allow
        elif self.allow:
            # The access is about all objects with a prefix. An allow must certainly cover all of them.
            has_resource = self.resources.has_prefix(resource.removesuffix("*"))
            if_unknown = False
        else:
            # A deny applies if it could cover any of them.
            has_resource = self.resources.touches_prefix(resource.removesuffix("*"))
            if_unknown = True

        if not has_resource:
            return False
        if not self.conditions:
            return True
        return all(condition.holds(access, if_unknown=if_unknown) for condition in self.conditions)


@dataclass(frozen=True, slots=True)
class Policy:
    """A compiled policy."""

    statements: tuple[Statement, ...]
    _by_action: dict[str, list[Statement]] = field(default_factory=dict, compare=False, repr=False)
    """The statements about each action that was requested, so that its patterns are matched only once."""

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
            resource = ARN + access.bucket.name
            if access.key is not None:
                resource += f"/{access.key}"

        # An action without an allow does not end the search. A later one may be denied, and unlike ABSTAIN,
        # DENY overrides the allows of other policies and of ACLs.
        missing_action = ""
        for action in needed:
            decision = self._decide_action(access, action, resource, may_allow=True)
            if decision is _DENY:
                return _DENY
            if decision is _ABSTAIN and not missing_action:
                missing_action = action
        for action in related:
            if self._decide_action(access, action, resource, may_allow=False) is _DENY:
                return _DENY

        if not missing_action:
            return _ALLOW
        if access.rule:
            access.rule += f", but nothing allows {missing_action}"
        return _ABSTAIN

    def _decide_action(self, access: Access, action: str, resource: str, *, may_allow: bool) -> Decision:
        """Decide by the first deny that applies, or else by the first allow. It becomes ``access.rule``."""
        statements = self._by_action.get(action)
        if statements is None:
            lower_action = action.lower()
            statements = [statement for statement in self.statements if statement.actions.has(lower_action)]
            if len(self._by_action) < MAX_INDEXED_ACTIONS:
                self._by_action[action] = statements

        first_allow = None
        for statement in statements:
            if not statement.allow:
                if statement.applies(access, resource):
                    access.rule = f"{statement.origin} denies {action}"
                    return _DENY
            elif may_allow and first_allow is None and statement.applies(access, resource):
                first_allow = statement  # a later deny still wins

        if first_allow is None:
            return _ABSTAIN
        access.rule = f"{first_allow.origin} allows {action}"
        return _ALLOW

    def could_allow(self, access: Access, actions: Iterable[str]) -> bool:
        """Whether one of the actions could be allowed for at least one object or version."""
        assert access.bucket is not None
        all_keys = f"{ARN}{access.bucket.name}/"
        about_caller = [statement for statement in self.statements if statement.names(access)]
        allows_of_some_key = [
            statement
            for statement in about_caller
            if statement.allow and statement.resources.has_keys() and statement.may_hold(access)
        ]
        denies_of_all_keys = [
            statement
            for statement in about_caller
            if not statement.allow
            and statement.resources.has_prefix(all_keys)
            and statement.must_hold(access)
        ]

        for action in map(str.lower, actions):
            has_allow = any(statement.actions.has(action) for statement in allows_of_some_key)
            if has_allow and not any(statement.actions.has(action) for statement in denies_of_all_keys):
                return True
        return False

    @property
    def user_arns(self) -> frozenset[str]:
        """The ARNs of users in the policy, while they are not bound to ids."""
        principals = (name for statement in self.statements for name in statement.principals)
        return frozenset(name for name in principals if name.startswith("arn:"))

    @property
    def needs_key_level(self) -> bool:
        """Whether it needs feature level 12."""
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
        public_networks: list[ipaddress.IPv4Network] = []
        for statement in self.statements:
            allows_everyone = statement.allow and EVERYONE in statement.principals
            if not allows_everyone:
                continue

            narrowing = [condition for condition in statement.conditions if _narrows(condition)]
            if not narrowing:
                return True
            if all(condition.key == "aws:sourceip" for condition in narrowing):
                # A caller must meet all conditions, so the networks of the first are an upper bound.
                for network in narrowing[0].values:
                    if network.version == 4 and not network.is_private:
                        public_networks.append(network)

        # Many small networks together can cover the whole Internet.
        distinct_networks = ipaddress.collapse_addresses(public_networks)
        return sum(network.num_addresses for network in distinct_networks) > _MAX_ADDRESSES


def _narrows(condition: Condition) -> bool:
    """Whether a condition limits a statement about everyone to specific callers."""
    if condition.result_if_missing:
        return False  # every caller without this key meets it
    if condition.key == "aws:sourceip":
        return condition.operator == "IpAddress" and not any(map(_is_wide, condition.values))
    if condition.key not in _CALLER_KEYS or condition.operator not in ("StringEquals", "ArnEquals"):
        return False
    return all(not isinstance(value, Wildcard) or value.fixed for value in condition.values)


def _is_wide(network: ipaddress.IPv4Network | ipaddress.IPv6Network) -> bool:
    is_private = isinstance(network, ipaddress.IPv6Network) and network.subnet_of(_PRIVATE_IPV6)
    return network.prefixlen < _MIN_PREFIX_LENGTH[network.version] and not is_private


def read_root(document: bytes) -> dict[str, Any]:
    """The JSON object of a policy. Raises S3Error MalformedPolicy.

    A byte order mark must have been removed, because policies are stored without one.
    """
    try:
        root = read_json(document)
    except InvalidJson as error:
        raise malformed(f"Policies must be valid JSON: {error}") from None
    if not isinstance(root, dict) or document[:1] != b"{":
        raise malformed("Policies must be valid JSON and the first byte must be '{'")
    return root


def read_policy(
    document: bytes, read_statement: Callable[[dict[str, Any]], Statement], origin: str, *, unique_sids: bool
) -> Policy:
    """Compile a policy. Raises S3Error MalformedPolicy.

    ``origin`` names the policy in explanations of a decision. ``unique_sids`` refuses repeated statement ids.
    That is a rule of IAM, which S3 does not apply to the policies of buckets.
    """
    root = read_root(document)
    version = root.get("Version", _DEFAULT_VERSION)
    if version not in VERSIONS:
        raise malformed("The policy must contain a valid version string")
    unknown = root.keys() - {"Version", "Id", "Statement"}
    if unknown:
        raise malformed(f"Unknown field {min(unknown)[:128]}")

    items = root.get("Statement")
    if isinstance(items, dict):
        items = [items]
    if not isinstance(items, list) or not items:
        raise malformed("Missing required field Statement")
    if not all(isinstance(item, dict) for item in items):
        raise malformed("Statement must be a list of objects")

    statements = []
    for number, item in enumerate(items, 1):
        try:
            statement = read_statement(item)
            statements.append(replace(statement, origin=f"{statement_name(number, item)} of {origin}"))
        except S3Error as error:
            raise in_statement(error, number) from None

    if version != _CURRENT_VERSION and any(statement.has_special_characters for statement in statements):
        # On AWS, ${*} is then a wildcard between literal braces, which no author intends.
        raise malformed(f'A policy with ${{*}}, ${{?}} or ${{$}} must have "Version": "{_CURRENT_VERSION}"')

    # Empty ids may repeat: mc and Terraform write an empty Sid for every statement without one.
    sids = [item["Sid"] for item in items if item.get("Sid")]
    if unique_sids and len(set(sids)) < len(sids):
        raise malformed("Statement IDs (SID) in a single policy must be unique.")
    return Policy(tuple(statements))


def in_statement(error: S3Error, number: int) -> S3Error:
    """Add the element ``StatementNumber`` to an error. Its message stays that of AWS."""
    error.elements["StatementNumber"] = str(number)
    return error


def statement_name(number: int, item: Mapping[str, Any]) -> str:
    name = item.get("Sid")
    return f"statement {number} ({name[:64]})" if name else f"statement {number}"


def read_conditions_of(
    item: Mapping[str, Any],
    extra_elements: frozenset[str] = frozenset(),
    *,
    about: Subject,
    other_services: Set[str] = frozenset(),
) -> tuple[Condition, ...]:
    """Read the conditions of a statement, and check ``Effect``, ``Sid`` and the names of its elements.

    Raises S3Error MalformedPolicy.
    """
    unknown = item.keys() - _STATEMENT_ELEMENTS - extra_elements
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
    patterns = tuple(read(text) for text in read_texts(value, name))
    return PatternSet(patterns, negated)


def read_element(item: Mapping[str, Any], name: str) -> tuple[Any, bool]:
    """The value of an element such as ``Action`` or ``NotAction``, and whether it is negated."""
    negated_name = f"Not{name}"
    if name in item and negated_name not in item:
        return item[name], False
    if negated_name in item and name not in item:
        return item[negated_name], True
    raise malformed(f"Missing required field {name}")  # the statement has neither, or both


def read_texts(value: Any, name: str) -> list[str]:
    """Read the element ``name``, which has one string or a list of them. Raises S3Error MalformedPolicy."""
    texts = value if isinstance(value, list) else [value]
    if not texts or not all(isinstance(text, str) for text in texts):
        raise malformed(f"Policy has invalid {name.lower()}")

    # Only a resource may have variables, and only ${*}, ${?} and ${$}, which stand for these characters.
    for text in texts:
        if "${" not in text:
            continue
        problem = variable_problem(text)
        if problem:
            raise malformed(problem)
        if name != "Resource":
            raise malformed(f"Policy has invalid {name.lower()}")
    return texts


def malformed(message: str, detail: str | None = None) -> S3Error:
    if detail is None:
        return S3Error("MalformedPolicy", message)
    return S3Error("MalformedPolicy", message, Detail=detail)
