"""Adapts the session policies that table catalogs send. No adaptation adds a right.

Stored policies are not adapted, because earlier releases must read them in the same way.
"""

from __future__ import annotations

import re
from typing import Any

from bleepstore.auth.policy_terms import ARN

_PLACEHOLDERS = (
    {"Effect": "Allow", "Action": ["s3:GetObject", "s3:GetObjectVersion"]},
    {"Effect": "Allow", "Action": "s3:ListBucket"},
)
"""Polaris and Gravitino send these statements without a resource if there is no location to give access to.
Any other statement without a resource is a mistake."""
_NO_RESOURCE = "arn:aws:none:::none"
_OTHER_PARTITION = re.compile(r"\Aarn:aws-[a-z-]+:s3:::")


def adapted(root: dict[str, Any]) -> dict[str, Any]:
    """The JSON object of a session policy as it is evaluated. It is not checked yet."""
    statements = root.get("Statement")
    if isinstance(statements, list):
        return {**root, "Statement": list(map(_adapted_statement, statements))}
    return {**root, "Statement": _adapted_statement(statements)} if statements else root


def _adapted_statement(statement: Any) -> Any:
    if not isinstance(statement, dict):
        return statement
    if statement in _PLACEHOLDERS:
        return {**statement, "Resource": _NO_RESOURCE}
    # Catalogs take the partition from the ARN of the role. Resources that a statement protects must be
    # protected here, whatever their partition is.
    element = "Resource" if statement.get("Effect") == "Deny" else "NotResource"
    if element not in statement:
        return statement
    resources = statement[element] if isinstance(statement[element], list) else [statement[element]]
    local = [_OTHER_PARTITION.sub(ARN, arn) if isinstance(arn, str) else arn for arn in resources]
    return statement if local == resources else {**statement, element: local}
