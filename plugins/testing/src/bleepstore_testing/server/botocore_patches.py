"""Sends the S3 requests of botocore and aiobotocore to a server for tests, with the help of their internals.

Two patches work independently of each other. The first changes the parameters from which botocore resolves
the endpoint of each call. That happens before the signing, and also for presigned URLs and forms. The second
refuses to send an S3 request to another address. They change classes, so they apply to existing clients.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cache, wraps
from importlib import import_module
from importlib.util import find_spec
from io import BytesIO
from typing import Any, NamedTuple, Protocol
from urllib.parse import urlsplit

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

Function = Callable[..., Any]


class Target(Protocol):
    """The server that gets the requests."""

    endpoint: str
    access_key: str
    secret_key: str


class _Patch(NamedTuple):
    owner: Any
    name: str
    replacement: Callable[[Any, Target], Any]
    """Gets the original, which is ``None`` for an attribute of instances."""


def redirect(target: Target) -> Callable[[], None]:
    """Patch the installed libraries, and return the function that restores them.

    Raises RuntimeError for an unknown version, and then changes nothing.
    """
    applied = []
    for owner, name, replacement in tuple(_patches()):
        original = vars(owner).get(name)
        applied.append((owner, name, original, replacement(original, target)))
        setattr(owner, name, applied[-1][-1])

    def restore() -> None:
        for owner, name, original, patched in applied:
            if vars(owner).get(name) is patched:  # otherwise the test's own patch has ended, or still runs
                delattr(owner, name) if original is None else setattr(owner, name, original)

    return restore


def _patches() -> Iterator[_Patch]:
    if not _is_usable("botocore"):
        return
    _check_version("botocore")
    yield _patch("botocore.endpoint_provider", "EndpointProvider.resolve_endpoint", _resolve_to_target)
    yield _patch("botocore.endpoint", "Endpoint._send", _send_only_to_target)
    yield _patch("botocore.httpsession", "ProxyConfiguration.proxy_url_for", _without_proxy)
    yield _patch("botocore.session", "Session.create_client", _create_with_keys)
    yield _patch("botocore.client", "BaseClient._convert_to_request_dict", _with_seekable_body)
    signer = _patch("botocore.signers", "RequestSigner.sign", _signing_keys)
    yield signer._replace(name="_credentials")
    if _is_usable("aiobotocore.session"):
        _check_version("aiobotocore")
        yield _patch("aiobotocore.endpoint", "AioEndpoint._send", _send_only_to_target)
        yield _patch("aiobotocore.session", "AioSession.create_client", _create_with_keys)
    if _is_usable("s3transfer.crt"):
        yield _patch("s3transfer.crt", "CRTTransferManager._submit_transfer", _refuse_crt)
        if _is_usable("boto3.crt"):
            yield _patch("boto3.s3.transfer", "_should_use_crt", lambda original, target: lambda *_: False)


@cache
def _is_usable(module: str) -> bool:
    """Import a module. A test cannot have a client of a library that is missing or does not fit botocore."""
    with suppress(ImportError):
        return find_spec(module.partition(".")[0]) is not None and bool(import_module(module))
    return False


def _check_version(library: str) -> None:
    first, unknown = KNOWN_VERSIONS[library]
    if not first <= tuple(map(int, re.findall(r"\d+", import_module(library).__version__)[:2])) < unknown:
        raise _unknown(
            library, f"it supports versions from {first[0]}.{first[1]} up to but not including {unknown[0]}"
        )


def _patch(module: str, path: str, replacement: Callable[[Any, Target], Any]) -> _Patch:
    kind, _, name = path.rpartition(".")
    with suppress(ImportError, AttributeError):
        owner = getattr(import_module(module), kind) if kind else import_module(module)
        if name in vars(owner):
            return _Patch(owner, name, replacement)
    raise _unknown(module.partition(".")[0], f"{module}.{path} is missing")


def _unknown(library: str, cause: str) -> RuntimeError:
    return RuntimeError(
        f"BleepStore cannot keep {library} {import_module(library).__version__} away from real S3 servers: "
        f"{cause}. Upgrade BleepStore, or install another version of {library}."
    )


def _resolve_to_target(original: Function, target: Target) -> Function:
    def resolve_endpoint(provider: Any, **parameters: Any) -> Any:
        known = provider.ruleset.parameters
        if "Bucket" in known and "ForcePathStyle" in known:  # only the rules of S3 have both
            if str(parameters.get("Bucket")).startswith("arn:"):
                raise RuntimeError(
                    "BleepStore does not support access points: use a bucket name, not an ARN."
                )
            parameters |= {name: value for name, value in ENDPOINT_PARAMETERS.items() if name in known}
            parameters["Endpoint"] = target.endpoint
        return original(provider, **parameters)

    return resolve_endpoint


def _is_at(target: Target, url: str) -> bool:
    return urlsplit(url)[:2] == urlsplit(target.endpoint)[:2]


def _send_only_to_target(original: Function, target: Target) -> Function:
    def send(endpoint: Any, request: Any) -> Any:  # for aiobotocore it returns a coroutine
        if endpoint._endpoint_prefix == "s3" and not _is_at(target, request.url):
            raise RuntimeError(
                f"BleepStore refused to send an S3 request to {urlsplit(request.url).hostname}, because the "
                f"test uses {target.endpoint}. Remove the code that changes the request URL."
            )
        return original(endpoint, request)

    return send


def _without_proxy(original: Function, target: Target) -> Function:
    return lambda configuration, url: None if _is_at(target, url) else original(configuration, url)


def _with_seekable_body(original: Function, target: Target) -> Function:
    # botocore can send a stream of known length with HTTPS. With HTTP it reads the body twice.

    def convert_to_request_dict(*arguments: Any, **options: Any) -> Any:
        request = original(*arguments, **options)
        body = request["body"]
        is_seekable = body.seekable() if hasattr(body, "seekable") else hasattr(body, "seek")
        is_stream = hasattr(body, "read") and not is_seekable and "Content-Length" in request["headers"]
        if is_stream and _is_at(target, request["url"]):
            request["body"] = BytesIO(body.read())
        return request

    return convert_to_request_dict


def _create_with_keys(original: Function, target: Target) -> Function:
    """Give a new S3 client the keys of the server, instead of letting it search for keys in the network."""

    @wraps(original)
    def create_client(session: Any, *arguments: Any, **options: Any) -> Any:
        is_s3 = (arguments[0] if arguments else options.get("service_name")) == "s3"
        is_given = options.get("aws_access_key_id") or options.get("aws_secret_access_key")
        if is_s3 and not is_given and len(arguments) <= KEY_ARGUMENT and not _has_keys(session):
            options |= {"aws_access_key_id": target.access_key, "aws_secret_access_key": target.secret_key}
        return original(session, *arguments, **options)

    return create_client


def _has_keys(session: Any) -> bool:
    return bool(
        session._credentials is not None
        or os.environ.get("AWS_ACCESS_KEY_ID")
        or session.get_scoped_config().get("aws_access_key_id")
    )


def _signing_keys(original: None, target: Target) -> property:
    """Let an existing S3 client sign with the keys of the server if it has none, or would fetch some."""

    def get(signer: Any) -> Any:
        keys = vars(signer)["_credentials"]
        if signer._service_id != "S3" or (
            keys is not None and getattr(keys, "method", "") not in FETCHED_KEYS
        ):
            return keys
        if type(signer).__module__.startswith("aiobotocore"):
            return import_module("aiobotocore.credentials").AioCredentials(
                target.access_key, target.secret_key
            )
        return import_module("botocore.credentials").Credentials(target.access_key, target.secret_key)

    return property(get, lambda signer, keys: vars(signer).update(_credentials=keys))


def _refuse_crt(original: Function, target: Target) -> Function:
    def submit_transfer(*arguments: Any, **options: Any) -> None:
        raise RuntimeError(
            "BleepStore refused a transfer with the AWS CRT, because it would bypass the test server. Use "
            "the methods of a boto3 client, such as upload_file, instead of a CRTTransferManager."
        )

    return submit_transfer
