"""The documents of IAM for the policies of a volume."""

from __future__ import annotations

import json

from bleepstore_minio_compat.admin.policies.key_policies import comparable
from bleepstore_minio_compat.dialect.narrower_denies import narrower_denies
from bleepstore_minio_compat.dialect.statements import malformed
from bleepstore_minio_compat.dialect.translation import VERSION, write_policy

DENY_ALL = {"Version": VERSION, "Statement": [{"Effect": "Deny", "Action": ["*"], "Resource": ["*"]}]}


def with_all_denies(translated: str, *, has_dialect: bool) -> str:
    """Extend the translation of ``mc admin`` if it protects less in this store than the original at MinIO.

    Raises S3Error MalformedPolicy if that is not possible.
    """
    policy = json.loads(translated or "{}")
    differences = [] if has_dialect else list(narrower_denies(policy))
    for difference in differences:
        if not difference.additions:
            raise malformed(f"{difference.text}; with server.dialect: minio it keeps its meaning")
        for element, values in difference.additions.items():
            policy["Statement"][difference.number - 1][element] += values
    return write_policy({"Version": VERSION, "Statement": policy["Statement"]}) if differences else translated


def have_same_statements(one: str, other: str) -> bool:
    # MinIO stores the lists of a policy in another order than a setup script has them.
    return comparable(json.loads(one).get("Statement")) == comparable(json.loads(other).get("Statement"))
