"""Sends the S3 requests of botocore and aiobotocore to a server for tests, with the help of their internals.

This module installs the replacements of ``botocore_addresses.py`` and ``botocore_credentials.py``.
They change classes, so they apply to existing clients.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import cache
from importlib import import_module
from importlib.util import find_spec
from types import ModuleType
from typing import Any

from bleepstore_testing.server.redirection.botocore_addresses import (
    refuse_crt,
    resolve_to_server,
    send_only_to_server,
    with_seekable_body,
    without_proxy,
)
from bleepstore_testing.server.redirection.botocore_credentials import (
    await_test_keys,
    create_with_keys,
    forgotten_later,
    get_test_keys,
    set_signing_keys,
    signing_keys,
)
from bleepstore_testing.server.redirection.patches import Patches
from bleepstore_testing.server.redirection.route import cannot_redirect, version_of

KNOWN_VERSIONS = {"botocore": ((1, 29), (2, 0)), "aiobotocore": ((2, 5), (4, 0))}
"""The first version whose endpoints come from rules, and the first one that is not known."""


def patch_botocore(patches: Patches) -> None:
    """Patch botocore and the libraries that come with it. Raises RuntimeError for an unknown version."""
    if not _is_usable("botocore"):
        return
    _check_version("botocore")
    _wrap(patches, "botocore.endpoint_provider", "EndpointProvider.resolve_endpoint", resolve_to_server)
    _wrap(patches, "botocore.endpoint", "Endpoint._send", send_only_to_server)
    _wrap(patches, "botocore.httpsession", "ProxyConfiguration.proxy_url_for", without_proxy)
    _wrap(patches, "botocore.session", "Session.create_client", create_with_keys)
    _wrap(patches, "botocore.session", "Session.get_credentials", get_test_keys)
    _wrap(patches, "botocore.session", "Session.full_config", lambda config: forgotten_later(config, patches))
    _wrap(patches, "botocore.client", "BaseClient._convert_to_request_dict", with_seekable_body)
    signer = _owner("botocore.signers", "RequestSigner.sign")
    patches.set(signer, "_credentials", property(signing_keys, set_signing_keys))
    if _is_usable("s3transfer.crt"):
        _wrap(patches, "s3transfer.crt", "CRTTransferManager._submit_transfer", lambda _: refuse_crt)
        if _is_usable("boto3.crt"):
            _wrap(patches, "boto3.s3.transfer", "_should_use_crt", lambda _: lambda *_: False)


def patch_aiobotocore(patches: Patches, _: ModuleType) -> None:
    """Raises RuntimeError for an unknown version."""
    _check_version("aiobotocore")
    _wrap(patches, "aiobotocore.endpoint", "AioEndpoint._send", send_only_to_server)
    _wrap(patches, "aiobotocore.session", "AioSession.create_client", create_with_keys)
    _wrap(patches, "aiobotocore.session", "AioSession.get_credentials", await_test_keys)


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
