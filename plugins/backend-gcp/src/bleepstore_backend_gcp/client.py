"""Creates the client of the service, with its timeouts and retries."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

import google.auth
import requests
from bleepstore.storage import BackendFailed, TokenMismatch
from bleepstore.storage._cloud_bucket import required
from bleepstore.storage._stalls import current_call, mount_adapter
from google.api_core.exceptions import RetryError, from_http_response, from_http_status
from google.api_core.retry import Retry
from google.auth.credentials import AnonymousCredentials
from google.auth.exceptions import DefaultCredentialsError
from google.auth.transport.requests import AuthorizedSession, Request
from google.cloud.storage import Bucket, Client
from requests.adapters import HTTPAdapter

from bleepstore_backend_gcp.faults import NO_BUCKET, may_pass

if TYPE_CHECKING:
    from bleepstore_backend_gcp.settings import GcpSettings

SLOW_SECONDS = 60
"""Timeout in seconds of calls that process a whole large object."""
MIN_DELAY = 0.2
MAX_DELAY = 2.0
"""Seconds between attempts, first and later. Each delay is a random part of it."""
MIB = 1 << 20
SCOPE = "https://www.googleapis.com/auth/devstorage.read_write"
EMULATOR = "STORAGE_EMULATOR_HOST"
"""The environment variable with which Google's own tools find an emulator."""
_NO_OBJECT = "No such object"
"""Part of the message if an object is missing."""
_PROBE = "?maxResults=1&fields=kind"
"""The query of a listing that only shows whether the service answers."""


class _Retry(Retry):
    """Starts the deadline again, once, if a slow transfer has used it up."""

    def __call__(self, func: Callable[..., Any], on_error: Any = None) -> Callable[..., Any]:
        with_retries = super().__call__(func, on_error)

        def call(*args: Any, **options: Any) -> Any:
            began = time.monotonic()
            try:
                return with_retries(*args, **options)
            except RetryError:
                if current_call().busy_at < began:
                    raise
            return with_retries(*args, **options)

        return call


class Attempts:
    """Timeout and retries of one call. It also records whether there was a retry.

    Then the first attempt may have succeeded, which makes the precondition of the second false.
    """

    def __init__(self, section: GcpSettings, *, slow: bool = False) -> None:
        self.retried = False
        self.timeout = (
            section.timeout,
            max(section.timeout, SLOW_SECONDS) if slow else section.timeout,
        )
        # The SDK waits a random part of a growing delay.
        self.policy = _Retry(
            predicate=may_pass,
            initial=MIN_DELAY,
            multiplier=2.0,
            maximum=MAX_DELAY,
            timeout=section.deadline,
            on_error=self._note,
        )

    def _note(self, error: Exception) -> None:
        self.retried = True

    @property
    def arguments(self) -> dict[str, Any]:
        return {"timeout": self.timeout, "retry": self.policy}


# --- tokens -----------------------------------------------------------------------------------------


def token_of(generation: int | str | None, metageneration: int | str | None) -> str:
    """The token of a state. It has both numbers, because a change of metadata changes only the second."""
    return f"{required(generation, 'generation')}.{required(metageneration, 'metageneration')}"


def numbers_of(token: str) -> tuple[int, int]:
    """Generation and metageneration of a token. Raises TokenMismatch if it is not a token of this backend."""
    generation, dot, metageneration = token.partition(".")
    if not (dot and generation.isdecimal() and metageneration.isdecimal()):
        raise TokenMismatch(f"{token!r} is not a Cloud Storage token")
    return int(generation), int(metageneration)


def at(expect: str | None) -> dict[str, Any]:
    """The precondition for a token.

    ``""`` means that there must be no object, and ``None`` that there is no precondition.
    """
    if expect is None:
        return {}
    if not expect:
        return {"if_generation_match": 0}
    generation, metageneration = numbers_of(expect)
    return {"if_generation_match": generation, "if_metageneration_match": metageneration}


# --- the client -------------------------------------------------------------------------------------


def connect(section: GcpSettings, environ: Mapping[str, str] | None = None) -> tuple[Bucket, Any]:
    """Create the client of the bucket and its HTTP session. Nothing is sent yet. Raises BackendFailed."""
    environ = os.environ if environ is None else environ
    endpoint = section.endpoint or environ.get(EMULATOR, "")
    if endpoint and "://" not in endpoint:
        endpoint = f"http://{endpoint}"
    session: Any = AuthorizedSession(  # type: ignore[no-untyped-call]
        credentials(endpoint, section.PATH), auth_request=_token_transport(section)
    )
    mount_adapter(session, HTTPAdapter, section.threads)
    session.hooks["response"].append(_read_refusal)
    try:
        client = Client(
            project=section.project or None,
            credentials=session.credentials,
            _http=session,
            client_options={"api_endpoint": endpoint.rstrip("/")} if endpoint else None,
        )
    except ValueError as error:
        session.close()
        raise BackendFailed(f"{section.PATH}: {error}") from error
    # Otherwise the SDK looks up the bucket in another thread, for its traces.
    client._bucket_metadata_cache = None
    listing = f"{client.api_endpoint}/storage/v1/b/{section.bucket}/o{_PROBE}"
    session.hooks["response"].append(partial(_check_not_found, session, listing))
    return client.bucket(section.bucket), session


def _token_transport(section: GcpSettings) -> Request:
    """The transport for access tokens. Each request has the timeout of the call that needs the token."""
    session = requests.Session()
    mount_adapter(session, HTTPAdapter, section.threads)
    session.hooks["response"].append(_raise_outage)
    return Request(session)


def _raise_outage(answer: requests.Response, **_: Any) -> None:
    """Cause a TransportError. Most types of credentials would report these statuses like a refusal."""
    if answer.status_code in (408, 429) or answer.status_code >= 500:
        answer.close()
        answer.raise_for_status()


def _read_refusal(answer: Any, **_: Any) -> None:
    """Read error responses to their end: the SDK may not do it, and then the connection cannot be reused."""
    if answer.status_code >= 400:
        answer.content  # noqa: B018


def _check_not_found(session: Any, listing: str, answer: requests.Response, **options: Any) -> None:
    """Raise an error for a 404 that is not about an object, whose row would otherwise be deleted.

    A proxy may send it while its service is down, and emulators do not say whether the object or the bucket
    is missing. So a listing decides.
    """
    if answer.status_code != 404 or _NO_OBJECT in answer.text:
        return
    if not answer.url.endswith(_PROBE):
        reply = session.get(listing, timeout=options["timeout"])  # this hook checks its reply too
        if reply.status_code != 200:
            raise from_http_response(reply)  # type: ignore[no-untyped-call]
    elif "json" in answer.headers.get("content-type", ""):
        raise from_http_status(404, f"The specified {NO_BUCKET}.")  # type: ignore[no-untyped-call]
    else:
        raise requests.ConnectionError(
            "HTTP 404, but not from Cloud Storage: check the endpoint, and the service behind its proxy"
        )


def credentials(endpoint: str, section: str = "storage.gcp") -> Any:
    """Application Default Credentials, or none for ``http://``, so that they are never sent in clear text."""
    if endpoint.startswith("http://"):
        return AnonymousCredentials()  # type: ignore[no-untyped-call]
    try:
        return google.auth.default(scopes=[SCOPE])[0]
    except DefaultCredentialsError as error:
        if endpoint:
            return AnonymousCredentials()  # type: ignore[no-untyped-call]
        raise BackendFailed(f"{section}: {error}") from error
