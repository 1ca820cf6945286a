"""Signing in and out."""

from __future__ import annotations

import re
from contextlib import suppress

from bleepstore._time_units import seconds_in_words
from bleepstore.auth.users.default_keys import ONLY_PRIVATE_NETWORKS
from bleepstore.client import Client, ClientError
from bleepstore.client.hosts import is_from_private_network
from bleepstore.secret import Secret
from starlette.requests import ClientDisconnect, Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import Route

from bleepstore_console.client_calls import WRONG_REGION, with_region_advice
from bleepstore_console.console_server import ConsoleServer, are_default_keys, peer_of, proxy_headers
from bleepstore_console.forms import KIB, FormLimits, read_form
from bleepstore_console.rendering import render
from bleepstore_console.sidebar import first_page
from bleepstore_console.signing_in.browser_secret import browser_secret, check
from bleepstore_console.signing_in.session_cookie import delete_cookie, set_cookie, tokens
from bleepstore_console.signing_in.sessions import FailedSignIns, Sessions

WRONG_KEYS = ("InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "AuthorizationHeaderMalformed")
"""Errors of a server for unknown keys. A visitor is not told which of the two was wrong."""
TEMPORARY_KEY = re.compile(r"ASIA[A-Z0-9]{16}")
KEY_ENDED = "You were signed out, because your access key has expired, or was disabled or deleted."
FORM = FormLimits(fields=10, size=16 * KIB)
CALLER_IDENTITY = b"Action=GetCallerIdentity&Version=2011-06-15"


def following(text: str) -> str:
    """The page to go to after the sign-in: only one of this console."""
    return text if text.startswith("/") and not text.startswith(("//", "/\\")) else "/"


def page(request: Request, message: str = "", status: int = 200, access_key: str = "") -> Response:
    server: ConsoleServer = request.app.state.server
    text = render(
        "signing_in/sign_in.html",
        server=server,
        message=message,
        access_key=access_key,
        next=following(request.query_params.get("next", "/")),
        default=server.default_keys() is not None and _is_private(request),
    )
    return HTMLResponse(text, status)


def _is_private(request: Request) -> bool:
    return is_from_private_network(peer_of(request), proxy_headers(request))


async def show(request: Request) -> Response:
    return page(request, KEY_ENDED if "ended" in request.query_params else "")


async def sign_in(request: Request) -> Response:
    """Check the keys with a call to the server, and begin a session."""
    server: ConsoleServer = request.app.state.server
    failures: FailedSignIns = request.app.state.failures
    try:
        form = await read_form(request, FORM)
    except ClientError as error:
        return page(request, error.message, error.status)
    except ClientDisconnect:
        return Response(status_code=400)
    access_key = str(form.get("access_key", "")).strip()
    secret_key = str(form.get("secret_key", ""))
    keys = server.default_keys() if "default" in form else (access_key, Secret(secret_key.strip()))
    if keys is None or not all(keys):
        return page(request, "Enter both keys.", 400, access_key)
    if are_default_keys(*keys) and not _is_private(request):
        # The 403 of the server would look like a missing permission, which does not stop a sign-in.
        return page(request, ONLY_PRIVATE_NETWORKS, 403, access_key)
    attempt = server.address(request), keys[0]
    if wait := failures.wait(attempt):
        return page(request, f"Too many wrong sign-ins. Try again in {seconds_in_words(round(wait))}.", 429)
    failures.add(attempt)  # before the answer is known, because requests can come at the same time
    refusal = await _try_keys(server, request, *keys)
    if refusal and refusal.code in WRONG_KEYS and secret_key != secret_key.strip():
        keys = access_key, Secret(secret_key)  # spaces around it can be part of a chosen secret key
        refusal = await _try_keys(server, request, *keys)
    if refusal and refusal.code in WRONG_KEYS:
        return page(request, _why_unknown(access_key, refusal), 403, access_key)
    failures.forgive(attempt)
    if refusal and (refusal.status != 403 or "default" in form):  # a user of one bucket may not list all
        return page(request, refusal.message, refusal.status, access_key)
    client = server.client(request, *keys)
    if fault := await server.version_fault(client):
        return page(request, fault, 502, access_key)
    sessions: Sessions = request.app.state.sessions
    session = sessions.open(await _person(server, client), *keys, browser_secret(request))
    requested = request.query_params.get("next", "/")
    path = await first_page(server, client, session.notes) if requested == "/" else following(requested)
    response = RedirectResponse(path, 303)
    set_cookie(request, response, session.token)
    return response


async def _try_keys(
    server: ConsoleServer, request: Request, access_key: str, secret_key: Secret
) -> ClientError | None:
    """The server's error for a list of buckets."""
    try:
        client = server.client(request, access_key, secret_key)
        await client.document("GET", "/", {"max-buckets": "1"} if server.is_bleepstore else None)
    except ClientError as error:
        if error.status == 503 and server.is_bleepstore:
            return await _try_status(client, error)
        return error
    return None


async def _try_status(client: Client, outage: ClientError) -> ClientError | None:
    """A node without a majority lists no buckets, but administrators must be able to see its problems."""
    try:
        await client.admin("GET", "status", cached="true")
    except ClientError as error:
        return error if error.code in WRONG_KEYS else outage
    return None


def _why_unknown(access_key: str, error: ClientError) -> str:
    if error.message.startswith("The access key has expired"):  # the S3 API reports this to every client
        return "This access key has expired. An administrator of this server can create a new one."
    if WRONG_REGION.search(error.message):
        return with_region_advice(error).message
    if TEMPORARY_KEY.fullmatch(access_key):
        return (
            "This is a temporary access key, which works only with its session token. "
            "The console needs a permanent access key."
        )
    return "These keys are not known to the server."


async def _person(server: ConsoleServer, client: Client) -> str:
    """The id of the account or user, who could otherwise pass all limits with new keys; or else the key."""
    if server.is_bleepstore:
        with suppress(ClientError):
            headers = {"content-type": "application/x-www-form-urlencoded"}
            reply = await client.request("POST", "/", None, headers, CALLER_IDENTITY, service="sts")
            if user := re.search(r"<UserId>([^<]+)", (await reply.read()).decode(errors="replace")):
                return f"user {user[1]}"
    return f"key {client.access_key}"


async def sign_out(request: Request) -> Response:
    sessions: Sessions = request.app.state.sessions
    if session := sessions.find(tokens(request), browser_secret(request)):
        sessions.close(session)
    response = RedirectResponse("/sign-in", 303)
    delete_cookie(request, response)
    return response


routes = [
    Route("/sign-in", show),
    Route("/sign-in", sign_in, methods=["POST"]),
    Route("/sign-in", check, methods=["PUT"]),
    Route("/sign-out", sign_out, methods=["POST"]),
]
