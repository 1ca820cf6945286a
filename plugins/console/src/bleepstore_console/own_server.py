"""The server of this process, which is called without a socket."""

from __future__ import annotations

from importlib.util import find_spec
from typing import Any

from bleepstore.client import AsgiTransport, Client, ClientError, Transport
from bleepstore.client.hosts import TrustedProxies
from bleepstore.exchange import Services
from bleepstore.http.revocations import ONLY_ROOT
from bleepstore.http.unknown_domain import new_bucket_refusal
from bleepstore.secret import Secret
from bleepstore.settings import ANY_REGION, DefaultSecret
from starlette.requests import Request
from starlette.types import Receive, Scope, Send

from bleepstore_console.allowance import in_allowance
from bleepstore_console.application import create_console
from bleepstore_console.console_server import (
    NEED_VERSIONS,
    ConsoleServer,
    are_default_keys,
    is_local,
    peer_of,
    proxy_headers,
)
from bleepstore_console.own_endpoint import own_endpoint

FORWARDED_HOST = "x-forwarded-host"
"""This header is not passed on, because the requests are signed for another host."""


class OwnServer(ConsoleServer):
    """Calls the application with the address and scheme of the visitor, so that the rules of the server see
    the visitor and not the console."""

    def __init__(self, services: Services) -> None:
        assert services.application is not None
        self._application = services.application
        self._settings = services.settings
        self._metadata = services.metadata
        self._serves_folder = services.objects.is_watched
        self._authorizers = services.authorizers
        self._proxies = TrustedProxies(services.settings.server.trusted_proxies)
        region = services.settings.server.region.partition(",")[0].strip()
        if region not in ("", ANY_REGION):
            self.region = region
        public_url = services.settings.server.public_url
        has_proxy = bool(public_url and not is_local(public_url))
        lacks_credentials = isinstance(services.settings.auth.secret_key, DefaultSecret)
        self.has_local_keys = lacks_credentials and not has_proxy
        self._refuses_proxied_keys = lacks_credentials and has_proxy
        self.is_test_restore = services.is_trial
        self.disabled_features = services.disabled_features
        if not services.objects.keeps_versions:
            self.disabled_features |= NEED_VERSIONS
        is_disabled = "select" in services.settings.plugins.disabled
        self.has_select = not is_disabled and find_spec("bleepstore_select") is not None

    async def serves_folder(self, client: Client) -> bool:
        return self._serves_folder

    def transport(self, request: Request) -> Transport:
        headers = proxy_headers(request)  # the server decides whether it trusts them
        if headers.pop(FORWARDED_HOST, None) is not None:
            headers.setdefault("via", "1.1 proxy")  # the rules for the default key pair must know of a proxy
        return AsgiTransport(
            self._answer,
            client=peer_of(request),
            scheme=request.url.scheme,
            headers=headers,
        )

    async def _answer(self, scope: Scope, receive: Receive, send: Send) -> None:
        # Its time counts for the visitor. It does not pause, because it may hold locks that others need.
        await in_allowance(self._application(scope, receive, send), throttled=False)

    def address(self, request: Request) -> str:
        return self._proxies.origin(peer_of(request), "", proxy_headers(request))[0]

    def check_session(self, access_key: str) -> None:
        # The server refuses each call, but some pages need none or tolerate its failure.
        if self._metadata.may_miss_revocations and access_key != self._settings.auth.access_key:
            raise ClientError(503, "ServiceUnavailable", ONLY_ROOT)

    def check_new_bucket(self, request: Request, name: str) -> None:
        # The server does not see the visitor's host, under which clients probably also reach the S3 API.
        server = self._settings.server
        reason = new_bucket_refusal(server, request.headers.get("host", ""), name)
        if reason and not server.public_url:
            raise ClientError(400, "InvalidBucketName", f"Choose another name: {reason}.")

    def endpoint(self, request: Request) -> str:
        return own_endpoint(self._settings.server, request).url

    def endpoint_note(self, request: Request) -> str:
        if self.is_test_restore and self._settings.server.public_url:
            return (
                "This store is a test restore, but the address is from server.public_url and may lead to the "
                "original store. Check it before you write."
            )
        if self._refuses_proxied_keys:
            return "The default keys do not work through a proxy. Set your own keys to use this address."
        return own_endpoint(self._settings.server, request).note

    def endpoint_remedy(self) -> str:
        return "Behind a proxy, set server.public_url."

    def default_keys(self) -> tuple[str, Secret] | None:
        auth = self._settings.auth
        if are_default_keys(auth.access_key, auth.secret_key):
            return auth.access_key, auth.secret_key
        return None

    def access_caveats(self, access_key: str, secret_key: Secret) -> list[str]:
        caveats = super().access_caveats(access_key, secret_key)
        if self._settings.server.lenient:
            caveats.append("The server runs with --lenient: on its machine, unknown keys have root access.")
        packages = {type(authorizer).__module__.partition(".")[0] for authorizer in self._authorizers}
        if packages - {"bleepstore"}:
            caveats.append("A plugin can allow or deny additional requests.")
        return caveats


def own_server(services: Services) -> Any:
    """The console of the server of this process."""
    settings = services.settings
    return create_console(
        OwnServer(services),
        names=(*settings.server.domains, settings.server.host),
        public_url=settings.console.public_url,
    )
