"""Compiles the policies of a role on AWS, which can have more than a policy of this server's users.

Statements about other services are skipped. Variables are replaced, and conditions on keys that only
production has get their values from the context.
"""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, fields, replace
from functools import partial
from typing import Any

from bleepstore.admin_calls import AdminError
from bleepstore.auth.policies.conditions.condition_keys import Value
from bleepstore.auth.policies.conditions.policy_conditions import Condition
from bleepstore.auth.policies.policy_language import (
    PatternSet,
    Policy,
    Statement,
    malformed,
    read_conditions_of,
    read_policy,
)
from bleepstore.auth.policies.user_policy import read_user_policy
from bleepstore.errors import S3Error
from bleepstore.exchange import Access

from bleepstore_testing.rehearsal.roles.policy_context import PolicyContext, can_be_in_s3_request
from bleepstore_testing.rehearsal.roles.role_kinds import RestrictedRole

VERSION = "2012-10-17"
_SERVICES = frozenset({"*", "s3", "iam", "sts"})
_OF_OTHER_SERVICE = re.compile(r"arn:[^:]*:(?!s3:)[a-z0-9-]+:")
_WITH_PLACEHOLDER = re.compile(r"arn:[^:]*:s3:::[^/<{$%]*(?:<|\{\{|\$\w|%\(|\{\w)")
_PARTITION = re.compile(r"\Aarn:aws-[a-z-]+:")
_ANY_KEY = "test:key"
"""The kernel accepts this key with every operator, as it would a key of another service."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _GivenCondition(Condition):
    """A condition whose key has the same value in all requests."""

    value: Value

    def holds(self, access: Access, *, if_unknown: bool = False) -> bool:
        return self.holds_for(self.value)


def read_role(policies: Any, given: Any) -> RestrictedRole:
    """The role for the members of CreateTestRole. Raises AdminError InvalidArgument."""
    if not isinstance(policies, list) or not policies or not all(map(_is_named_policy, policies)):
        message = "policies must be a list of one or more objects, each with a name and a document."
        raise AdminError("InvalidArgument", message)

    if not isinstance(given, dict | None):
        raise AdminError("InvalidArgument", "context must map condition keys to their values.")

    name = " or ".join(policy["name"] for policy in policies)
    statements: list[Statement] = []
    try:
        context = PolicyContext(given or {})
        for policy in policies:
            statements += _read_document(policy["name"], policy["document"], context).statements
        context.check(name)
    except ValueError as error:
        raise AdminError("InvalidArgument", str(error)) from None
    return RestrictedRole(name=name, policy=Policy(tuple(statements)))


def _is_named_policy(policy: Any) -> bool:
    has_members = isinstance(policy, dict) and policy.keys() == {"name", "document"}
    return has_members and isinstance(policy["name"], str) and isinstance(policy["document"], dict)


def _read_document(name: str, document: dict[str, Any], context: PolicyContext) -> Policy:
    read = partial(_read_statement, context, document.get("Version"))
    try:
        return read_policy(json.dumps(document).encode(), read, name, unique_sids=True)
    except S3Error as error:
        number = error.elements.get("StatementNumber")
        place = name if number is None else f"{name}, statement {number}"
        raise ValueError(f"{place}: {error.message}") from None


def _read_statement(context: PolicyContext, version: Any, item: dict[str, Any]) -> Statement:
    if "Principal" in item or "NotPrincipal" in item:
        raise malformed(
            "it has a principal, so this is a bucket policy or a trust policy: pass the role's permissions "
            "policy, and set a bucket policy with put_bucket_policy"
        )

    # The actions decide how the rest is read, so they are checked first.
    without_conditions = {name: value for name, value in item.items() if name != "Condition"}
    resource_names = item.keys() & {"Resource", "NotResource"}
    statement = _compiled(without_conditions | dict.fromkeys(resource_names, "*"))
    services = {pattern.text.partition(":")[0] for pattern in statement.actions.patterns}
    if not statement.actions.negated and services.isdisjoint(_SERVICES):
        return replace(statement, actions=PatternSet(()))

    # A statement that is only about IAM or STS needs no context: the keys are absent unless they are given.
    is_required = _can_apply_to_s3(statement, services, item)

    def expanded(value: Any) -> Any:
        if isinstance(value, list):
            return [expanded(each) for each in value]
        if not isinstance(value, str):
            return value
        text = context.expanded(value, is_required=is_required)
        if text != value and version != VERSION:
            raise malformed(f'a policy with variables must have "Version": "{VERSION}"')
        return text

    for name in resource_names if is_required else ():
        _refuse_placeholders(item[name])
    resources = {name: _in_standard_partition(expanded(item[name])) for name in resource_names}
    conditions: list[Condition] = []
    for operator, key, values in _conditions_of(item):
        if context.is_from_request(key):
            conditions.append(_condition(operator, key, expanded(values)))
        else:
            value = context.value(key, is_required=is_required and can_be_in_s3_request(key))
            conditions.append(_given_condition(operator, key, expanded(values), value))
    return replace(_compiled(without_conditions | resources), conditions=tuple(conditions))


def _compiled(item: dict[str, Any]) -> Statement:
    document = json.dumps({"Version": VERSION, "Statement": item})
    return read_user_policy(document, "").statements[0]


def _can_apply_to_s3(statement: Statement, services: set[str], item: dict[str, Any]) -> bool:
    if statement.actions.negated:
        has_action = not any(pattern.text in ("*", "s3:*") for pattern in statement.actions.patterns)
    else:
        has_action = not services.isdisjoint({"*", "s3"})
    resources = _listed(item.get("Resource", "*"))
    return has_action and not all(_OF_OTHER_SERVICE.match(str(resource)) for resource in resources)


def _refuse_placeholders(resources: Any) -> None:
    """A placeholder for a bucket would match nothing, and a deny with it would have no effect."""
    for resource in _listed(resources):
        if isinstance(resource, dict) or _WITH_PLACEHOLDER.match(str(resource)):
            raise malformed(
                f"the resource {resource} is from a template: replace the placeholder with its value"
            )


def _in_standard_partition(resources: Any) -> list[Any]:
    """The server's ARNs begin with ``arn:aws:``, even if production is in China or GovCloud."""
    return [_PARTITION.sub("arn:aws:", arn) if isinstance(arn, str) else arn for arn in _listed(resources)]


def _listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def _conditions_of(item: dict[str, Any]) -> list[tuple[str, str, Any]]:
    """The operator, the key and the values of each condition."""
    block = item.get("Condition", {})
    if not isinstance(block, dict) or not all(isinstance(keys, dict) for keys in block.values()):
        raise malformed("Condition must map each operator to an object with condition keys")
    return [(operator, key, values) for operator, keys in block.items() for key, values in keys.items()]


def _condition(operator: str, key: str, values: Any) -> Condition:
    statement = {"Effect": "Allow", "Condition": {operator: {key: values}}}
    (condition,) = read_conditions_of(statement, about="elsewhere")
    return condition


def _given_condition(operator: str, key: str, values: Any, value: Value) -> Condition:
    try:
        condition = _condition(operator, _ANY_KEY, values)
    except S3Error as error:
        raise malformed(error.message.replace(_ANY_KEY, key)) from None
    members = {field.name: getattr(condition, field.name) for field in fields(condition)}
    members["key"] = key
    return _GivenCondition(**members, value=value)
