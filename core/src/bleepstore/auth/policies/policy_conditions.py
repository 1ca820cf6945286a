"""The conditions of policies: reading them, and evaluating them for a request.

Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition.html
A policy with an unknown operator or key is rejected when it is put. If the condition were ignored, the policy
could allow requests that it was written to prevent.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from dataclasses import dataclass, replace
from typing import Any, Literal, TypeAlias

from bleepstore.access import account_number
from bleepstore.auth.policies.condition_keys import (
    COPY_SOURCE,
    ELSEWHERE,
    KEYS,
    OF_ENTRIES,
    USER_ID,
    Value,
    is_unknown,
    normalized,
    value_of,
)
from bleepstore.auth.policies.condition_operators import OPERATORS, is_null, like, like_any
from bleepstore.auth.policies.policy_variables import has_special_characters, variable_problem
from bleepstore.exchange import Access

Subject: TypeAlias = Literal["bucket", "here", "elsewhere"]
"""What a statement is about: the ``bucket`` of its policy, or, in a policy of a user, actions that this
server has (``here``) or has not (``elsewhere``). No request needs the last, so any condition is accepted for
them."""
ANY = "ForAnyValue:"
ALL = "ForAllValues:"
MISMATCH = "Conditions do not apply to combination of actions and resources in statement"
_SERVICE_KEY = re.compile(r"(?!aws:|s3:|iam:|sts:)[a-z0-9-]+:[a-z0-9.-]+(:.+)?")
"""A key of another service, such as ``kms:viaservice`` or ``kms:encryptioncontext:aws:s3:arn``."""


class InvalidCondition(ValueError):
    """A condition is invalid. The message is one sentence."""


@dataclass(frozen=True, slots=True)
class Condition:
    """One operator with one condition key."""

    operator: str
    """The operator's name, without ``IfExists`` and set operator."""
    compare: Callable[[str, Any], bool]
    """Whether a value of the request matches a value of the policy."""
    negated: bool
    match_all: bool
    """Every value of the request must match. Otherwise one match is enough."""
    result_if_missing: bool
    """The result if the request does not have the key."""
    key: str
    """The condition key in lower case. The name of a tag, after the slash, keeps its case."""
    values: tuple[Any, ...]
    """The policy's values, read as the operator needs them."""
    has_special_characters: bool = False
    """A value has ``${*}``, ``${?}`` or ``${$}``."""
    needs_key_level: bool = False
    """Releases before feature level 12 reject the key, or the key with this operator."""
    allow: bool = True
    """Whether the condition's statement is an allow."""
    if_exists: bool = False
    texts: tuple[str, ...] = ()
    """The policy's values as they were written."""

    @property
    def name(self) -> str:
        """The key without the name of a tag."""
        return self.key.partition("/")[0]

    @property
    def depends_on_object(self) -> bool:
        """Whether the result can differ between the objects and versions that one request names."""
        return self.name in OF_ENTRIES

    def holds(self, access: Access, *, if_unknown: bool = False) -> bool:
        """Whether the request meets the condition. ``if_unknown``: the result if its value is unknown."""
        if is_unknown(self.key, access):
            return if_unknown
        value = value_of(self.key, access)
        dialect = access.exchange.services.dialect
        return self.holds_for(value) if dialect is None else dialect.condition_holds(self, value, access)

    def holds_for(self, value: Value) -> bool:
        if value is None:
            return self.result_if_missing
        if isinstance(value, str):
            return self.matches(value) is not self.negated
        return (all if self.match_all else any)(self.matches(one) is not self.negated for one in value)

    def matches(self, value: str) -> bool:
        if self.compare is like:
            return like_any(value, self.values)
        return any(self.compare(value, wanted) for wanted in self.values)

    def matching_texts(self, value: str) -> Iterator[str]:
        pairs = zip(self.texts, self.values, strict=False)
        return (text for text, wanted in pairs if self.compare(value, wanted))


