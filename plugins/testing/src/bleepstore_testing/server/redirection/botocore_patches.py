"""Sends the S3 requests of botocore and aiobotocore to a server for tests, with the help of their internals.

Two patches work independently of each other. The first changes the parameters from which botocore resolves
the endpoint of each call. That happens before the signing, and also for presigned URLs and forms. The second
refuses to send an S3 request to another address, and with protection also the requests of other services.
They change classes, so they apply to existing clients.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import cache, wraps
from importlib import import_module
from importlib.util import find_spec
from io import BytesIO
from types import ModuleType
from typing import Any
from urllib.parse import urlsplit

from bleepstore_testing.server.redirection.patches import Function, Patches
from bleepstore_testing.server.redirection.profiles import Keys, default_keys
from bleepstore_testing.server.redirection.route import CURRENT, Route, cannot_redirect, version_of
from bleepstore_testing.server.rehearsing import RUNNING

KNOWN_VERSIONS = {"botocore": ((1, 29), (2, 0)), "aiobotocore": ((2, 5), (4, 0))}
"""The first version whose endpoints come from rules, and the first one that is not known."""
ENDPOINT_PARAMETERS = {
    "ForcePathStyle": True,
    "UseFIPS": False,
    "UseDualStack": False,
    "Accelerate": False,
    "DisableS3ExpressSessionAuth": True,
}
"""With these, S3's ``endpoint-rule-set-1.json`` accepts an endpoint and does not change its host."""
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
_LOOPBACK = ("127.0.0.1", "localhost", "::1", "0.0.0.0")


def patch_botocore(patches: Patches) -> None:
    """Patch botocore and the libraries that come with it. Raises RuntimeError for an unknown version."""
    if not _is_usable("botocore"):
        return
    _check_version("botocore")
    _wrap(patches, "botocore.endpoint_provider", "EndpointProvider.resolve_endpoint", _resolve_to_server)
    _wrap(patches, "botocore.endpoint", "Endpoint._send", _send_only_to_server)
    _wrap(patches, "botocore.httpsession", "ProxyConfiguration.proxy_url_for", _without_proxy)
    _wrap(patches, "botocore.session", "Session.create_client", _create_with_keys)
    _wrap(patches, "botocore.session", "Session.get_credentials", _get_test_keys)
    _wrap(
        patches, "botocore.session", "Session.full_config", lambda config: _forgotten_later(config, patches)
    )
    _wrap(patches, "botocore.client", "BaseClient._convert_to_request_dict", _with_seekable_body)
    signer = _owner("botocore.signers", "RequestSigner.sign")
    patches.set(signer, "_credentials", property(_signing_keys, _set_signing_keys))
    if _is_usable("s3transfer.crt"):
        _wrap(patches, "s3transfer.crt", "CRTTransferManager._submit_transfer", lambda _: _refuse_crt)
        if _is_usable("boto3.crt"):
            _wrap(patches, "boto3.s3.transfer", "_should_use_crt", lambda _: lambda *_: False)


def patch_aiobotocore(patches: Patches, _: ModuleType) -> None:
    """Raises RuntimeError for an unknown version."""
    _check_version("aiobotocore")
    _wrap(patches, "aiobotocore.endpoint", "AioEndpoint._send", _send_only_to_server)
    _wrap(patches, "aiobotocore.session", "AioSession.create_client", _create_with_keys)
    _wrap(patches, "aiobotocore.session", "AioSession.get_credentials", _await_test_keys)


@cache
def _is_usable(module: str) -> bool:
    """Import a module. A test cannot have a client of a library that is missing or does not fit botocore."""
    with suppress(ImportError):
        return find_spec(module.partition(".")[0]) is not None and bool(import_module(module))
    return False


def _check_version(library: str) -> None:
    import_module(library)
    first, unknown = KNOWN_VERSIONS[library]
    if not first <= version_of(library) < unknown:
        raise cannot_redirect(
            library, f"it supports versions from {first[0]}.{first[1]} up to but not including {unknown[0]}"
        )


def _wrap(patches: Patches, module: str, path: str, wrapper: Callable[[Any], Any]) -> None:
    owner = _owner(module, path)
    name = path.rpartition(".")[2]
    patches.set(owner, name, wrapper(vars(owner)[name]))


def _owner(module: str, path: str) -> Any:
    """The class or module that has the last name of ``path``. Raises RuntimeError."""
    kind, _, name = path.rpartition(".")
    with suppress(ImportError, AttributeError):
        owner = getattr(import_module(module), kind) if kind else import_module(module)
        if name in vars(owner):
            return owner
    raise cannot_redirect(module.partition(".")[0], f"{module}.{path} is missing")


# --- addresses --------------------------------------------------------------------------------------


