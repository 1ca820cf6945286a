"""The replacements that give botocore's sessions and clients the keys of the test server."""

from __future__ import annotations

import os
from functools import wraps
from importlib import import_module
from typing import Any

from bleepstore_testing.server.redirection.patches import Function, Patches
from bleepstore_testing.server.redirection.profiles import Keys, default_keys
from bleepstore_testing.server.redirection.route import CURRENT

FETCHED_KEYS = frozenset(
    (
        "assume-role",
        "assume-role-with-web-identity",
        "container-role",
        "custom-process",
        "iam-role",
        "login",
        "sso",
    )
)
"""The methods of botocore's credential providers that ask another service or program."""
KEY_ARGUMENT = 6
"""The position of ``aws_access_key_id`` among the arguments of ``create_client``."""


def create_with_keys(original: Function) -> Function:
    """Give a new S3 client the keys of the server, instead of letting it search for keys in the network."""

    @wraps(original)
    def create_client(session: Any, *arguments: Any, **options: Any) -> Any:
        route = CURRENT.route
        is_s3 = (arguments[0] if arguments else options.get("service_name")) == "s3"
        is_given = options.get("aws_access_key_id") or options.get("aws_secret_access_key")
        if route and is_s3 and not is_given and len(arguments) <= KEY_ARGUMENT and not _has_keys(session):
            options |= {"aws_access_key_id": route.access_key, "aws_secret_access_key": route.secret_key}
        return original(session, *arguments, **options)

    return create_client


def _has_keys(session: Any) -> bool:
    return bool(
        session._credentials is not None
        or os.environ.get("AWS_ACCESS_KEY_ID")
        or session.get_scoped_config().get("aws_access_key_id")
    )


def get_test_keys(original: Function) -> Function:
    return lambda session: _protected_keys(session, is_async=False) or original(session)


def await_test_keys(original: Function) -> Function:
    async def get_credentials(session: Any) -> Any:
        return _protected_keys(session, is_async=True) or await original(session)

    return get_credentials


def _protected_keys(session: Any, *, is_async: bool) -> Any:
    """The credentials that replace those of a session, or ``None``.

    The session does not store them, so it has its own again after the test. A new default session for each
    test would take longer than most tests.
    """
    route = CURRENT.protected
    if route is None or _is_explicit(session._credentials):
        return None
    profile = session.instance_variables().get("profile")
    keys = default_keys(route, profile)
    # Only explicit keys stay with a client. With any other method, it follows the next test server.
    method = "bleepstore" if keys.access_key == route.access_key else "explicit"
    return _credentials(keys, method, is_async=is_async)


def forgotten_later(original: property, patches: Patches) -> property:
    """Let a session that reads the profiles of the test read the user's own afterwards."""

    def forget(session: Any) -> None:
        session._config = None
        session._profile_map = None

    def full_config(session: Any) -> Any:
        if session._config is None and CURRENT.protected:
            patches.on_undo(lambda: forget(session))
        return original.__get__(session)

    return property(full_config)


def signing_keys(signer: Any) -> Any:
    """The keys with which a client signs. It uses the server's if its own are fetched or protected."""
    keys = vars(signer)["_credentials"]
    route = CURRENT.route
    if route is None:
        return keys

    if route.protection is not None:
        is_kept = _is_explicit(keys)
    else:
        is_at_hand = keys is not None and getattr(keys, "method", "") not in FETCHED_KEYS
        is_kept = signer._service_id != "S3" or is_at_hand
    if is_kept:
        return keys
    is_async = type(signer).__module__.startswith("aiobotocore")
    return _credentials(Keys(route.access_key, route.secret_key), "explicit", is_async=is_async)


def set_signing_keys(signer: Any, keys: Any) -> None:
    vars(signer)["_credentials"] = keys


def _is_explicit(credentials: Any) -> bool:
    """Whether the keys were passed as arguments. They can belong to a user that the test has created."""
    return getattr(credentials, "method", None) == "explicit"


def _credentials(keys: Keys, method: str, *, is_async: bool) -> Any:
    if is_async:
        return import_module("aiobotocore.credentials").AioCredentials(*keys, method)
    return import_module("botocore.credentials").Credentials(*keys, method)
