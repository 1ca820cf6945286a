"""The operators of policy conditions: how a value of a request is compared with one of a policy."""

# In `"NumericLessThan": {"s3:max-keys": "10"}`, the *operator* is NumericLessThan. Each has two functions:
#
# - `convert` parses the policy's text ("10") when the policy is read. If it raises ValueError, the policy is
#   rejected.
# - `compare` gets the request's text (`actual`) and the parsed value (`wanted`). A malformed number, date or
#   address in a request is not an error. It matches nothing, so it meets a negated operator.
#
# A *negated* operator, such as StringNotEquals, has the same `compare` as its positive form. The module
# `policy_conditions` inverts the result, and also handles missing keys and lists of values.
#
# A client chooses `actual`, and a policy can have thousands of values. The length limits and caches below
# keep a long header from making each of these comparisons slow.
#
# Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition_operators.html

from __future__ import annotations

import ipaddress
import operator
import re
from collections.abc import Callable
from datetime import UTC, datetime
from functools import lru_cache, partial
from typing import Any, NamedTuple

from bleepstore.auth.policies.conditions.policy_variables import pattern_of, plain_text
from bleepstore.http.wildcards import Wildcard


class Operator(NamedTuple):
    """How one operator compares."""

    compare: Callable[[str, Any], bool]
    """Whether a value of the request matches a value of the policy."""
    convert: Callable[[str], Any]
    """Parses a value of the policy. Raises ValueError."""
    negated: bool = False


_MAX_LENGTH = 64
"""No valid address or date has more characters."""


def like(actual: str, wanted: Wildcard) -> bool:
    return wanted.matches(actual)


@lru_cache(maxsize=64)
def like_any(actual: str, wanted: tuple[Wildcard, ...]) -> bool:
    """Whether any of the patterns matches."""
    # The result is cached, because DeleteObjects compares the same header again for each object.
    return any(pattern.matches(actual) for pattern in wanted)


def is_null(actual: str, wanted: bool) -> bool:
    # `"Null": {key: true}` requires that the key is missing. This function only runs if the request has it.
    # Otherwise `Condition.result_if_missing` decides.
    return not wanted


def _equal_ignoring_case(actual: str, wanted: str) -> bool:
    # `wanted` is in lower case already. The length comes first, so that a long header is not converted.
    return len(actual) <= len(wanted) and actual.lower() == wanted


def _equal_as_boolean(actual: str, wanted: bool) -> bool:
    # Five characters are enough to distinguish "true" from any longer text. All other texts count as false.
    is_true = actual[:5].lower() == "true"
    return is_true is wanted


def _lower(text: str) -> str:
    return plain_text(text).lower()


def _in_relation(
    convert: Callable[[str], float], relation: Callable[[float, float], bool], actual: str, wanted: float
) -> bool:
    try:
        value = convert(actual)
    except ValueError:
        return False
    return relation(value, wanted)


def _in_network(actual: str, wanted: Any) -> bool:
    address = _address(actual[:_MAX_LENGTH])
    return address is not None and address in wanted


@lru_cache(maxsize=64)
def _address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    # The result is cached, because a policy can compare one address with thousands of networks.
    without_zone, _, _ = text.partition("%")  # as in fe80::1%eth0
    try:
        address = ipaddress.ip_address(without_zone)
    except ValueError:
        return None

    # A dual-stack socket reports an IPv4 client as ::ffff:a.b.c.d, which no IPv4 network would contain.
    if isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped is not None:
        return address.ipv4_mapped
    return address


def _network(text: str) -> Any:
    return ipaddress.ip_network(text, strict=False)


_NUMBER = re.compile(r"[+-]?[0-9]+(\.[0-9]+)?")


def _boolean(text: str) -> bool:
    if text.lower() not in ("true", "false"):
        raise ValueError(text)
    return text.lower() == "true"


def _number(text: str) -> float:
    if len(text) > 32 or not _NUMBER.fullmatch(text):
        raise ValueError(text)
    return float(text)


def _date(text: str) -> float:
    """Parse an ISO 8601 time or a number into seconds since 1970."""
    is_seconds = text.isascii() and text.isdecimal() and len(text) <= 12
    if is_seconds:
        return float(text)
    if len(text) > _MAX_LENGTH:
        raise ValueError(text)

    moment = datetime.fromisoformat(text)
    if moment.tzinfo is None:
        moment = moment.replace(tzinfo=UTC)  # or the result would depend on the server's time zone
    return moment.timestamp()


_RELATIONS: dict[str, Callable[[float, float], bool]] = {
    "Equals": operator.eq,
    "NotEquals": operator.eq,  # a negated operator
    "LessThan": operator.lt,
    "LessThanEquals": operator.le,
    "GreaterThan": operator.gt,
    "GreaterThanEquals": operator.ge,
}
OPERATORS: dict[str, Operator] = {
    "StringEquals": Operator(operator.eq, plain_text),
    "StringNotEquals": Operator(operator.eq, plain_text, negated=True),
    "StringEqualsIgnoreCase": Operator(_equal_ignoring_case, _lower),
    "StringNotEqualsIgnoreCase": Operator(_equal_ignoring_case, _lower, negated=True),
    "StringLike": Operator(like, pattern_of),
    "StringNotLike": Operator(like, pattern_of, negated=True),
    "ArnEquals": Operator(like, pattern_of),
    "ArnNotEquals": Operator(like, pattern_of, negated=True),
    "ArnLike": Operator(like, pattern_of),
    "ArnNotLike": Operator(like, pattern_of, negated=True),
    "Bool": Operator(_equal_as_boolean, _boolean),
    "IpAddress": Operator(_in_network, _network),
    "NotIpAddress": Operator(_in_network, _network, negated=True),
    "Null": Operator(is_null, _boolean),
    # NumericEquals, DateLessThan, and so on.
    **{
        f"{kind}{name}": Operator(
            partial(_in_relation, convert, relation), convert, negated=name == "NotEquals"
        )
        for kind, convert in (("Numeric", _number), ("Date", _date))
        for name, relation in _RELATIONS.items()
    },
}
"""The operators by name, without ``ForAnyValue:``, ``ForAllValues:`` and ``IfExists``."""
