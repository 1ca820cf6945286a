"""Creates the client of the service, with its timeouts and retries."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import requests
from azure.core import MatchConditions
from azure.core.pipeline.transport import RequestsTransport
from azure.storage.blob import ContainerClient, ExponentialRetry
from bleepstore.storage import BackendFailed
from bleepstore.storage._cloud_bucket import required
from bleepstore.storage._stalls import mount_adapter
from requests.adapters import HTTPAdapter

from bleepstore_backend_azure.malformed_entries import drop_malformed_fields

if TYPE_CHECKING:
    from bleepstore_backend_azure.settings import AzureSettings

SLOW_SECONDS = 60
"""Timeout in seconds of calls that process a whole large blob."""
SINGLE = 1 << 30
"""Limit of the SDK for one request. It is so large that a buffer is never split."""
MIB = 1 << 20
SCOPE = "https://storage.azure.com/.default"


class Retried:
    """Records whether the SDK retried a call. Then the first attempt may have made the precondition false."""

    def __init__(self) -> None:
        self.yes = False

    def __call__(self, response: Any = None, **_: Any) -> None:
        """Close the connection of the failed attempt: the retry policy of the SDK leaves it open."""
        self.yes = True
        if response is not None:
            response.internal_response.close()


def at(expect: str | None) -> dict[str, Any]:
    """The precondition for a token.

    ``""`` means that there must be no blob, and ``None`` that there is no precondition.
    """
    if expect is None:
        return {}
    if not expect:
        return {"match_condition": MatchConditions.IfMissing}
    return {"etag": quoted(expect), "match_condition": MatchConditions.IfNotModified}


def quoted(token: str) -> str:
    """A token as an entity tag."""
    return f'"{token}"'


def token_of(etag: str | None) -> str:
    """The token of an entity tag. Listings have it without quotes. Raises ValueError if it is empty."""
    return required((etag or "").strip('"'), "ETag")


# --- the client -------------------------------------------------------------------------------------


def connect(section: AzureSettings, environ: Mapping[str, str] | None = None) -> ContainerClient:
    """Create a client of the container. Nothing is sent yet. Raises BackendFailed.

    It uses the same credentials as Azure's own tools. The README lists them.
    """
    environ = os.environ if environ is None else environ
    text = environ.get("AZURE_STORAGE_CONNECTION_STRING", "")
    account = section.account or environ.get("AZURE_STORAGE_ACCOUNT", "")
    options = _options(section)
    check_account(section, environ)
    try:
        if text and section.account in ("", _account(text)):
            if section.endpoint:
                text = ";".join(part for part in text.split(";") if not part.startswith("BlobEndpoint="))
                text = f"{text.rstrip(';')};BlobEndpoint={section.endpoint}"
            return ContainerClient.from_connection_string(text, section.container, **options)
        url = section.endpoint or f"https://{account}.blob.core.windows.net"
        credential = _credential(account, environ, section.timeout)
        return ContainerClient(url, section.container, credential, **options)
    except ValueError as error:
        raise BackendFailed(f"{section.PATH}: {error}") from error


def check_account(section: AzureSettings, environ: Mapping[str, str]) -> None:
    """Check that the settings or the variables say where the container is. Raises BackendFailed."""
    has_variable = environ.get("AZURE_STORAGE_CONNECTION_STRING") or environ.get("AZURE_STORAGE_ACCOUNT")
    if not (section.account or section.endpoint or has_variable):
        raise BackendFailed(
            f"{section.PATH}: set account, or the environment variable AZURE_STORAGE_CONNECTION_STRING"
        )


def _account(connection: str) -> str:
    parts = dict(part.split("=", 1) for part in connection.split(";") if "=" in part)
    return parts.get("AccountName", "")


def _credential(account: str, environ: Mapping[str, str], timeout: int) -> Any:
    if key := environ.get("AZURE_STORAGE_KEY"):
        return {"account_name": account, "account_key": key}
    if signature := environ.get("AZURE_STORAGE_SAS_TOKEN"):
        return signature
    from bleepstore_backend_azure.identity import Credential

    return Credential(timeout)


def _options(section: AzureSettings) -> dict[str, Any]:
    session = requests.Session()
    mount_adapter(session, HTTPAdapter, section.threads)
    session.hooks["response"].append(drop_malformed_fields)
    return {
        # With these values, the policy waits a random time of up to two seconds.
        "retry_policy": ExponentialRetry(
            initial_backoff=0, increment_base=1, retry_total=section.attempts - 1, random_jitter_range=1
        ),
        "max_single_put_size": SINGLE,
        "max_single_get_size": SINGLE,
        "transport": RequestsTransport(
            session=session, connection_timeout=section.timeout, read_timeout=section.timeout
        ),
    }