def read_conditions(
    block: Any, *, allow: bool, about: Subject, other_services: Set[str] = frozenset()
) -> tuple[Condition, ...]:
    """The conditions of a statement that allows or denies. Raises :class:`InvalidCondition`.

    ``other_services``: services of the statement's actions that this server does not have. Their keys are
    meant for these actions. On AWS, requests to S3 do not have them either.
    """
    if not isinstance(block, Mapping):
        raise InvalidCondition("Conditions must be an object")
    found = list[Condition]()
    for name, keys in block.items():
        if not isinstance(keys, Mapping) or not keys:
            raise InvalidCondition(f"The condition {name} must name keys")
        for key, values in keys.items():
            condition = _read(str(name), str(key), values, about, allow=allow)
            is_known = KEYS.get(condition.name, ELSEWHERE).read is not None
            if not is_known and condition.result_if_missing is allow and about != "elsewhere":
                if condition.name.partition(":")[0] not in other_services:
                    raise _without_effect(name, key, allow=allow)
                condition = replace(condition, needs_key_level=True)
            found.append(condition)
    return tuple(found)


def _without_effect(operator: str, key: str, *, allow: bool) -> InvalidCondition:
    effect = "allow the requests that it should exclude" if allow else "deny nothing"
    return InvalidCondition(
        f"No request has the condition key {key[:128]} on this server, so {operator} would {effect}"
    )


def check_actions(conditions: Iterable[Condition], actions: Set[str], named: Set[str]) -> None:
    """Check that the actions of a statement have its condition keys. Raises :class:`InvalidCondition`.

    ``actions``: all actions of the statement, in lower case. ``named``: those without a wildcard. Each of
    these must have the key.
    """
    for condition in conditions:
        having = set(map(str.lower, KEYS[condition.name].actions))
        if having and not (actions & having and named <= having):
            raise InvalidCondition(f"{MISMATCH}: {condition.key[:128]}")


def _read(name: str, key: str, values: Any, about: Subject, *, allow: bool) -> Condition:
    set_operator = next((prefix for prefix in (ANY, ALL) if name.startswith(prefix)), "")
    match_all = set_operator == ALL
    operator = name.removeprefix(set_operator)
    if_exists = operator.endswith("IfExists")
    operator = operator.removesuffix("IfExists")
    known = OPERATORS.get(operator)
    if known is None or ((if_exists or match_all) and known.compare is is_null):
        raise InvalidCondition(f"Unknown condition type: {name[:128]}")
    key = _read_key(key, about)
    multivalued = KEYS.get(key, ELSEWHERE).multivalued and about != "elsewhere"
    if multivalued and not set_operator and known.compare is not is_null:
        raise InvalidCondition(
            f"The condition key {key} has several values: use {ANY}{operator} or {ALL}{operator}"
        )
    listed = values if isinstance(values, list) else [values]
    if not listed:
        raise InvalidCondition(f"The condition key {key[:128]} has no value")
    for value in listed:
        if isinstance(value, str) and (problem := variable_problem(value)):
            raise InvalidCondition(problem)
    try:
        written = tuple(map(_text, listed))
        texts = list(written)
        if key == COPY_SOURCE:
            texts = [text.removeprefix("/") for text in texts]
        elif key == USER_ID and known.compare is not is_null:
            # Policies that were put with older releases name accounts by canonical id.
            texts += [account_number(text) for text in texts]
        wanted = tuple(known.convert(text) for text in texts)
    except ValueError:
        raise InvalidCondition(f"Invalid value of the condition key {key[:128]} for {operator}") from None
    if known.compare is is_null:
        result_if_missing = any(wanted)
    else:
        result_if_missing = if_exists or match_all or (known.negated and not set_operator)
    return Condition(
        operator,
        known.compare,
        known.negated,
        match_all,
        result_if_missing,
        key,
        wanted,
        has_special_characters=any(map(has_special_characters, texts)),
        needs_key_level=key.partition("/")[0].count(":") > 1,
        allow=allow,
        if_exists=if_exists,
        texts=written,
    )


def _read_key(text: str, about: Subject) -> str:
    """A key as :data:`KEYS` has it. Policies of users may also have keys of other services.

    Raises :class:`InvalidCondition`.
    """
    key = normalized(text)
    name, slash, _ = key.partition("/")
    known = KEYS.get(name)
    if known is None and about != "bucket" and _SERVICE_KEY.fullmatch(name):
        return key
    if known is None or bool(slash) is not known.tagged:
        raise InvalidCondition(f"Unknown condition key: {text[:128]}")
    return key


def _text(value: Any) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str | int | float):
        return str(value)
    raise ValueError(value)
