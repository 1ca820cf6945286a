"""Describes the allow that a refused request needs.

A client chooses the key and the prefix, and an administrator copies them into a policy. So they are written
in the syntax of policies, in which they match no other name.
"""

from __future__ import annotations

from bleepstore.auth.policies.action_names import is_action_of_aws
from bleepstore.auth.policies.conditions.condition_keys import value_of
from bleepstore.auth.policies.conditions.policy_variables import escaped
from bleepstore.auth.policy_terms import NO_LISTING
from bleepstore.exchange import Access

from bleepstore_admin.request_log.link_secrets import redacted
from bleepstore_admin.tracing.cause_text import plain, quoted
from bleepstore_admin.tracing.nearest_permission import LISTINGS, requested_prefix
from bleepstore_admin.tracing.permission_probes import Probes

_EXISTENCE_CHECKS = ("HeadBucket", "HeadObject", "GetObject")
"""These need s3:ListBucket only to report whether the bucket or the key exists."""
_NOT_SHOWN = "(it cannot be shown exactly; write each *, ? and $ in it as ${*}, ${?} and ${$})"


def named_permission(probes: Probes, actions: list[str]) -> str:
    """The actions and their resource, which may be shortened."""
    name, wildcard = probes.needed_resource
    # A secret is recognized by the ? before it, so it is removed first.
    resource = escaped(redacted(name)) + wildcard
    return f"{plain(' and '.join(actions))} on {quoted(resource)}"


def narrowest_permission(probes: Probes, actions: list[str]) -> str:
    """The permission to propose. The words "in a policy" follow it."""
    access = probes.access
    resource = _exactly(*probes.needed_resource) or f"the requested resource {_NOT_SHOWN}"
    right = f"{plain(' and '.join(actions))} on {resource}"
    if access.permission.action not in LISTINGS or access.bucket is None:
        return right
    condition = _listing_condition(access)
    if not condition:
        return f"{right}, which shows all its keys,"
    return f"{right}, with the condition {condition},"


def differences_from_aws(access: Access, actions: list[str]) -> str:
    """A sentence about the part of a proposal that would not work on AWS; empty if there is none."""
    if own := [action for action in actions if not is_action_of_aws(action)]:
        return f"AWS does not list {plain(' or '.join(own))} among its actions."
    if access.permission.action in LISTINGS and access.bucket is not None and _is_existence_check(access):
        return f"AWS does not have the value `{NO_LISTING}`, and requires permission to list the bucket."
    return ""


def _is_existence_check(access: Access) -> bool:
    """Whether the server asks again with a value of ``s3:max-keys`` that no listing has."""
    has_policies = access.identity.user is not None or bool(access.identity.limits)
    return has_policies and access.exchange.operation.name in _EXISTENCE_CHECKS


def _listing_condition(access: Access) -> str:
    """The condition that limits a permission to this listing; empty if it lists all keys of the bucket."""
    values = []
    prefix = requested_prefix(access)
    if prefix is not None:
        values.append(f"s3:prefix {_condition_value(prefix)}")
    delimiter = value_of("s3:delimiter", access)
    if delimiter and isinstance(delimiter, str):
        values.append(f"s3:delimiter {_condition_value(delimiter)}")
    if _is_existence_check(access):
        values.append(f"s3:max-keys `{NO_LISTING}`")
    if not values:
        return ""
    condition = f"StringEquals on {' and '.join(values)}"
    if prefix is None:
        # Otherwise the caller could list each folder.
        condition += ", and Null on s3:prefix `true`"
    return condition


def _condition_value(value: str) -> str:
    return _exactly(value) or f"with the requested value {_NOT_SHOWN}"


def _exactly(name: str, wildcard: str = "") -> str | None:
    """A name for a policy, in backticks. ``None`` if a cause would change it into another name."""
    if plain(name) != name:
        return None
    text = escaped(name) + wildcard
    if plain(text) != text:
        return None
    if "\\" in text or '"' in text:
        # JSON reads \u002a as a star, and a quote could begin a second resource.
        return f"`{text}` (in JSON, escape its backslashes and quotes)"
    return f"`{text}`"
