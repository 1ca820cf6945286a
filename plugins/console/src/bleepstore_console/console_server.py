"""The S3 server that a console shows."""

from __future__ import annotations

import ipaddress
from abc import ABC, abstractmethod
from urllib.parse import urlsplit

from bleepstore.client import Client, Transport
from bleepstore.client.hosts import PROXY_HEADERS
from bleepstore.client.move_checks import check_files
from bleepstore.secret import Secret
from bleepstore.settings import DEFAULT_ACCESS_KEY, DEFAULT_SECRET_KEY
from starlette.requests import Request

USER_AGENT = "BleepStore-Console"
"""The admin API recognizes the requests of consoles by this name."""

NEED_VERSIONS = frozenset(("versioning", "object_lock", "replication", "snapshots", "undo"))
"""The features that a gateway does not have."""


class ConsoleServer(ABC):
    """Opens clients of one S3 server."""

    region = "us-east-1"
    name = "BleepStore"
    """The name in titles."""
    is_bleepstore = True
    """Whether the server has the admin API and the other calls of BleepStore."""
    is_test_restore = False
    """Whether the store is known to be a test restore. Only administrators can learn that by HTTP."""
    has_local_keys = False
    """Whether no credentials are configured and no proxy is known, so that only local clients can sign."""
    has_select = False
    """Whether the server can run queries with SelectObjectContent."""
    disabled_features: frozenset[str] = frozenset()
    """The features that are disabled, or that this kind of server lacks. A BleepStore that is called by HTTP
    reports them when the first administrator opens a page."""

    def has_feature(self, name: str) -> bool:
        """Whether a feature of BleepStore is enabled, by its name in ``plugins.disabled``: ``jobs``."""
        return self.is_bleepstore and name not in self.disabled_features

    async def serves_folder(self, client: Client) -> bool:
        """Whether the objects are the files of an ordinary folder."""
        return self.is_bleepstore and (await check_files(client)).serves_folder

    async def version_fault(self, client: Client) -> str:
        """Why the console cannot show a server of this version; or else empty."""
        return ""

    @abstractmethod
    def transport(self, request: Request) -> Transport:
        """A transport for the calls of one request of a visitor."""

    @abstractmethod
    def endpoint(self, request: Request) -> str:
        """The address of the server for programs, and for links that are sent to others."""

    @abstractmethod
    def endpoint_note(self, request: Request) -> str:
        """Why :meth:`endpoint` may not work for every client; or else empty."""

    @abstractmethod
    def endpoint_remedy(self) -> str:
        """The setting to change if there is an :meth:`endpoint_note`."""

    def address(self, request: Request) -> str:
        """The IP address of the visitor."""
        return peer_of(request)

    def check_session(self, access_key: str) -> None:  # noqa: B027 - optional
        """Raise ClientError if the server cannot know at present whether this key is still valid."""

    def check_new_bucket(self, request: Request, name: str) -> None:  # noqa: B027 - optional
        """Check a name for which the server cannot see a reason to refuse it. Raises ClientError."""

    def client(self, request: Request, access_key: str, secret_key: Secret) -> Client:
        """A client that signs with these keys."""
        return Client(self.transport(request), access_key, secret_key, self.region, user_agent=USER_AGENT)

    def default_keys(self) -> tuple[str, Secret] | None:
        """The default credentials, if the server uses them. The sign-in page then offers them."""
        return None

    def access_caveats(self, access_key: str, secret_key: Secret) -> list[str]:
        """Sentences about access that the settings of a bucket do not show. The keys are the visitor's."""
        caveats = []
        has_default_keys = are_default_keys(access_key, secret_key) or self.default_keys()
        if has_default_keys and not self.has_local_keys:
            caveats.append("This server has the default root credentials, which everyone knows.")
        if not self.is_bleepstore:
            caveats.append("Settings outside the bucket, such as an account's block, were not checked.")
        elif self.disabled_features >= NEED_VERSIONS:
            caveats.append("The folder or cloud storage behind this server has its own permissions.")
        return caveats


def peer_of(request: Request) -> str:
    """The address of the connection, which may be that of a proxy."""
    return request.client.host if request.client else ""


def proxy_headers(request: Request) -> dict[str, str]:
    """The headers of proxies. Repeated ones are joined, because a proxy may add a line after a forged one."""
    headers = request.headers
    return {name: ",".join(headers.getlist(name)) for name in PROXY_HEADERS.intersection(headers)}


def are_default_keys(access_key: str, secret_key: Secret) -> bool:
    return access_key == DEFAULT_ACCESS_KEY and secret_key.matches(DEFAULT_SECRET_KEY)


def is_local(endpoint: str) -> bool:
    """Whether other machines cannot reach an address."""
    host = urlsplit(endpoint).hostname or ""
    if host == "localhost" or host.endswith(".localhost"):
        return True
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return False
    return address.is_loopback or address.is_unspecified
