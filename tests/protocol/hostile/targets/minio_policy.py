"""Policies in MinIO's dialect, as named policies and as those of service accounts."""

from __future__ import annotations

import json

from bleepstore.auth.policies.user_policy import check_user_policy
from bleepstore_minio_compat.admin.policies.key_policies import shown_policy, stored_policy
from bleepstore_minio_compat.dialect.translation import read_policy, to_iam, to_minio

from tests.protocol.hostile.harness import answered
from tests.protocol.hostile.targets import bucket_policy

WORDS = (
    *bucket_policy.WORDS,
    *(b'"admin:*"', b'"admin:CreateUser"', b'"kms:*"', b'"*:*"', b'"Statement":[]', b'"Id":"minio:'),
    *(b"${aws:userid}", b"${jwt:sub}", b"${" * 500, b"[" * 500, b"*?" * 500, b"\\ud800", b"1e999"),
)


def check(data: bytes) -> None:
    """Each of these reads a document of a client."""
    for step in (_named, _of_key, _of_iam):
        answered(lambda step=step: step(data))


def _named(data: bytes) -> None:
    stored = to_iam(data)
    check_user_policy(stored)
    assert json.loads(to_minio(stored))["Statement"]


def _of_key(data: bytes) -> None:
    policy = read_policy(data)
    if isinstance(policy, dict):
        stored = stored_policy(policy)
        assert bool(stored) is (policy not in ({}, {"Version": "", "Statement": None}))
        if stored:
            check_user_policy(stored)
        _write_back(stored)


def _of_iam(data: bytes) -> None:
    """IAM can have stored any valid policy, with any ``Id``."""
    stored = data.decode(errors="replace")
    check_user_policy(stored)
    _write_back(stored)


def _write_back(stored: str) -> None:
    assert stored_policy(json.loads(shown_policy(stored)), stored) == stored
