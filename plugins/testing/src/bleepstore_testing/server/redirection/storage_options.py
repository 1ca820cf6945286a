"""Rewrites the options of Rust's ``object_store``, which polars, deltalake and obstore share.

Authority: https://docs.rs/object_store/latest/object_store/aws/enum.AmazonS3ConfigKey.html
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from bleepstore_testing.server.redirection.profiles import default_keys, default_region
from bleepstore_testing.server.redirection.route import (
    CURRENT,
    require_version,
    route_of_client,
    version_of,
)
from bleepstore_testing.server.redirection.variables import VARIABLES

FIRST_VERSIONS = {"polars": (1, 0), "deltalake": (0, 18), "obstore": (0, 5)}
_FIRST_WITH_VARIABLE = {"polars": (1, 41), "deltalake": (1, 6), "obstore": (0, 11)}
_AGAINST_VARIABLE = "aws_endpoint_url_s3"
"""The only option that wins against ``AWS_ENDPOINT_URL_S3``. Older versions may refuse it."""
_ENDPOINTS = ("endpoint_url_s3", "endpoint_url", "endpoint")
_OF_OTHER_SERVERS = frozenset(
    (
        *_ENDPOINTS,
        *("allow_http", "proxy_url", "virtual_hosted_style_request", "s3_addressing_style", "s3_express"),
        *("profile", "role_arn", "iam_role_arn", "s3_assume_role_arn", "web_identity_token_file"),
        "s3_locking_provider",
    )
)
"""Options that send requests to another host, to STS or to DynamoDB. Names may also begin with ``aws_``."""


def _short(name: str) -> str:
    return name.lower().removeprefix("aws_")


def redirected_options(
    library: str, given: Mapping[str, Any], *, has_provider: bool
) -> dict[str, Any] | None:
    """The options of a client during the redirection, or ``None`` if they need no change."""
    short = {_short(name): value for name, value in given.items()}
    endpoint = next(filter(None, map(short.get, _ENDPOINTS)), None)
    if endpoint is None and not _knows_variable(library):
        endpoint = VARIABLES.endpoint_of_test()
    route = route_of_client(endpoint)
    if route is None:
        would_lose = endpoint is not None and CURRENT.route is not None and "endpoint_url_s3" not in short
        if would_lose and _knows_variable(library):
            return {**given, _AGAINST_VARIABLE: endpoint}
        return None
    if route.protection is not None:
        require_version(library, FIRST_VERSIONS[library])

    options = {name: value for name, value in given.items() if _short(name) not in _OF_OTHER_SERVERS}
    options["aws_endpoint"] = route.endpoint
    if _knows_variable(library):
        options[_AGAINST_VARIABLE] = route.endpoint
    options["aws_allow_http"] = "true"
    options["aws_virtual_hosted_style_request"] = "false"
    if library == "deltalake" and short.keys().isdisjoint(("conditional_put", "s3_allow_unsafe_rename")):
        options["conditional_put"] = "etag"  # versions before 0.23 would need the lock in DynamoDB
    if not (short.get("region") or short.get("default_region")):
        options["aws_region"] = default_region(route)

    is_anonymous = str(short.get("skip_signature")).lower() == "true"
    if not (has_provider or is_anonymous or short.get("access_key_id")):
        keys = default_keys(route, short.get("profile"))
        options["aws_access_key_id"] = keys.access_key
        options["aws_secret_access_key"] = keys.secret_key
        if keys.token:
            options["aws_session_token"] = keys.token
    return options


def _knows_variable(library: str) -> bool:
    """Whether a library reads ``AWS_ENDPOINT_URL_S3``, which then wins against the other variables."""
    return version_of(library) >= _FIRST_WITH_VARIABLE[library]


def redirected_iceberg_options(given: Mapping[str, Any]) -> dict[str, Any] | None:
    """The same for ``scan_iceberg``, which takes the properties of PyIceberg."""
    route = route_of_client(given.get("s3.endpoint"))
    if route is None:
        return None
    keys = default_keys(route)
    defaults = {"s3.region": default_region(route)}
    if "s3.access-key-id" not in given:
        defaults |= {"s3.access-key-id": keys.access_key, "s3.secret-access-key": keys.secret_key}
    return {**defaults, **given, "s3.endpoint": route.endpoint}
