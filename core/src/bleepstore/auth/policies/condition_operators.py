"""The operators of policy conditions: how a value of a request is compared with one of a policy.

Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition_operators.html
"""

from __future__ import annotations

import ipaddress
import operator
import re
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from functools import lru_cache, partial
from typing import Any, NamedTuple

from bleepstore.auth.policies.policy_variables import pattern_of, plain_text
from bleepstore.http.wildcards import Wildcard


class Operator(NamedTuple):
    """How one operator compares."""

    compare: Callable[[str, Any], bool]
    """Whether a value of the request matches a value of the policy."""
    convert: Callable[[str], Any]
    """Parses a value of the policy. Raises ValueError."""
    negated: bool = False


_MAX_VALUE = 64
"""No address or date is longer. A policy can compare a long header with thousands of them."""


def like(found: str, wanted: Wildcard) -> bool:
    return wanted.matches(found)


@lru_cache(maxsize=64)
def like_any(found: str, wanted: tuple[Wildcard, ...]) -> bool:
    """Compare with several patterns.

    Cached: DeleteObjects compares again for each key, and a long header with many patterns takes time.
    """
    return any(pattern.matches(found) for pattern in wanted)


def is_null(found: str, wanted: bool) -> bool:
    """The operator ``Null`` for a key that the request has. For a missing key, see
    :class:`~bleepstore.auth.policies.policy_conditions.Condition`."""
    return not wanted


def _equal_ignoring_case(found: str, wanted: str) -> bool:
    return len(found) <= len(wanted) and found.lower() == wanted  # a long header is not converted each time


def _lower(text: str) -> str:
    return plain_text(text).lower()


def _ordered(convert: Callable[[str], float], allowed: Sequence[int], found: str, wanted: float) -> bool:
    try:
        value = convert(found)
    except ValueError:
        return False
    return (value > wanted) - (value < wanted) in allowed


def _in_network(found: str, wanted: Any) -> bool:
    address = _address(found[:_MAX_VALUE])
    return address is not None and address in wanted


@lru_cache(maxsize=64)
def _address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    # The result is cached, because a policy can compare one address with thousands of networks.
    try:
        address = ipaddress.ip_address(text.partition("%")[0])
    except ValueError:
        return None
    # A dual-stack socket reports an IPv4 client as ::ffff:...
    return getattr(address, "ipv4_mapped", None) or address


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
    if text.isascii() and text.isdecimal() and len(text) <= 12:
        return float(text)
    at = datetime.fromisoformat(text if len(text) <= _MAX_VALUE else "")
    return (at if at.tzinfo is not None else at.replace(tzinfo=UTC)).timestamp()


_ORDERS = {
    "Equals": (0,),
    "NotEquals": (0,),
    "LessThan": (-1,),
    "LessThanEquals": (-1, 0),
    "GreaterThan": (1,),
    "GreaterThanEquals": (0, 1),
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
    "Bool": Operator(lambda found, wanted: (found[:5].lower() == "true") is wanted, _boolean),
    "IpAddress": Operator(_in_network, _network),
    "NotIpAddress": Operator(_in_network, _network, negated=True),
    "Null": Operator(is_null, _boolean),
    **{
        f"{kind}{order}": Operator(partial(_ordered, convert, signs), convert, negated=order == "NotEquals")
        for kind, convert in (("Numeric", _number), ("Date", _date))
        for order, signs in _ORDERS.items()
    },
}
"""The operators by name, without ``IfExists`` and set operators."""
