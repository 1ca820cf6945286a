"""The environment variables of a redirection, which also apply to child processes.

Authority: https://docs.aws.amazon.com/sdkref/latest/guide/settings-reference.html, and for polars, deltalake
and obstore https://docs.rs/object_store/latest/object_store/aws/enum.AmazonS3ConfigKey.html
"""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping

from bleepstore_testing.server.redirection.profiles import replace_profiles
from bleepstore_testing.server.redirection.route import ENDPOINT_VARIABLE, Route

Values = dict[str, str | None]
"""``None`` means that the variable is not set."""

NO_METADATA = "AWS_EC2_METADATA_DISABLED"
_IGNORE_ENDPOINTS = "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"
_OTHER_CREDENTIALS = """
    AWS_SESSION_TOKEN AWS_SECURITY_TOKEN AWS_TOKEN AWS_CREDENTIAL_EXPIRATION AWS_ACCOUNT_ID AWS_ACCESS_KEY
    AWS_SECRET_KEY AWS_CREDENTIAL_FILE AWS_CREDENTIAL_PROFILES_FILE AWS_BEARER_TOKEN_BEDROCK AWS_ROLE_ARN
    AWS_WEB_IDENTITY_TOKEN_FILE AWS_IAM_ROLE_ARN AWS_S3_ASSUME_ROLE_ARN AWS_CONTAINER_AUTHORIZATION_TOKEN
    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE AWS_CONTAINER_CREDENTIALS_FULL_URI
    AWS_CONTAINER_CREDENTIALS_RELATIVE_URI
"""
_OTHER_ADDRESSES = f"""
    {_IGNORE_ENDPOINTS} AWS_ENDPOINT_URL AWS_USE_FIPS_ENDPOINT AWS_USE_DUALSTACK_ENDPOINT AWS_PROXY_URL
    AWS_VIRTUAL_HOSTED_STYLE_REQUEST AWS_S3_ADDRESSING_STYLE AWS_S3_EXPRESS AWS_S3_LOCKING_PROVIDER
"""
"""Variables that take a client elsewhere. With ``AWS_ENDPOINT_URL``, moto would not answer other services."""
_REMOVED = (_OTHER_CREDENTIALS + _OTHER_ADDRESSES).split()
_GENERAL_ENDPOINTS = ("AWS_ENDPOINT_URL", "AWS_ENDPOINT")
_PROXIES = ("http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY")


class Variables:
    """Sets the variables for a route, and remembers their earlier values."""

    def __init__(self) -> None:
        self._earlier: Values = {}
        self._applied: Values = {}
        self._endpoints_of_shell: Values = {}
        self._before_test: dict[str, str] = {}
        self._withdrawn: dict[str, tuple[str | None, str | None]] = {}
        """The values of redirections that have ended during this test, and those that replaced them."""

    def follow(self, route: Route) -> None:
        if not self._applied:
            self._endpoints_of_shell = {name: os.environ.get(name) for name in _GENERAL_ENDPOINTS}
        wanted = self._for_redirection(route) if route.protection is None else self._for_protection(route)
        self._apply(wanted)

    def restore(self) -> None:
        self._apply({})

    def endpoint_of_test(self) -> str | None:
        """An endpoint for all services that the test has set since the redirection began."""
        for name, of_shell in self._endpoints_of_shell.items():
            if os.environ.get(name) not in (None, of_shell):
                return os.environ[name]
        return None

    def begin_test(self) -> None:
        self._before_test = dict(os.environ)
        self._withdrawn.clear()

    def end_test(self) -> None:
        """Withdraw the values that pytest's ``monkeypatch`` has restored after their mock had ended."""
        for name, (withdrawn, replacement) in self._withdrawn.items():
            is_back = os.environ.get(name) == withdrawn
            if is_back and self._before_test.get(name) != withdrawn:
                _set({name: replacement})
        self._withdrawn.clear()

    def as_source(self) -> str:
        """Python code that gives another process the current values of these variables."""
        statements = ["import os"]
        for name in self._applied:
            if name in os.environ:
                statements.append(f"os.environ[{name!r}] = {os.environ[name]!r}")
            else:
                statements.append(f"os.environ.pop({name!r}, None)")
        return "; ".join(statements)

    def _apply(self, wanted: Values) -> None:
        # All values are read before the first change, because names on Windows ignore case.
        for name in wanted.keys() - self._earlier.keys():
            self._earlier[name] = os.environ.get(name)

        # If the test has changed a variable, a nested use of the same mock keeps that value.
        changes = dict(wanted.items() - self._applied.items())
        for name in self._applied.keys() - wanted.keys():
            changes[name] = self._earlier.pop(name)
        for name in changes.keys() & self._applied.keys():
            self._withdrawn[name] = self._applied[name], changes[name]
        _set(changes)
        self._applied = wanted

    def _before(self, name: str) -> str | None:
        """The value that a variable would have without the redirection."""
        return self._earlier[name] if name in self._earlier else os.environ.get(name)

    def _for_redirection(self, route: Route) -> Values:
        values: Values = {ENDPOINT_VARIABLE: route.endpoint}
        if not sys.modules.keys().isdisjoint(("polars", "deltalake", "obstore")):
            values["AWS_ALLOW_HTTP"] = "true"

        # Without this variable, other services would start to use their configured endpoints.
        if self._before(_IGNORE_ENDPOINTS):
            endpoints = {name for name in os.environ if name.startswith("AWS_ENDPOINT_URL")}
            if endpoints <= {ENDPOINT_VARIABLE}:
                values[_IGNORE_ENDPOINTS] = None
        return values

    def _for_protection(self, route: Route) -> Values:
        values: Values = dict.fromkeys(_REMOVED)
        values |= {
            ENDPOINT_VARIABLE: route.endpoint,
            "AWS_ENDPOINT": route.endpoint,
            "AWS_ALLOW_HTTP": "true",
            "AWS_ACCESS_KEY_ID": route.access_key,
            "AWS_SECRET_ACCESS_KEY": route.secret_key,
            NO_METADATA: "true",
        }
        values |= replace_profiles(route, self._before)

        if any(name in os.environ for name in _PROXIES):
            exceptions = self._before("no_proxy") or self._before("NO_PROXY")
            if exceptions != "*":
                exceptions = f"{exceptions},127.0.0.1" if exceptions else "127.0.0.1"
            values["no_proxy"] = exceptions
            values["NO_PROXY"] = exceptions
        return values


VARIABLES = Variables()


def _set(values: Mapping[str, str | None]) -> None:
    for name, value in values.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value
