"""What a screen knows of the request that it answers."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import AsyncExitStack, suppress
from functools import cached_property
from typing import Any
from urllib.parse import urlencode, urlsplit

from bleepstore.client import Client, ClientError
from starlette.datastructures import FormData
from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, PlainTextResponse, RedirectResponse, Response, StreamingResponse
from starlette.routing import Route
from starlette.types import Receive, Scope, Send

from bleepstore_console.allowance import Memory
from bleepstore_console.client_calls import SIGNED_OUT, with_region_advice
from bleepstore_console.console_server import ConsoleServer
from bleepstore_console.disconnects import while_connected
from bleepstore_console.forms import KIB, SMALL_FORM, FormLimits, read_form
from bleepstore_console.guards import READS
from bleepstore_console.notices import MAX_TEXT, NOTICE, Notice, Undo
from bleepstore_console.problem_banner import Banner, banner
from bleepstore_console.rendering import page_response
from bleepstore_console.shared_folders import Shared, shared_with
from bleepstore_console.sidebar import MAY_ADMINISTER, frame
from bleepstore_console.signing_in.browser_secret import browser_secret
from bleepstore_console.signing_in.session_cookie import tokens
from bleepstore_console.signing_in.sessions import Session

MAX_LARGE_FORM = 64 * 1024 * 1024
"""Bytes of a form with many names."""
MORE_FIELDS = 10
"""Fields of such a form that are not names."""
MAX_NAME_FIELD = 16 * KIB
"""Bytes of one of its fields: a key, or the query of a search, with each byte encoded."""
FIELD_MEMORY = 200
"""Bytes that a field needs in addition to its text."""
MAX_PARAMETER = 4096
"""Characters of a parameter in a URL."""


class Visitor:
    """A person who is signed in, and the request."""

    def __init__(self, request: Request, session: Session, memory: Memory) -> None:
        self.request = request
        self.session = session
        self.memory = memory
        self.server: ConsoleServer = request.app.state.server

    @cached_property
    def client(self) -> Client:
        """A client of the server with the keys of the visitor."""
        return self.server.client(self.request, self.session.access_key, self.session.secret_key)

    @property
    def bucket(self) -> str:
        """The bucket in the path of the URL."""
        return str(self.request.path_params["bucket"])

    @property
    def query(self) -> Any:
        return self.request.query_params

    @property
    def page_address(self) -> str:
        """Path and query of the page to return to after a form."""
        return _page_address(self.request)

    async def page(self, template: str, status: int = 200, **values: Any) -> Response:
        """A page with the frame that all have."""
        notes = self.session.notes
        values = {**await frame(self.server, self.client, notes, self.query.get("bucket", "")), **values}
        values |= await self._shared_folders(values)
        values["banner"] = await banner(self.client, notes) if notes.get(MAY_ADMINISTER) else Banner()
        values["last_notice"] = notes.pop(NOTICE, None)
        return await page_response(template, status, visitor=self, server=self.server, **values)

    async def _shared_folders(self, values: dict[str, Any]) -> dict[str, Any]:
        """The values for ``templates/shared_folders`` and the breadcrumbs. ``values`` are from the page."""
        bucket = self.request.path_params.get("bucket")
        parents = values.get("parents")
        prefix = parents[-1][1] if parents else self.query.get("prefix", "")
        shared = Shared()
        if self.server.is_bleepstore and not values["sidebar_fault"]:
            is_listed = any(one.name == bucket for one in values["all_buckets"])
            shared = await shared_with(self.client, self.session.notes, bucket, prefix, is_listed=is_listed)
        return {"shared": shared, "open_bucket": bucket, "open_prefix": prefix}

    def tell(self, text: str, undo: Undo | None = None) -> None:
        """Show a short message on the next page."""
        self.session.notes[NOTICE] = Notice(text[:MAX_TEXT], undo)

    async def form(self) -> dict[str, str]:
        """The texts of a small form."""
        return {name: str(text) for name, text in (await self.fields(SMALL_FORM)).items()}

    async def fields(self, limits: FormLimits) -> FormData:
        """The fields of a form. Raises ClientError if it is too large."""
        return await read_form(self.request, limits, self.memory.reserve)

    async def large_form(self, maximum: int) -> FormData:
        """A form with up to ``maximum`` object names. Raises ClientError if it needs too much memory."""
        length = self.request.headers.get("content-length", "")
        if not length.isdecimal() or len(length) > 15 or int(length) > MAX_LARGE_FORM:
            message = f"A form can have at most {MAX_LARGE_FORM // 1024**2} MiB. Select fewer objects."
            raise ClientError(413, "EntityTooLarge", message)
        form = await self.fields(FormLimits(maximum + MORE_FIELDS, MAX_LARGE_FORM, MAX_NAME_FIELD))
        self.memory.reserve(FIELD_MEMORY * len(form.multi_items()))
        return form

    def wants_data(self) -> bool:
        """Whether a script of the console asks, and not the browser for a page."""
        return wants_data(self.request)


def wants_data(request: Request) -> bool:
    """Whether the request asks for JSON. See :meth:`Visitor.wants_data`."""
    return "application/json" in request.headers.get("accept", "")


Handler = Callable[[Visitor], Awaitable[Response]]


def screen(path: str, handler: Handler, methods: Sequence[str] = ("GET",)) -> Route:
    """A route for people who are signed in. Others sign in first, and come back to the same page."""
    return Route(path, _Screen(handler), methods=list(methods))


class _Screen:
    """Answers within the allowance of the visitor, which covers the sending of the response."""

    def __init__(self, handler: Handler) -> None:
        self._handler = handler

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        # With this version, Starlette sends a stream in this task and does not watch the connection.
        request = Request({**scope, "asgi": {"version": "3.0", "spec_version": "2.4"}}, receive)
        session = request.app.state.sessions.find(tokens(request), browser_secret(request))
        if session is None:
            await sign_in_first(request)(scope, receive, send)
            return
        allowance = session.person.allowance
        async with AsyncExitStack() as running:
            try:
                _check_query(request)
                memory = await running.enter_async_context(allowance.request())
            except ClientError as error:
                await _plain_error(request, error)(scope, receive, send)
                return
            await allowance.run(self._answer(Visitor(request, session, memory), send))

    async def _answer(self, visitor: Visitor, send: Send) -> None:
        request = visitor.request
        try:
            work = self._response(visitor)
            response = await (while_connected(request.receive, work) if request.method in READS else work)
        except ClientDisconnect:
            response = Response(status_code=400)
        sending = response(request.scope, request.receive, send)
        if not isinstance(response, StreamingResponse):
            with suppress(OSError):  # the browser has left
                await sending
            return
        try:
            with suppress(ClientDisconnect):
                await while_connected(request.receive, sending)
        finally:
            if isinstance(response.body_iterator, AsyncGenerator):
                await response.body_iterator.aclose()

    async def _response(self, visitor: Visitor) -> Response:
        try:
            visitor.server.check_session(visitor.session.access_key)
            return await self._handler(visitor)
        except ClientError as error:
            return await error_page(visitor, error)


def _check_query(request: Request) -> None:
    """Refuse long parameters, because a page repeats some of them in each link. Raises ClientError."""
    if any(len(name) + len(text) > MAX_PARAMETER for name, text in request.query_params.items()):
        raise ClientError(
            414,
            "InvalidArgument",
            f"A parameter in the address of a page can have {MAX_PARAMETER:,} characters.",
        )


def sign_in_first(request: Request, *, key_ended: bool = False) -> Response:
    """Send the browser to the sign-in page; scripts get 401. ``key_ended``: the page gives this reason."""
    if wants_data(request):
        return JSONResponse({"message": "You are signed out."}, 401)
    # A form is not sent again. The visitor comes back to the page that has it.
    query = {"next": _page_address(request)} | ({"ended": "key"} if key_ended else {})
    return RedirectResponse(f"/sign-in?{urlencode(query)}", 303)


def _page_address(request: Request) -> str:
    """Path and query of the requested page; for a form, of the page that has it."""
    try:
        page = urlsplit(str(request.url) if request.method == "GET" else request.headers.get("referer", ""))
    except ValueError:
        return "/"
    return (page.path or "/") + (f"?{page.query}" if page.query else "")


async def error_page(visitor: Visitor, error: ClientError) -> Response:
    """The server's answer as a sentence. If the visitor's key no longer works, the session ends."""
    error = with_region_advice(error)
    codes = {error.code}
    if error.code not in SIGNED_OUT and not visitor.wants_data():
        try:
            return await visitor.page("error.html", error.status, error=error)
        except ClientError as of_frame:  # it also has the code that a refused HEAD lacks
            codes.add(of_frame.code)
    if codes.isdisjoint(SIGNED_OUT):
        return _plain_error(visitor.request, error)
    visitor.request.app.state.sessions.close(visitor.session)
    return sign_in_first(visitor.request, key_ended=True)


def _plain_error(request: Request, error: ClientError) -> Response:
    if wants_data(request):
        return JSONResponse({"code": error.code, "message": error.message}, error.status)
    return PlainTextResponse(error.message, error.status)
