"""Reads, compares and describes the statements of policies."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Any, TypeAlias

from bleepstore.auth.policies.repeated_sids import with_original_sids
from bleepstore.auth.policy_terms import ARN

Statement: TypeAlias = dict[str, Any]
VERSION = "2012-10-17"
_LISTS = ("Resource", "Principal", "Action")
_ELEMENTS = {
    name.lower(): name
    for name in (
        *("Version", "Id", "Statement", "Sid", "Effect", "Condition"),
        *("Principal", "NotPrincipal", "Action", "NotAction", "Resource", "NotResource"),
    )
}


def public_statement(bucket: str) -> Statement:
    """It lets everyone read the objects, but not list them."""
    return {
        "Sid": "PublicRead",
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": f"{ARN}{bucket}/*",
    }


def read_policy(document: bytes | str | None) -> tuple[dict[str, Any], list[Statement]]:
    """The other elements of a policy, and its statements."""
    if document is None:
        return {"Version": VERSION}, []
    root = _respelled(json.loads(with_original_sids(document) if isinstance(document, bytes) else document))
    statements = root.pop("Statement", None) or []
    return root, [_respelled(one) for one in (statements if isinstance(statements, list) else [statements])]


def _respelled(elements: Mapping[str, Any]) -> dict[str, Any]:
    """The elements with their usual names. MinIO's dialect ignores their case, and empty elements."""
    return {_ELEMENTS.get(name.lower(), name): value for name, value in elements.items() if value}


def write_policy(root: Mapping[str, Any], statements: list[Statement]) -> bytes | None:
    if not statements:
        return None
    return json.dumps({**root, "Statement": statements}, ensure_ascii=False, separators=(",", ":")).encode()


def is_allow(statement: Statement) -> bool:
    return statement.get("Effect") == "Allow"


def without(statements: Iterable[Statement], others: Iterable[Statement]) -> list[Statement]:
    """The statements that are not among the others, even if a client has put them in another spelling."""
    unwanted = [_normalized(statement) for statement in others]
    return [statement for statement in statements if _normalized(statement) not in unwanted]


def without_grant(statement: Statement, given: Statement) -> Statement | None:
    """What is left of a statement if it is an edited form of the Allow ``given``, without that grant."""
    if not is_allow(statement) or statement.get("Sid") != given.get("Sid"):
        return statement
    if not all(_items(statement, key) & _items(given, key) for key in _LISTS if key in given):
        return None if "Sid" in given else statement
    # Only one list is reduced. Then nothing is left that the entry has granted.
    for key in _LISTS:
        if key in given and (added := sorted(_items(statement, key) - _items(given, key))):
            names = {kind: [name for of, name in added if of == kind] for kind, _ in added}
            return {**statement, key: names.get("") or names}
    return None


def _items(statement: Statement, key: str) -> set[tuple[str, str]]:
    """The values of an element. Each comes after its kind, such as ``AWS``, which only principals have."""
    value = statement.get(key, [])
    kinds = value if isinstance(value, dict) else {"AWS" if key == "Principal" else "": value}
    return {(kind, name) for kind, names in kinds.items() for name in _normalized(names)}


def _normalized(value: Any) -> Any:
    if isinstance(value, dict):
        # ``"*"`` and ``{"AWS": "*"}`` are the same principal.
        members = {key: _normalized(item) for key, item in value.items()}
        return {"*"} if members == {"AWS": {"*"}} else members
    return {str(item) for item in (value if isinstance(value, list) else [value])}


def statement_changes(before: list[Statement], after: list[Statement]) -> list[str]:
    """A line for each statement that is removed or added."""
    lost = [f"loses {describe(statement)}" for statement in without(before, after)]
    return lost + [f"gets {describe(statement)}" for statement in without(after, before)]


def describe(statement: Statement) -> str:
    """For example ``the Allow statement (s3:GetObject on photos/* for everyone)``."""

    def listed(element: str) -> str:
        value = statement.get(element, statement.get(f"Not{element}"))
        groups = value.values() if isinstance(value, dict) else [value]
        names = [str(name) for group in groups for name in (group if isinstance(group, list) else [group])]
        text = ", ".join(name.removeprefix(ARN) for name in names)
        if element == "Principal" and text == "*":
            text = "everyone"
        return text if element in statement else f"all except {text}"

    sid = f" {statement['Sid']}" if statement.get("Sid") else ""
    condition = ", with a condition" if statement.get("Condition") else ""
    principal = f" for {listed('Principal')}" if statement.keys() & {"Principal", "NotPrincipal"} else ""
    scope = f"{listed('Action')} on {listed('Resource')}{principal}{condition}"
    return f"the {statement.get('Effect')} statement{sid} ({scope})"
