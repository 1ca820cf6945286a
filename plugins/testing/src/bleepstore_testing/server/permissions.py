"""Turns the permissions that ``Server.permissions`` has recorded into an IAM policy."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from copy import deepcopy
from typing import Any

from bleepstore.auth.policies.conditions.policy_variables import escaped
from bleepstore.auth.policy_terms import ARN

from bleepstore_testing.server.role_blocks import Role

_NO_PERMISSION = {"Effect": "Allow", "Action": ["sts:GetCallerIdentity"], "Resource": ["*"]}
"""IAM rejects a policy without statements. This one grants nothing, because the call needs no permission:
https://docs.aws.amazon.com/STS/latest/APIReference/API_GetCallerIdentity.html"""


class Permissions:
    """The permissions that the requests of a ``permissions()`` block have needed."""

    def __init__(self, role: Role) -> None:
        self._role = role

    def policy(self, *, prefix_depth: int = 0, rename: Mapping[str, str] | None = None) -> dict[str, Any]:
        """An IAM policy that allows the requests so far.

        - prefix_depth: the number of folders of each key to keep. With 0, ``raw/2026/a.csv`` gives
          ``BUCKET/*``, and with 1 ``BUCKET/raw/*``.
        - rename: the name in the policy for a bucket of the test, such as ``{s3_bucket: "reports"}``.

        Raises ValueError for a bad argument, and RuntimeError if the recording is incomplete.
        """
        if not isinstance(prefix_depth, int) or prefix_depth < 0:
            raise ValueError(f"prefix_depth must be a number of folders, not {prefix_depth!r}")
        state = self._role.state()
        if state["dropped"]:
            raise RuntimeError("the block has used too many buckets to record them all: record a shorter one")

        names = rename or {}
        buckets = {needed["bucket"] for needed in state["permissions"]} - {None}
        if unknown := sorted(names.keys() - buckets):
            used = ", ".join(sorted(buckets)) or "none"
            raise ValueError(f"rename: no request has used the bucket {unknown[0]}; the buckets are: {used}")

        resources: dict[str, set[str]] = defaultdict(set)
        for needed in state["permissions"]:
            bucket = names.get(needed["bucket"], needed["bucket"])
            resources[needed["action"]].add(_resource(bucket, needed["folder"], prefix_depth))
        return {"Version": "2012-10-17", "Statement": _statements(resources)}


def _resource(bucket: str | None, folder: str | None, depth: int) -> str:
    if bucket is None:
        return "*"
    if folder is None:
        return ARN + escaped(bucket)
    prefix = "".join(f"{name}/" for name in folder.split("/")[:-1][:depth])
    return f"{ARN}{escaped(bucket)}/{escaped(prefix)}*"


def _statements(resources: Mapping[str, set[str]]) -> list[dict[str, Any]]:
    """One statement for all actions that have the same resources."""
    actions: dict[tuple[str, ...], list[str]] = defaultdict(list)
    for action, arns in sorted(resources.items()):
        widest = sorted(arn for arn in arns if not _is_covered(arn, arns))
        actions[tuple(widest)].append(action)

    statements = [
        {"Effect": "Allow", "Action": names, "Resource": list(arns)}
        for arns, names in sorted(actions.items())
    ]
    return statements or [deepcopy(_NO_PERMISSION)]


def _is_covered(arn: str, arns: set[str]) -> bool:
    """Whether ``arns`` has the pattern of a folder that contains this one."""
    parts = arn.split("/")[:-1]
    return any("/".join([*parts[:count], "*"]) in arns for count in range(1, len(parts)))
