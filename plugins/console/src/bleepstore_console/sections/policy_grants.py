"""Finds the permissions that a bucket policy gives to everyone, and to named accounts and users.

The server decides about one request. This module describes all possible requests, with the server's matching
of actions and resources. It evaluates no condition, so it can report too much, but never too little: an allow
counts unless a deny certainly cancels it.
"""

from __future__ import annotations

import re
from enum import IntEnum
from typing import Any, NamedTuple

from bleepstore.auth.policies.actions import ACTIONS, OBJECT_ACTIONS
from bleepstore.auth.policies.policy_language import EVERYONE, PatternSet
from bleepstore.auth.policy_terms import ARN
from bleepstore.client.rights import matching_names

from bleepstore_console.policies.policy_text import read_value

ALL_ACTIONS = frozenset(ACTIONS)
"""Names of actions are in lower case."""
BUCKET_ACTIONS = ALL_ACTIONS - OBJECT_ACTIONS
MAX_COMPARED = 4
"""An allow with more resources is cancelled only by a deny of all objects. Comparing all pairs is slow."""
_VARIABLE = re.compile(r"\$\{[^}$]{2,}\}")


class Extent(IntEnum):
    """How many of the requests for an action are allowed."""

    NONE = 0
    CONDITIONAL = 1
    SOME_OBJECTS = 2
    ALL = 3


class PolicyGrants(NamedTuple):
    public: dict[str, Extent]
    """The actions that anonymous clients have."""
    named: frozenset[str] = frozenset()
    """The actions that statements allow to named accounts, users or services."""
    denied: frozenset[str] = frozenset()
    """The actions that are always denied to anonymous clients, even if an ACL grants them."""
    statements: tuple[_Statement, ...] = ()

    def may_be_public(self, action: str, bucket: str, key: str) -> bool:
        """Whether anonymous clients have an action for one object, at least under some conditions."""
        is_allowed = False
        for statement in self.statements:
            is_relevant = statement.includes_anonymous and action in statement.actions
            if not is_relevant or not statement.resources.has(f"{ARN}{bucket}/{key}"):
                continue
            if statement.allows:
                is_allowed = True
            elif not statement.has_conditions:
                return False
        return is_allowed

    def allows_named(self, action: str, bucket: str, key: str) -> bool:
        """Whether a statement allows an action for one object to named accounts, users or services."""
        allows = [each for each in self.statements if each.allows and not each.includes_anonymous]
        return any(action in each.actions and each.resources.has(f"{ARN}{bucket}/{key}") for each in allows)


class _Statement(NamedTuple):
    allows: bool
    includes_anonymous: bool
    has_conditions: bool
    actions: frozenset[str]
    """Only the actions that apply to its resources."""
    resources: PatternSet


def read_grants(policy: str, bucket: str) -> PolicyGrants:
    """The grants of a policy, which is empty if the bucket has none. Raises ValueError for invalid texts."""
    if not policy:
        return PolicyGrants({})
    items = _as_list(_elements(read_value(policy)).get("statement") or [])
    statements = [_read_statement(item, bucket) for item in items]
    allows = [statement for statement in statements if statement.allows]
    denies = [statement for statement in statements if statement.includes_anonymous and not statement.allows]
    all_objects = f"{ARN}{bucket}/"

    public: dict[str, Extent] = {}
    named: set[str] = set()
    for allow in allows:
        if not allow.includes_anonymous:
            named |= allow.actions
            continue
        for action, extent in _extents(allow, denies, all_objects).items():
            public[action] = max(extent, public.get(action, Extent.NONE))
    return PolicyGrants(public, frozenset(named), _always_denied(denies, {all_objects}), tuple(statements))


def _extents(allow: _Statement, denies: list[_Statement], all_objects: str) -> dict[str, Extent]:
    """The actions of a public allow that the denies leave."""
    has_all_objects = allow.resources.has_prefix(all_objects)
    partly_denied: set[str] = set()
    conditionally_denied: set[str] = set()
    for deny in denies:
        if deny.has_conditions:
            conditionally_denied |= deny.actions
        else:
            partly_denied |= deny.actions

    extents = {}
    for action in allow.actions - _always_denied(denies, _prefixes(allow.resources, all_objects)):
        lacks_objects = not has_all_objects or action in partly_denied
        if allow.has_conditions or action in conditionally_denied:
            extents[action] = Extent.CONDITIONAL
        elif action in OBJECT_ACTIONS and lacks_objects:
            extents[action] = Extent.SOME_OBJECTS
        else:
            extents[action] = Extent.ALL
    return extents


def _prefixes(resources: PatternSet, all_objects: str) -> set[str]:
    """Prefixes of ARNs that together include all objects among the resources."""
    if resources.negated or len(resources.patterns) > MAX_COMPARED:
        return {all_objects}
    patterns = [pattern.text for pattern in resources.patterns if pattern.matches_some(all_objects)]
    literal_starts = (re.split(r"[*?]", pattern)[0] for pattern in patterns)
    return {start if start.startswith(all_objects) else all_objects for start in literal_starts}


def _always_denied(denies: list[_Statement], prefixes: set[str]) -> frozenset[str]:
    """The actions that are denied without conditions: for the bucket, or for all objects of the prefixes."""
    denied: set[str] = set()
    for deny in denies:
        if deny.has_conditions:
            continue
        covers_objects = all(deny.resources.has_prefix(prefix) for prefix in prefixes)
        denied |= deny.actions if covers_objects else deny.actions & BUCKET_ACTIONS
    return frozenset(denied)


def _read_statement(item: Any, bucket: str) -> _Statement:
    elements = _elements(item)
    principals, is_not_principal = _texts(elements, "principal")
    action_patterns, is_not_action = _texts(elements, "action")
    resource_patterns, is_not_resource = _texts(elements, "resource")
    resources = PatternSet.of(resource_patterns, negated=is_not_resource)
    # Other servers replace variables such as ${aws:username}, so the result depends on the request.
    has_variables = any(_VARIABLE.search(pattern) for pattern in resource_patterns)

    actions = frozenset(matching_names(map(str.lower, action_patterns), ALL_ACTIONS))
    if is_not_action:
        actions = ALL_ACTIONS - actions
    if not resources.has(ARN + bucket):
        actions -= BUCKET_ACTIONS
    if not resources.touches_prefix(f"{ARN}{bucket}/"):
        actions -= OBJECT_ACTIONS

    return _Statement(
        allows=elements.get("effect") != "Deny",
        includes_anonymous=(EVERYONE in principals) != is_not_principal,
        has_conditions=bool(elements.get("condition")) or has_variables,
        actions=actions,
        resources=resources,
    )


def _elements(value: Any) -> dict[str, Any]:
    """A JSON object with its names in lower case, because MinIO's dialect accepts any case."""
    if isinstance(value, dict):
        return {name.lower(): element for name, element in value.items()}
    raise ValueError("a JSON object is expected")


def _texts(elements: dict[str, Any], name: str) -> tuple[list[str], bool]:
    """The texts of an element such as ``Action`` or ``NotAction``, and whether it is negated."""
    is_negated = not elements.get(name)
    value = elements.get(f"not{name}" if is_negated else name)
    if not value:
        raise ValueError(f"a statement has no {name}")
    groups = value.values() if isinstance(value, dict) else [value]
    return [str(text) for group in groups for text in _as_list(group)], is_negated


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]
