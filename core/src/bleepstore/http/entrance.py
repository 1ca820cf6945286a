"""Creates Exchanges, authenticates them, and answers requests to other services than S3.

IAM, STS, S3 Control and the admin API are each a :class:`Service`, with its own operations and error format.
All of them answer a request in these steps::

    request -> Exchange -> row of the operation -> authenticate -> handler of the row -> reply or error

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
from bleepstore.http.body_budget import BodyBudget
from bleepstore.http.connection_limit import ADMISSION
from bleepstore.http.cycle import RequestCycle
from bleepstore.http.forwarded import TrustedProxies
from bleepstore.http.headers import decode_headers, parse_query
from bleepstore.http.isolated_node import CUT_OFF, SHORT_WAIT, catch_up, is_doubtful
from bleepstore.http.mounting import MountedExchange
from bleepstore.http.request_body import Receive, RequestBody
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
    x.bucket_name = x.key = x.sender = None
    x.bucket = x.object = x.upload = x.source = None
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
    x.headers = decoded = decode_headers(headers)
    if proxies.networks:
        x.client, x.scheme = proxies.origin(x.client, x.scheme, decoded)
    x.host = decoded.get("host", "")
    x.query = parse_query(x.raw_query) if x.raw_query else {}
    x.body = body = RequestBody(receive, x.method, decoded, limit, budget)
    if isinstance(x.sender, RequestCycle):
        body.reserve = x.sender.reserve


async def authenticate(x: Exchange) -> Authentication:
    """The result of the first authenticator that recognizes the request, or anonymous. Raises S3Error.

    From here on, the request counts for the share of its account and user.
    """
    if x.method != "GET":
        x.rights_seq = x.services.metadata.iam_seq
    for authenticator in x.services.authenticators:
        finding = await authenticator.authenticate(x)
        if finding is not None:
            break
    else:
        finding = _ANONYMOUS
    enter_share(finding.identity)
    if (admit := ADMISSION.get()) is not None:
        admit(current_holder())
    return finding


def enter_share(identity: Identity) -> None:
    """Let the work of the current task count for this account and user."""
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
        is_stale_write = False
        try:
            x.operation = operation = await self.find(x)
            if x.method not in ("GET", "HEAD") and not operation.name.startswith(("Get", "List")):
                # The wait is short, because some calls must work on a node without contact.
                metadata = x.services.metadata
                is_stale_write = not metadata.has_lease and not await catch_up(metadata, SHORT_WAIT)
            if "authorization" in x.headers and PAYLOAD_HASH not in x.headers:
                await self.read_signed(x)
            x.authentication = await authenticate(x)
            x.body.authenticated(x.authentication)
            x.headers = {**x.headers, **(x.authentication.query_headers or {})}
            assert operation.handler is not None
            reply = await operation.handler(x)
            if is_doubtful(x):
                raise MetadataBusy(CUT_OFF)
            return reply
        except Exception as fault:
            is_unsure = is_doubtful(x, fault, is_stale_write=is_stale_write)
            error = self.error(MetadataBusy(CUT_OFF) if is_unsure else fault, x)
            if error is None or error is fault:
                raise
            raise error from fault

    async def read_signed(self, x: Exchange) -> bytes:
        """The body, before the signature is verified. The handler can read it again.

        Clients of all services sign the hash of the body, but only S3 clients also send it. So it is computed
        and added to the headers.
        """
        body = await x.body.read(self.max_body_bytes)

        async def again() -> MutableMapping[str, Any]:
            return {"type": "http.request", "body": body}

        x.headers = {**x.headers, PAYLOAD_HASH: hashlib.sha256(body).hexdigest()}
        x.body = RequestBody(again, x.method, x.headers, self.max_body_bytes)
        x.body.received = len(body)
        return body
