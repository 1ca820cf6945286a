"""A bucket policy as MinIO stores it: with ``ID``, empty elements, repeated Sids and its own actions."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

from bleepstore.errors import S3Error
from bleepstore.imports import Translation

from bleepstore_minio_compat.dialect.actions import ONLY_MINIO
from bleepstore_minio_compat.dialect.narrower_denies import narrower_denies
from bleepstore_minio_compat.dialect.statements import ELEMENTS, elements_of
from bleepstore_minio_compat.dialect.translation import VERSION, read_policy

NOT_SET = "set server.dialect: minio and import again, or write a policy for AWS's rules"


def translate_policy(document: bytes, *, has_dialect: bool) -> Translation:
    """Translate a bucket policy of MinIO.

    If the dialect is off, denies are extended to what they cover at MinIO, or the policy is not set.
    """
    try:
        root = elements_of(read_policy(document), ("Version", "Id", "Statement"), "A policy")
        listed = root.get("Statement", [])
        statements = [
            elements_of(item, ELEMENTS, "A statement")
            for item in (listed if isinstance(listed, list) else [listed])
        ]
    except S3Error:
        return Translation(document)  # the store refuses it, with the reason
    differences = list(_keep_anonymous(statements))
    for deny in () if has_dialect else list(narrower_denies({"Statement": statements})):
        statement = statements[deny.number - 1]
        for element, values in deny.additions.items():
            statement[element] = [*_listed(statement[element]), *values]
        if not deny.additions:
            root.clear()
        differences.append(f"{deny.text}: {'the import adds that' if deny.additions else NOT_SET}")
    kept = list(_accepted(statements))
    if not (root and kept):
        return Translation(None, differences)
    policy = {"Version": VERSION, **root, "Statement": kept}
    return Translation(json.dumps(policy, separators=(",", ":")).encode(), differences)


def _keep_anonymous(statements: list[dict[str, Any]]) -> Iterator[str]:
    """Empty the statements that are not about anonymous clients, and yield a note for each.

    MinIO applies a bucket policy only to anonymous requests. Here, a named user would get new permissions.
    """
    for number, statement in enumerate(statements, 1):
        principal = statement.get("Principal")
        patterns = principal.get("AWS") if isinstance(principal, dict) else principal
        names = [str(name) for name in _listed(patterns)]
        if any(_is_anonymous(name, is_deny=statement.get("Effect") == "Deny") for name in names):
            statement["Principal"] = {"AWS": ["*"]}
        else:
            statement.clear()
            yield (
                f"statement {number} for {', '.join(names)[:200]} is omitted because MinIO applies bucket "
                "policies only to anonymous requests: grant users their permissions in their own policies"
            )


def _is_anonymous(pattern: str, *, is_deny: bool) -> bool:
    # MinIO compares the pattern with an empty name, which its `?` also matches.
    rest = pattern.lstrip("*")
    return rest[:1] in ("", "?") if is_deny else bool(pattern) and not rest


def _accepted(statements: list[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    """The statements without repeated Sids, and without the actions that no request needs here."""
    sids = set()
    for statement in filter(None, statements):
        if (sid := str(statement.get("Sid"))) in sids:
            statement.pop("Sid", None)
        sids.add(sid)
        if "Action" in statement:
            actions = _listed(statement["Action"])
            statement["Action"] = [action for action in actions if str(action).lower() not in ONLY_MINIO]
        if statement.get("Action") != []:
            yield statement


def _listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]
