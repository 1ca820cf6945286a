"""The cookie with the token of a session."""

from __future__ import annotations

import re

from starlette.requests import Request
from starlette.responses import Response

_PORT = re.compile(r":([0-9]{1,5})\Z")


def cookie_name(request: Request) -> str:
    """The name of the session cookie, which contains the port.

    Cookies ignore ports, so two consoles on one host would otherwise replace each other's cookie.

    The port in the browser's address comes first, because containers all listen on the same port.
    """
    named = _PORT.search(request.headers.get("host", ""))
    return f"bleepstore-console-{named[1] if named else (request.scope.get('server') or ('', 0))[1] or 0}"


def tokens(request: Request) -> list[str]:
    """The values of all cookies with the name. A page on another port can add some."""
    header = "; ".join(request.headers.getlist("cookie"))
    return re.findall(rf"(?:^|; ?){cookie_name(request)}=([\w-]{{43}})", header)


def set_cookie(request: Request, response: Response, token: str) -> None:
    """Give the browser a token."""
    # Behind a proxy, only the browser knows whether it uses HTTPS.
    secure = request.headers.get("origin", "").startswith("https:")
    response.set_cookie(cookie_name(request), token, httponly=True, samesite="strict", secure=secure)


def delete_cookie(request: Request, response: Response) -> None:
    """Let the browser forget its token."""
    response.delete_cookie(cookie_name(request), httponly=True, samesite="strict")
