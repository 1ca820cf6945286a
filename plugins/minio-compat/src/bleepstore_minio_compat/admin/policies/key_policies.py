"""The policy of a service account: what ``add`` and ``edit`` store, and what ``info`` shows.

=================================================  =========================================
document                                           permissions of the key
=================================================  =========================================
``{}``, or ``{"Version": "", "Statement": null}``  all of its user: it has no policy
any other without statements                       none: IAM stores a policy that denies all
=================================================  =========================================

The second spelling of ``{}`` is how MinIO shows it, and how ``mc`` prints it.

Authority: https://github.com/minio/minio/pull/18346, and the replies of RELEASE.2025-01-20.
"""

from __future__ import annotations

import json
from collections.abc import Hashable
from typing import Any

from bleepstore.admin_calls import Json

from bleepstore_minio_compat.dialect.statements import ELEMENTS, S3, elements_of
from bleepstore_minio_compat.dialect.translation import VERSION, to_iam, to_minio, write_policy

_NO_POLICY: Json = {"Version": "", "Statement": None}
_DENY_ALL = {"Effect": "Deny", "Action": ["*"], "Resource": [f"{S3}*"]}


def stored_policy(policy: Json, current: str = "") -> str:
    """The document of IAM for a key; empty if the key has no policy. Raises S3Error MalformedPolicy.

    ``current``: the key's stored document. It is kept if ``policy`` is what :func:`shown_policy` returns for
    it, because it may be written for IAM, and would then give other permissions after a translation.
    """
    if policy in ({}, _NO_POLICY):
        return ""
    document = write_policy(policy)
    if current and comparable(policy) == comparable(json.loads(shown_policy(current))):
        return current
    elements = elements_of(policy, ("Version", "Id", "Statement"), "A policy")
    if "Statement" not in elements:
        document = write_policy({"Version": elements.get("Version", VERSION), "Statement": [_DENY_ALL]})
    return to_iam(document)


def shown_policy(stored: str) -> str:
    """The document that ``info`` shows. Writing it back changes nothing."""
    return to_minio(stored) if stored else json.dumps(_NO_POLICY)


def comparable(value: Any) -> frozenset[Hashable]:
    """A policy without what ``mc`` changes when it prints one: order, lists of one item, and quotes."""
    return frozenset(map(_comparable_item, value if isinstance(value, list) else [value]))


def _comparable_item(item: Any) -> Hashable:
    if isinstance(item, dict):
        members = (member for member in item.items() if member[1] or member[0] not in ELEMENTS)
        return frozenset((name, comparable(value)) for name, value in members)
    return item if isinstance(item, str) else json.dumps(item)