def _resolve_to_server(original: Function) -> Function:
    def resolve_endpoint(provider: Any, **parameters: Any) -> Any:
        route = CURRENT.route
        known = provider.ruleset.parameters
        if route and "Bucket" in known and "ForcePathStyle" in known:  # only the rules of S3 have both
            if str(parameters.get("Bucket")).startswith("arn:"):
                raise RuntimeError(
                    "BleepStore does not support access points: use a bucket name, not an ARN."
                )
            parameters |= {name: value for name, value in ENDPOINT_PARAMETERS.items() if name in known}
            parameters["Endpoint"] = route.endpoint
        return original(provider, **parameters)

    return resolve_endpoint


def _is_at(endpoint: str, url: str) -> bool:
    return urlsplit(url)[:2] == urlsplit(endpoint)[:2]


def _is_redirected(url: str) -> bool:
    route = CURRENT.route
    return route is not None and _is_at(route.endpoint, url)


def _send_only_to_server(original: Function) -> Function:
    # botocore does not call this for a request that moto has answered.

    def send(endpoint: Any, request: Any) -> Any:  # for aiobotocore it returns a coroutine
        route = CURRENT.route
        if route is not None and not _is_at(route.endpoint, request.url):
            _check_other_address(route, endpoint._endpoint_prefix, request.url)
        return original(endpoint, request)

    return send


def _check_other_address(route: Route, service: str, url: str) -> None:
    """Raise RuntimeError unless a request may go to another address than the test server's."""
    host = urlsplit(url).hostname
    if service == "s3":
        raise RuntimeError(
            f"BleepStore refused to send an S3 request to {host}, because the test uses {route.endpoint}. "
            "Remove the code that changes the request URL."
        )

    protection = route.protection
    if protection is None:
        return
    is_passed_through = service in protection.services or any(
        re.match(known, url) for known in protection.urls
    )
    is_test_server = any(_is_at(server.endpoint, url) for server in RUNNING)
    has_moto_server = "moto.server" in sys.modules or os.environ.get("TEST_SERVER_MODE", "").lower() == "true"
    if is_passed_through or is_test_server or (has_moto_server and host in _LOOPBACK):
        return
    raise RuntimeError(
        f"BleepStore refused to send a request for {service} to {host}, because mock_aws answers only S3. "
        "Mock this service with moto or a Stubber. If the address is an emulator, allow it with "
        f'mock_aws(config={{"core": {{"passthrough": {{"services": ["{service}"]}}}}}}).'
    )


def _without_proxy(original: Function) -> Function:
    return lambda configuration, url: None if _is_redirected(url) else original(configuration, url)


def _with_seekable_body(original: Function) -> Function:
    # botocore can send a stream of known length with HTTPS. With HTTP it reads the body twice.

    def convert_to_request_dict(*arguments: Any, **options: Any) -> Any:
        request = original(*arguments, **options)
        body = request["body"]
        is_seekable = body.seekable() if hasattr(body, "seekable") else hasattr(body, "seek")
        is_stream = hasattr(body, "read") and not is_seekable and "Content-Length" in request["headers"]
        if is_stream and _is_redirected(request["url"]):
            request["body"] = BytesIO(body.read())
        return request

    return convert_to_request_dict


def _refuse_crt(*arguments: Any, **options: Any) -> None:
    raise RuntimeError(
        "BleepStore refused a transfer with the AWS CRT, because it would bypass the test server. Use "
        "the methods of a boto3 client, such as upload_file, instead of a CRTTransferManager."
    )


# --- credentials ------------------------------------------------------------------------------------


def _create_with_keys(original: Function) -> Function:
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


def _get_test_keys(original: Function) -> Function:
    return lambda session: _protected_keys(session, is_async=False) or original(session)


def _await_test_keys(original: Function) -> Function:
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


def _forgotten_later(original: property, patches: Patches) -> property:
    """Let a session that reads the profiles of the test read the user's own afterwards."""

    def forget(session: Any) -> None:
        session._config = None
        session._profile_map = None

    def full_config(session: Any) -> Any:
        if session._config is None and CURRENT.protected:
            patches.on_undo(lambda: forget(session))
        return original.__get__(session)

    return property(full_config)


def _signing_keys(signer: Any) -> Any:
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


def _set_signing_keys(signer: Any, keys: Any) -> None:
    vars(signer)["_credentials"] = keys


def _is_explicit(credentials: Any) -> bool:
    """Whether the keys were passed as arguments. They can belong to a user that the test has created."""
    return getattr(credentials, "method", None) == "explicit"


def _credentials(keys: Keys, method: str, *, is_async: bool) -> Any:
    if is_async:
        return import_module("aiobotocore.credentials").AioCredentials(*keys, method)
    return import_module("botocore.credentials").Credentials(*keys, method)
