"""Finds the statements of a policy of MinIO that protect less in a store without the dialect.

These are denies that cover fewer requests, and allows whose exceptions or conditions exclude fewer.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from bleepstore.client.rights import matching_names

from bleepstore_minio_compat.dialect.actions import ALSO_DENIES
from bleepstore_minio_compat.dialect.statements import S3, with_governed

_NOT_AT_MINIO = ("Annotation", "UpdateObjectEncryption")
"""Parts of the names of actions for which MinIO has no request."""
_OF_BUCKETS = frozenset({"s3:listbucket", "s3:deletebucket", "s3:getbucketpolicy", "s3:putbucketpolicy"})
_SAME_VALUE = frozenset(
    {"aws:currenttime", "aws:epochtime", "aws:securetransport", "aws:referer", "aws:useragent"}
    | {"s3:authtype", "s3:signatureversion", "s3:locationconstraint", "s3:prefix", "s3:delimiter"}
)
"""The keys to which ``conditions.py`` gives the same value as AWS, or an empty one instead of none."""


class NarrowerDeny(NamedTuple):
    number: int
    """The number of the statement, counted from 1."""
    text: str
    """Names the statement, and says how it differs."""
    additions: Mapping[str, list[str]]
    """The values that give each element MinIO's meaning. It is empty if no values can do that."""


def narrower_denies(policy: Any) -> Iterator[NarrowerDeny]:
    """Yield the denies that cover less here than at MinIO.

    ``policy`` is the JSON value of a policy of a bucket or a user. Malformed parts are skipped.
    """
    statements = policy.get("Statement") if isinstance(policy, dict) else None
    for number, statement in enumerate(statements if isinstance(statements, list) else [statements], 1):
        if not isinstance(statement, dict):
            continue
        is_deny = statement.get("Effect") == "Deny"
        sid = str(statement.get("Sid") or "")[:64]
        name = f"the {'deny' if is_deny else 'allow'} in statement {number}" + (f" ({sid})" if sid else "")
        actions, resources = ("Action", "Resource") if is_deny else ("NotAction", "NotResource")
        additions = {
            actions: _further_actions(_texts(statement.get(actions))),
            resources: _further_resources(_texts(statement.get(resources)), statement),
        }
        if missing := [value for values in additions.values() for value in values]:
            listed = ", ".join(_texts(statement.get(actions)))[:200] if is_deny else ""
            text = f"{name} {f'of {listed} ' if listed else ''}does not {'cover' if is_deny else 'exclude'}"
            kept = {element: values for element, values in additions.items() if values}
            yield NarrowerDeny(number, f"{text} {', '.join(missing)[:500]} under AWS's rules", kept)
        if keys := _other_conditions(statement.get("Condition"), is_deny=is_deny):
            text = (
                f"{name} has a condition on {', '.join(keys)[:200]}, which AWS's rules evaluate differently"
            )
            yield NarrowerDeny(number, text, {})


def _further_actions(actions: list[str]) -> list[str]:
    further = with_governed(actions, ALSO_DENIES)[len(actions) :]
    return [name for name in dict.fromkeys(further) if not any(part in name for part in _NOT_AT_MINIO)]


def _further_resources(resources: list[str], statement: Mapping[str, Any]) -> list[str]:
    """The resources that MinIO includes in these.

    At MinIO, ``BUCKET/*`` includes the bucket, and ``BUCKET/KEY`` includes ``BUCKET/KEY/``.
    """
    actions = [action.lower() for action in _texts(statement.get("Action"))]
    has_bucket_action = not actions or bool(matching_names(actions, _OF_BUCKETS))
    has_bucket_action |= any("bucket" in action or action.endswith("configuration") for action in actions)
    further = []
    for resource in resources:
        bucket, slash, key = resource.partition("/")
        if not (resource.startswith(S3) and slash):
            continue
        if not key.strip("*"):
            further += [bucket] if has_bucket_action else []
        elif key[-1] not in "*/":
            further.append(f"{resource}/")
    return [resource for resource in dict.fromkeys(further) if resource not in resources]


def _other_conditions(block: Any, *, is_deny: bool) -> list[str]:
    """The keys of the conditions that could allow a request here which they refuse at MinIO."""
    keys = []
    for operator, values_by_key in block.items() if isinstance(block, dict) else ():
        for key, values in values_by_key.items() if isinstance(values_by_key, dict) else ():
            matches_empty = any(not text.strip("*") for text in _texts(values))
            if (
                key.lower() not in _SAME_VALUE
                or operator == "Null"
                or operator.startswith("For")
                or (matches_empty and is_deny is not ("Not" in operator))
            ):
                keys.append(key)
    return list(dict.fromkeys(keys))


def _texts(value: Any) -> list[str]:
    return [text for text in (value if isinstance(value, list) else [value]) if isinstance(text, str)]
