"""The values that a test gives for condition keys and policy variables that only production has.

Authorities: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-keys.html and
https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_variables.html
"""

from __future__ import annotations

import re
from typing import Any

from bleepstore.auth.policies.conditions.condition_keys import ELSEWHERE, KEYS, Value
from bleepstore.auth.policies.conditions.policy_variables import escaped
from bleepstore.auth.policies.policy_language import malformed

_OF_REQUESTS = frozenset(
    {"aws:principalisawsservice", "aws:referer", "aws:useragent", "aws:viaawsservice"}
    | {"s3:authtype", "s3:signatureage", "s3:signatureversion"}
)
"""Keys of all actions that have the same value here as in production."""
_OF_CLOCK = frozenset({"aws:currenttime", "aws:epochtime"})
"""The server's clock gives their values, unless the test does."""
_DEFAULTS = {"aws:securetransport": "true"}
"""SDKs use HTTPS in production."""
_VARIABLE = re.compile(r"\$\{(?![*?$]\})([^{}]*)\}")
_KEY_AND_DEFAULT = re.compile(r"([\w./-]+:[^:,][^,]*)(?:,\s*'(.*)')?")
_NO_VALUE = "\0"
"""Replaces a variable without a value, so that its resource or condition value matches nothing."""


class PolicyContext:
    """The given values. It notes which keys the policies use, and which they miss."""

    def __init__(self, given: dict[str, Any]) -> None:
        """Raises ValueError."""
        self._given = {key.lower(): _read_value(key, value) for key, value in given.items()}
        if len(self._given) < len(given):
            raise ValueError("context has a key twice: condition keys ignore case.")
        self._unused = {key.lower(): key for key in given}
        self._missing: dict[str, str] = {}
        """The keys as the policies spell them, by their name in lower case."""

    def is_from_request(self, key: str) -> bool:
        """Whether the server takes the value of a key from each request."""
        name = key.lower().partition("/")[0]
        if name in _OF_CLOCK:
            return name not in self._given
        # Keys of single actions describe the request, such as s3:prefix.
        return name in _OF_REQUESTS or bool(KEYS.get(name, ELSEWHERE).actions)

    def value(self, key: str, *, is_required: bool) -> Value:
        """The value of a key that is not from the request. ``None``: requests do not have the key."""
        name = key.lower()
        if name in self._given:
            self._unused.pop(name, None)
            return self._given[name]
        if name in _DEFAULTS:
            return _DEFAULTS[name]
        if is_required:
            self._missing.setdefault(name, key)
        return None

    def expanded(self, text: str, *, is_required: bool) -> str:
        """A resource or a condition value with its variables replaced. Raises S3Error MalformedPolicy."""
        return _VARIABLE.sub(lambda variable: self._replacement(variable, is_required=is_required), text)

    def _replacement(self, variable: re.Match[str], *, is_required: bool) -> str:
        parts = _KEY_AND_DEFAULT.fullmatch(variable[1].strip())
        if parts is None:
            raise malformed(
                f"{variable[0]} is not a variable of IAM, but probably a placeholder of Terraform or "
                "CloudFormation: replace it with its value"
            )

        key = parts[1].rstrip()
        default = parts[2]
        if self.is_from_request(key):
            if is_required:
                raise malformed(f"the variable {variable[0]} depends on the request, which is not supported")
            return _NO_VALUE

        value = self.value(key, is_required=is_required)
        if isinstance(value, tuple):
            raise malformed(f"the variable {variable[0]} needs one value in context, not a list")
        if value is None:
            value = default
        return _NO_VALUE if value is None else escaped(value)

    def check(self, policies: str) -> None:
        """Raise ValueError if the policies have missed a key, or have not used a given one."""
        problems = []
        if self._missing:
            keys = self._missing.values()
            example = ", ".join(f'"{key}": ...' for key in keys)
            problems.append(
                f"{policies}: a test server has no value for {', '.join(keys)}. Pass context={{{example}}} "
                "with the values of production, or with None for a key that requests do not have there."
            )
        for key in self._unused.values():
            if self.is_from_request(key):
                problems.append(f"Remove {key} from context: the server takes its value from each request.")
            else:
                problems.append(f"Remove {key} from context: no statement about S3 in {policies} uses it.")
        if problems:
            raise ValueError(" ".join(problems))


def can_be_in_s3_request(key: str) -> bool:
    """Whether a request to S3 can have a key on AWS. It lacks other services' keys, like kms:ViaService."""
    name = key.lower()
    service = name.partition(":")[0]
    is_of_identity_provider = "." in service or service == "saml"
    return service in ("aws", "s3") or name in KEYS or is_of_identity_provider


def _read_value(key: str, value: Any) -> Value:
    if value is None or value == []:
        return None
    if isinstance(value, list):
        return tuple(_text(key, item) for item in value)
    return _text(key, value)


def _text(key: str, value: Any) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str | int | float):
        return str(value)
    raise ValueError(f"{key} in context must be a string, a number, a boolean, a list of these, or None.")
