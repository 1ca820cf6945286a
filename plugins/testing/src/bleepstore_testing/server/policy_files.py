"""Reads the argument of ``Server.policy``. The server checks the policies themselves."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from typing import Any
from urllib.parse import unquote

from bleepstore.user_input.byte_order_marks import without_mark
from bleepstore.user_input.strict_json import InvalidJson, read_json

MAX_BYTES = 60_000
"""The admin API accepts 64 KiB, which include the context."""
_WRAPPERS = ("PolicyVersion", "Document", "PolicyDocument", "Policy")
"""Members that hold the policy in the output of ``aws iam get-policy-version``, ``aws iam get-role-policy``
and ``aws s3api get-bucket-policy``."""


def read_policies(argument: Any) -> list[dict[str, Any]]:
    """The member ``policies`` of CreateTestRole. Raises ValueError, and OSError for a file."""
    sources = argument if isinstance(argument, list | tuple) else [argument]
    if not sources:
        raise ValueError("the list of policies is empty")

    policies = []
    for number, source in enumerate(sources, 1):
        name = "the policy" if len(sources) == 1 else f"policy {number}"
        if _is_path(source):
            name = os.fspath(source)
        try:
            document = _unwrapped(read_json(_content(source, name)))
        except InvalidJson as error:
            raise ValueError(f"{name} is not valid JSON: {error}") from None
        if not isinstance(document, dict) or "Statement" not in document:
            raise ValueError(
                f"{name} has no Statement: pass a policy document, or the output of aws iam get-role-policy "
                "or get-policy-version"
            )
        policies.append({"name": name, "document": document})

    if len(json.dumps(policies)) > MAX_BYTES:
        raise ValueError(f"the policies have more than {MAX_BYTES:,} bytes: omit those of other services")
    return policies


def _is_path(source: Any) -> bool:
    if not isinstance(source, str):
        return isinstance(source, os.PathLike)
    text = without_mark(source).strip()
    return bool(text) and not text.startswith(("{", "[", '"')) and "\n" not in text


def _content(source: Any, name: str) -> bytes:
    if _is_path(source):
        # Path would stay fake if this module was first imported under pyfakefs.
        with open(source, "rb") as file:  # noqa: PTH123
            return file.read()
    if isinstance(source, bytes):
        return source
    if isinstance(source, str):
        return source.encode()
    if isinstance(source, Mapping):
        try:
            return json.dumps(_unwrapped(dict(source))).encode()  # a reply of boto3 has dates around it
        except TypeError as error:
            raise InvalidJson(str(error)) from None
    raise ValueError(f"{name} must be a path, JSON text or a dict, not {type(source).__name__}")


def _unwrapped(value: Any) -> Any:
    """The policy inside a reply of AWS. Raises InvalidJson."""
    for member in _WRAPPERS:
        if isinstance(value, dict) and "Statement" not in value:
            value = value.get(member, value)
    if not isinstance(value, str):
        return value
    # IAM's API encodes a policy as in a URL. S3 and `terraform output -json` return it as a string.
    return read_json((unquote(value) if value.startswith("%") else value).encode())
