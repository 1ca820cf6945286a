"""Policy documents for tests."""

from __future__ import annotations

import json
from typing import Any


def policy(*statements: dict[str, Any]) -> str:
    """A policy document."""
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def allow(action: str | list[str], *resources: str) -> dict[str, Any]:
    """A statement that allows an action on buckets and keys, or on everything."""
    named = [f"arn:aws:s3:::{resource}" for resource in resources] or "*"
    return {"Effect": "Allow", "Action": action, "Resource": named}


def deny(action: str | list[str], *resources: str) -> dict[str, Any]:
    """A statement that denies it."""
    return {**allow(action, *resources), "Effect": "Deny"}
