"""The bucket policies of ``mc anonymous set``.

A *grant* allows everybody one action on one resource. A policy is split into grants and other statements.
Only grants are changed, so denies and statements with other conditions or principals stay as they are.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

READ = frozenset({"s3:GetObject"})
WRITE = frozenset(
    {"s3:AbortMultipartUpload", "s3:DeleteObject", "s3:ListMultipartUploadParts", "s3:PutObject"}
)
PERMISSIONS = {"private": frozenset[str](), "public": READ | WRITE, "download": READ, "upload": WRITE}
"""The actions on objects."""
LOCATE = "s3:GetBucketLocation"
LIST = "s3:ListBucket"
LIST_UPLOADS = "s3:ListBucketMultipartUploads"
_EVERYBODY = ("*", {"AWS": "*"}, {"AWS": ["*"]})


class Grant(NamedTuple):
    """An allowed action on a resource. With a ``prefix``, only for listings with exactly this prefix."""

    action: str
    resource: str
    prefix: str = ""


class AnonymousPolicy:
    """The policy of a bucket. ``document`` is one that the server has accepted, or empty."""

    def __init__(self, bucket: str, document: Mapping[str, Any]) -> None:
        self._bucket = f"arn:aws:s3:::{bucket}"
        self._document = document
        self.grants: set[Grant] = set()
        self.others: list[Any] = []
        for statement in _listed(document.get("Statement", [])):
            if grants := set(_grants_of(statement)):
                self.grants |= grants
            else:
                self.others.append(statement)

    def set(self, prefix: str, permission: str) -> None:
        """Replace the grants for exactly this prefix. Those for shorter and longer prefixes stay."""
        objects = f"{self._bucket}/{prefix}*"
        actions = PERMISSIONS[permission]
        listing = Grant(LIST, self._bucket, prefix)
        self.grants -= {listing, *(Grant(action, objects) for action in READ | WRITE)}
        remaining = {grant.action for grant in self.grants if grant.resource != self._bucket}
        if not remaining >= WRITE:
            self.grants.discard(Grant(LIST_UPLOADS, self._bucket))
        if not remaining:
            self.grants.discard(Grant(LOCATE, self._bucket))
        self.grants |= {Grant(action, objects) for action in actions}
        if actions:
            self.grants.add(Grant(LOCATE, self._bucket))
        if actions >= READ:
            self.grants.add(listing)
        if actions >= WRITE:
            self.grants.add(Grant(LIST_UPLOADS, self._bucket))

    def permission(self, prefix: str) -> str:
        """The permission of the longest prefix that covers this one, or ``custom`` for other policies."""
        covering = [
            grant
            for grant in self.grants
            if grant.resource.endswith("*") and f"{self._bucket}/{prefix}".startswith(grant.resource[:-1])
        ]
        longest = max((grant.resource for grant in covering), key=len, default="")
        actions = {grant.action for grant in covering if grant.resource == longest}
        if not actions and (self.grants or self.others):
            return "custom"
        return next((name for name, expected in PERMISSIONS.items() if actions == expected), "custom")

    def document(self) -> dict[str, Any] | None:
        """The JSON object of the policy; ``None`` if no statement is left."""
        statements = [*self.others, *_statements_of(self.grants)]
        return {"Version": "2012-10-17", **self._document, "Statement": statements} if statements else None


def _listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def _grants_of(statement: Mapping[str, Any]) -> Iterator[Grant]:
    """The grants of a statement; none if it is not exactly a set of grants."""
    members = statement.keys() - {"Sid", "Condition"}
    if members != {"Effect", "Principal", "Action", "Resource"}:
        return
    if statement["Effect"] != "Allow" or statement["Principal"] not in _EVERYBODY:
        return
    prefixes = [""]
    if condition := statement.get("Condition"):
        values = condition.get("StringEquals", {}).get("s3:prefix")
        prefixes = _listed(values)
        is_named = all(prefix and isinstance(prefix, str) for prefix in prefixes)
        if condition != {"StringEquals": {"s3:prefix": values}} or not is_named:
            return
    for action in _listed(statement["Action"]):
        for resource in _listed(statement["Resource"]):
            yield from (Grant(action, resource, prefix) for prefix in prefixes)


def _statements_of(grants: Iterable[Grant]) -> Iterator[dict[str, Any]]:
    """Yield the statements for these grants.

    Grants with the same actions share a statement, because the size of a policy is limited.
    """
    actions: dict[tuple[str, str], list[str]] = defaultdict(list)
    for action, resource, prefix in sorted(grants):
        actions[resource, prefix].append(action)
    resources: dict[tuple[str, ...], list[str]] = defaultdict(list)
    prefixes: dict[tuple[tuple[str, ...], str], list[str]] = defaultdict(list)
    for (resource, prefix), names in sorted(actions.items()):
        if prefix:
            prefixes[tuple(names), resource].append(prefix)
        else:
            resources[tuple(names)].append(resource)
    allow = {"Effect": "Allow", "Principal": {"AWS": ["*"]}}
    for shared, values in resources.items():
        yield {**allow, "Action": list(shared), "Resource": values}
    for (shared, resource), values in prefixes.items():
        condition = {"StringEquals": {"s3:prefix": values}}
        yield {**allow, "Action": list(shared), "Resource": [resource], "Condition": condition}
