"""The steps that all APIs share: create the Exchange ``x``, which carries a request, and authenticate it.

IAM, STS, S3 Control and the admin API are each a :class:`Service`, with its own operations and error format.
A service finds the operation, authenticates the request, and calls the handler, which checks the permissions.
A cluster node that may lack writes refuses to list, or to say that something is missing or denied.

``app.routing`` decides which service gets a request.
"""

from __future__ import annotations

import hashlib
from abc import ABC, abstractmethod
from collections.abc import Callable, MutableMapping, Sequence
from typing import Any

from bleepstore.access import ANONYMOUS, Authentication, Identity
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Operation, Reply, Services
from bleepstore.fairness.holders import USER, current_holder
from bleepstore.http.bodies.body_budget import BodyBudget
from bleepstore.http.bodies.request_body import Receive, RequestBody
from bleepstore.http.connections.connection_limit import ADMISSION
from bleepstore.http.connections.cycle import RequestCycle
from bleepstore.http.forwarded import TrustedProxies
from bleepstore.http.headers import decode_headers, parse_query
from bleepstore.http.isolated_node import CUT_OFF, SHORT_WAIT, catch_up, is_doubtful
from bleepstore.http.mounting import MountedExchange
from bleepstore.http.revocations import check_identity, check_named_key
from bleepstore.metadata import MetadataBusy
from bleepstore.shares import ACCOUNT

PAYLOAD_HASH = "x-amz-content-sha256"
_ANONYMOUS = Authentication(identity=ANONYMOUS)


# --- the exchange -----------------------------------------------------------------------------------


def new_exchange(
    services: Services,
    host_id: str,
    request_id: Callable[[], str],
    method: str,
    raw_path: bytes,
    raw_query: bytes,
    client: str,
    scheme: str,
    root_path: str = "",
) -> Exchange:
    """An Exchange with everything except headers, query and body, which :func:`read_head` adds."""
    x = MountedExchange(root_path) if root_path else Exchange()
    x.services = services
    x.request_id = request_id()
    x.host_id = host_id
    x.now = services.clock()
    x.client = client
    x.scheme = scheme
    x.method = method
    x.raw_path = raw_path.decode("latin-1")
    x.raw_query = raw_query.decode("latin-1")

    # Later steps set these if they apply to the request.
    x.bucket_name = None
    x.key = None
    x.sender = None
    x.bucket = None
    x.object = None
    x.upload = None
    x.source = None
    x.error = ""
    return x


def read_head(
    x: Exchange,
    headers: Sequence[tuple[bytes, bytes]],
    receive: Receive,
    proxies: TrustedProxies,
    limit: int,
    budget: BodyBudget | None = None,
) -> None:
    """Set headers, query and body. ``limit``, ``budget``: see RequestBody. Raises S3Error."""
    decoded = decode_headers(headers)
    x.headers = decoded
    # This precedes reading the host, because it can replace the Host header with a proxy's X-Forwarded-Host.
    if proxies.networks:
        x._peer = x.client
        x.client, x.scheme = proxies.origin(x.client, x.scheme, decoded)
    x.host = decoded.get("host", "")
    x.query = parse_query(x.raw_query) if x.raw_query else {}

    body = RequestBody(receive, x.method, decoded, limit, budget)
    x.body = body
    if isinstance(x.sender, RequestCycle):
        body.reserve = x.sender.reserve


async def authenticate(x: Exchange) -> Authentication:
    """The result of the first authenticator that recognizes the request, or anonymous. Raises S3Error.

    From here on, the request counts for the share of its account and user.
    """
    metadata = x.services.metadata
    was_stale = metadata.replicated and check_named_key(x)

    if x.method != "GET":
        # An upload is authorized again if this number changes while its body arrives. Read it before the
        # user is loaded, or a change of permissions in between would go unnoticed.
        x.rights_seq = metadata.iam_seq

    for authenticator in x.services.authenticators:
        authentication = await authenticator.authenticate(x)
        if authentication is not None:
            break
    else:
        authentication = _ANONYMOUS
    if metadata.replicated:
        check_identity(x, authentication.identity, was_stale=was_stale)

    # A connection beyond the server's limit now replaces another one, or gets a 503. That depends on its
    # account and user, so they are set first.
    enter_share(authentication.identity)
    admit_connection = ADMISSION.get()
    if admit_connection is not None:
        admit_connection(current_holder())
    return authentication


def enter_share(identity: Identity) -> None:
    """Count the work of the current task for this account's and user's share of the server."""
    account = identity.account
    user = identity.user
    ACCOUNT.set("" if account is None else account.id)
    USER.set("" if user is None else user.id)


# --- services other than S3 -------------------------------------------------------------------------


class Service(ABC):
    """A service other than S3, such as IAM."""

    max_body_bytes = 256 * 1024
    """Maximum size of a request body, in bytes."""

    @abstractmethod
    async def find(self, x: Exchange) -> Operation:
        """The operation of a request that is not authenticated yet. It has a handler. Raises S3Error."""

    @abstractmethod
    def error(self, fault: Exception, x: Exchange) -> S3Error | None:
        """The error to send to the client for ``fault``. ``None`` if the service does not expect it."""

    async def answer(self, x: Exchange) -> Reply:
        """The reply to a request. Raises the S3Error that :meth:`error` returns."""
        was_stale = x.services.metadata.is_cut_off
        try:
            operation = await self.find(x)
            x.operation = operation
            check_named_key(x)  # a refused client does not wait for the other nodes

            is_read = x.method in ("GET", "HEAD") or operation.name.startswith(("Get", "List"))
            if not is_read and not x.services.metadata.has_lease:
                # The other nodes of a cluster do not wait for a node without a lease, so it may lack their
                # writes. The wait for these is short, because some calls must work on a node without contact.
                has_caught_up = await catch_up(x.services.metadata, SHORT_WAIT)
                was_stale = not has_caught_up

            if "authorization" in x.headers and PAYLOAD_HASH not in x.headers:
                await self.read_signed(x)
            x.authentication = await authenticate(x)
            x.body.authenticated(x.authentication)
            x.headers = {**x.headers, **(x.authentication.query_headers or {})}

            assert operation.handler is not None
            reply = await operation.handler(x)
            if is_doubtful(x, was_stale=was_stale):  # a listing may lack entries
                raise MetadataBusy(CUT_OFF)
            return reply
        except Exception as fault:
            # A service gives some errors other codes, and turns some other exceptions into a 404.
            error = self.error(fault, x)
            if any(is_doubtful(x, one, was_stale=was_stale) for one in (fault, error or fault)):
                error = self.error(MetadataBusy(CUT_OFF), x)
            if error is None or error is fault:
                raise
            raise error from fault

    async def read_signed(self, x: Exchange) -> bytes:
        """Read the body before the signature is verified. The handler can read it again.

        Clients of all services sign the hash of the body, but only S3 clients also send it. So it is computed
        and added to the headers.
        """
        body = await x.body.read(self.max_body_bytes)

        async def receive_again() -> MutableMapping[str, Any]:
            return {"type": "http.request", "body": body}

        x.headers = {**x.headers, PAYLOAD_HASH: hashlib.sha256(body).hexdigest()}
        x.body = RequestBody(receive_again, x.method, x.headers, self.max_body_bytes)
        x.body.received = len(body)
        return body
