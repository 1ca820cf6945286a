"""Creates the Exchange ``x`` that carries an HTTP request, lets an API answer it, and sends the Reply.

If the API raises an S3Error, the reply is its error document. Other exceptions are logged, and the client
gets InternalError. If a reply fails after its status line was sent, the server closes the connection, so that
the client does not regard wrong or truncated data as a complete reply.

``app.routing`` decides which API gets a request. Requests for the *other* application (Starlette, with health
checks and the admin API) get no Exchange. *Observers*, such as the request log, are called after the reply.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from time import perf_counter
from typing import Any

from bleepstore.auth.refusal_reasons import evidence_of, keep_evidence, refusal_reason
from bleepstore.auth.refused_attempts import RefusedAttempts
from bleepstore.errors import S3Error
from bleepstore.exchange import AsgiApplication, Exchange, Handler, Reply, ReplyObserver, Services
from bleepstore.http import unknown_domain
from bleepstore.http.bodies.body_budget import BodyBudget
from bleepstore.http.bodies.request_body import Receive
from bleepstore.http.connections.cycle import ClientGone, ReplyBroken, RequestCycle, Work
from bleepstore.http.connections.request_head import Headers
from bleepstore.http.entrance import new_exchange, read_head
from bleepstore.http.forwarded import TrustedProxies
from bleepstore.http.headers import S3_SPELLING, decode_headers
from bleepstore.http.identifiers import host_id as make_host_id
from bleepstore.http.identifiers import new_request_id
from bleepstore.http.mounting import below_root
from bleepstore.http.reply_writer import AsgiWriter, Message, ReplyWriter, Send
from bleepstore.metadata import MetadataDamaged
from bleepstore.monitoring.replaced_code import UPGRADED, is_replaced
from bleepstore.objects.body import BodyStream
from bleepstore.pacer import REQUEST_COST, Pacer
from bleepstore.s3.console_redirect import is_opened_by_browser, redirect_to_console
from bleepstore.s3.error_replies import ACCOUNT_ID, CONTROL_PATH, FAULTS, error_reply, note_fault, s3_error
from bleepstore.s3.reply_observers import call_observers, fast_call
from bleepstore.turns import next_turn

OWN_PATH = "/_bleepstore/"
SCOPE_SERVICES = "bleepstore.services"
"""Key in the ASGI scope of a request that this server sends to itself: the ``Services`` for the request."""
STATUSES_WITHOUT_BODY = (204, 304)
"""Statuses of replies without body and Content-Length."""
BYTES_PER_TURN = 2 * 1024 * 1024
"""Other requests run after this many bytes of a reply. Cached data for a fast client never has to wait."""

log = logging.getLogger("bleepstore.s3")


Finder = Callable[[str, str, Mapping[str, str]], Awaitable["Handler | None"]]
"""Returns the API for a raw path, a raw query and headers, or ``None`` for Starlette."""


class S3Entry:
    """The ASGI application of the server."""

    def __init__(
        self,
        answer: Handler,
        services: Services,
        other: AsgiApplication,
        *,
        other_paths: Sequence[str] = (OWN_PATH,),
        is_own_host: Callable[[str], bool] = lambda host: True,
        find: Finder | None = None,
        observers: Sequence[ReplyObserver] = (),
        request_id: Callable[[], str] = new_request_id,
        host_id: str | None = None,
    ) -> None:
        """Pass lifespan events and requests below ``other_paths`` to ``other``, and the rest to ``answer``.

        The paths count only on a host for which ``is_own_host`` is true. ``find`` can choose another API for
        such a request.
        """
        server = services.settings.server
        self._through_asgi = server.http == "asgi"
        self._answer = answer
        self._services = services
        self._other = other
        self._other_paths = tuple(path.encode() for path in other_paths)
        self._is_own_host = is_own_host
        self._find = find

        self._observers = observers
        self._observer_calls = [fast_call(observer) for observer in observers]
        self._host_id = host_id or make_host_id()
        self._new_exchange = partial(new_exchange, services, self._host_id, request_id)
        self._id2_line = f"x-amz-id-2: {self._host_id}\r\n"
        self._proxies = TrustedProxies(server.trusted_proxies, trust_host=server.trust_forwarded_host)
        self._max_body_bytes = server.limits.put_bytes
        self._refused_attempts = RefusedAttempts()
        self._request_time = Pacer.of(services).request_time
        """Item 0 is the sum of the seconds of all requests. Background work slows down while it grows."""
        self.budget = BodyBudget(server.limits.xml_bytes)

    def close(self) -> None:
        """Write pending log lines and close the observers. Call it after the last request."""
        self._refused_attempts.close()
        for observer in self._observers:
            close = getattr(observer, "close", None)
            if close:
                close()

    # --- requests: from the server's own HTTP protocol, or from ASGI ----------------------------------

    def work(self, raw_path: bytes, query: bytes, headers: Headers, client: str, scheme: str) -> Work | None:
        """A function that answers a request on its connection. ``None`` if ``__call__`` must answer it."""
        if self._through_asgi:
            return None
        # On the host of a bucket or a website, these paths are ordinary keys.
        if raw_path.startswith(self._other_paths) and self._headers_if_own_host(headers, client) is not None:
            return None
        return partial(self._serve_cycle, raw_path, query, headers, client, scheme)

    def _serve_cycle(
        self, raw_path: bytes, query: bytes, headers: Headers, client: str, scheme: str, cycle: RequestCycle
    ) -> Awaitable[None]:
        x = self._new_exchange(cycle.method, raw_path, query, client, scheme)
        x.sender = cycle
        return self._serve(self._answer, x, headers, cycle.receive, cycle)

    def refusal(self, error: S3Error, raw_path: bytes, client: str, scheme: str) -> Work:
        """A function that sends ``error``, for bytes on a connection that are not a valid request."""

        def answer(cycle: RequestCycle) -> Awaitable[None]:
            x = self._new_exchange(cycle.method, raw_path, b"", client, scheme)
            return self._write(cycle, x, self._error_reply(error, x))

        return answer

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        """Answer a request that arrives through ASGI, or handle a lifespan event."""
        if scope["type"] != "http":
            await self._other(scope, receive, send)
            return

        host_and_port = scope.get("client")
        client = host_and_port[0] if host_and_port else ""
        path, root = below_root(scope)
        answer: Handler | None = self._answer
        if path.startswith(self._other_paths):
            answer = await self._api_of(path, scope["query_string"], scope["headers"], client)
        if answer is None:
            await self._other(scope, receive, send)
            return

        x = self._new_exchange(scope["method"], path, scope["query_string"], client, scope["scheme"], root)
        x.services = scope.get(SCOPE_SERVICES, x.services)
        await self._serve(answer, x, scope["headers"], receive, AsgiWriter(send))

    def _headers_if_own_host(self, pairs: Headers, client: str) -> Mapping[str, str] | None:
        """The decoded headers, or ``None`` if they are invalid or the host names a bucket or a website."""
        try:
            headers = decode_headers(pairs)
            self._proxies.origin(client, "", headers)  # behind a proxy, this restores the original host
            return headers if self._is_own_host(headers.get("host", "")) else None
        except S3Error:
            return None  # the S3 API reports the error

    async def _api_of(self, raw_path: bytes, query: bytes, pairs: Headers, client: str) -> Handler | None:
        """The API for a request below ``other_paths``; ``None`` if ``other`` gets it."""
        headers = self._headers_if_own_host(pairs, client)
        if headers is None:
            return self._answer
        if self._find is None:
            return None
        return await self._find(raw_path.decode("latin-1"), query.decode("latin-1"), headers)

    # --- from the request to the reply ----------------------------------------------------------------

    async def _serve(
        self, answer: Handler, x: Exchange, pairs: Headers, receive: Receive, writer: ReplyWriter
    ) -> None:
        started = perf_counter()
        reply = await self._reply_to(answer, x, pairs, receive)

        is_complete = False
        try:
            await self._write(writer, x, reply)
            is_complete = True
        finally:
            # An endless reply waits for events, so its duration is neither load nor latency.
            seconds = 0.0 if reply.endless else perf_counter() - started
            if x.services is self._services:  # replication within the server is not a client
                self._request_time[0] += seconds + REQUEST_COST
            if self._observer_calls:
                call_observers(self._observer_calls, x, reply, writer, seconds, whole=is_complete)

    async def _reply_to(self, answer: Handler, x: Exchange, pairs: Headers, receive: Receive) -> Reply:
        """The reply of the API, or the error document for its exception."""
        try:
            read_head(x, pairs, receive, self._proxies, self._max_body_bytes, self.budget)
        except S3Error as error:
            return self._error_reply(error, x)

        body: Any = x.body  # the API may replace ``x.body``, but this one counts in the memory budget
        try:
            return await answer(x)
        except S3Error as error:
            # A person with a browser gets the console for ``/``, and a page for an expired link.
            if error.code == "AccessDenied":
                redirect = redirect_to_console(x)
                if redirect is not None:
                    return redirect
            if x.raw_query and is_opened_by_browser(x):
                from bleepstore.s3.expired_link_page import use_page_if_expired

                use_page_if_expired(x, error)
            self._refused_attempts.note(x, error)
            return self._error_reply(error, x)
        except ClientGone:
            raise
        except MetadataDamaged as fault:
            # The damaged row was read outside of an operation, for example a user or the CORS rules.
            failure = s3_error(fault, x)
            self._refused_attempts.note(x, failure)
            return self._error_reply(failure, x)
        except Exception:
            log.exception("%s %s failed, request %s", x.method, x.raw_path, x.request_id)
            # An API that is imported at its first request fails if an upgrade has replaced its files.
            failure = S3Error("ServiceUnavailable", UPGRADED) if is_replaced() else S3Error("InternalError")
            return self._error_reply(failure, x)
        finally:
            if body.held:
                body.release()

    def _error_reply(self, error: S3Error, x: Exchange) -> Reply:
        # Record the cause for the operator, because a browser or an SDK often does not show the message.
        x.error = error.code
        if error.status == 403:
            x.refusal = refusal_reason(x, error)
        elif error.status in (400, 501):
            # A failed authentication may have recorded its own details, which must stay.
            is_authenticated = hasattr(x, "authentication")
            if is_authenticated or evidence_of(x) is None:
                keep_evidence(x, error.message)

        if advice := unknown_domain.advice_for(x):
            error.message = f"{error.message.rstrip('.')}. {advice}"

        # S3 Control has its own error format. A request that could not be parsed has no headers.
        is_s3_control = x.raw_path.startswith(CONTROL_PATH) and ACCOUNT_ID in getattr(x, "headers", ())
        return error_reply(error, x.raw_path, x.request_id, self._host_id, control=is_s3_control)

    # --- the reply ------------------------------------------------------------------------------------

    async def _write(self, writer: ReplyWriter, x: Exchange, reply: Reply) -> None:
        close = reply.headers.pop("connection", "") == "close"
        try:
            lines = self._header_lines(reply, x.request_id)
        except S3Error as error:
            # Nothing is sent yet, so an error document can still replace the reply.
            if not isinstance(reply.body, bytes):
                await reply.body.aclose()
            reply = self._error_reply(error, x)
            lines = self._header_lines(reply, x.request_id)

        body = reply.body
        try:
            writer.begin(reply.status, lines, _content_length(x.method, reply), close=close)
            if x.method == "HEAD" or reply.status in STATUSES_WITHOUT_BODY:
                await writer.end()
            elif isinstance(body, bytes):
                await writer.end(body)
            else:
                await _send_stream(body, reply.length, writer)
        except ClientGone:
            raise
        except Exception as error:
            _log_aborted(x, error)
            raise ReplyBroken from None  # this aborts the connection
        finally:
            if not isinstance(body, bytes):
                await body.aclose()

    def _header_lines(self, reply: Reply, request_id: str) -> bytes:
        """The header lines of a reply. Raises S3Error InvalidArgument for invalid characters."""
        headers = reply.headers
        # A value that ends its line could add headers. One check for all values is fast.
        values = "".join(headers.values())
        if "\n" in values or "\r" in values or "\0" in values:
            raise S3Error("InvalidArgument", "A header value must not contain control characters.")

        text = f"x-amz-request-id: {request_id}\r\n{self._id2_line}"
        spelling = S3_SPELLING.get
        for name, value in headers.items():
            text += f"{spelling(name, name)}: {value}\r\n"
        try:
            return text.encode("latin-1")
        except UnicodeEncodeError:
            message = "Header value cannot be represented using ISO-8859-1."
            raise S3Error("InvalidArgument", message) from None


def _content_length(method: str, reply: Reply) -> int | None:
    """The Content-Length of a reply; ``None`` if it has none."""
    if reply.status in STATUSES_WITHOUT_BODY:
        return None
    if reply.length is not None or not isinstance(reply.body, bytes):
        return reply.length
    if method == "HEAD" and reply.status >= 400:
        return None  # the reply to a HEAD has no error document, and so no length
    return len(reply.body)


def _log_aborted(x: Exchange, error: Exception) -> None:
    """Log an aborted reply: in one line for a refusal or a storage fault, otherwise with a traceback."""
    note_fault(error, x)
    text = f"{type(error).__name__}: {error}"
    unexpected = not isinstance(error, (S3Error, *FAULTS))
    log.error("aborted the reply to request %s: %s", x.request_id, text, exc_info=unexpected)


async def _send_stream(stream: BodyStream, length: int | None, writer: ReplyWriter) -> None:
    """Send the pieces, but hold back the last one until the stream has ended without an error."""
    # A stream may notice damage only at its end. A client that already had ``length`` bytes would then take
    # the damaged data for a complete reply.
    held_back = b""
    position = 0
    turn_start = 0
    async for data in stream:
        if held_back:  # it was not the last piece after all
            await writer.piece(held_back)
            held_back = b""

        position += len(data)
        if length is not None and position >= length:
            held_back = data
            continue

        await writer.piece(data)
        if position - turn_start >= BYTES_PER_TURN:
            turn_start = position
            await next_turn()
    await writer.end(held_back)
