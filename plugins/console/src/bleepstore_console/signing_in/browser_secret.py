"""The second secret of a session, which other ports of the host do not get.

Browsers send a cookie to all ports of a host, but the password of HTTP authentication only to its origin.
They add it to links, reloads, forms, pictures and downloads, and no script can read it. So before the keys
are sent, ``static/sign_in.js`` gives the browser a random password, without a dialog. A session works only
with the password that its sign-in had, or without one if that had none.

Only a request from a page of the console is asked for a password. Otherwise another page could choose it with
a link such as ``http://USER:PASSWORD@HOST/``.
Authority: https://www.rfc-editor.org/rfc/rfc7617#section-2.2 and
https://xhr.spec.whatwg.org/#the-open()-method
"""

from __future__ import annotations

import base64

from bleepstore.secret import Secret
from starlette.requests import Request
from starlette.responses import Response

USER = "bleepstore-console"
"""Passwords of other users belong to a proxy."""
PREFIX = "Basic " + base64.b64encode(USER.encode()).decode()
"""The length of the name is a multiple of three, so its Base64 does not depend on the password."""


def browser_secret(request: Request) -> Secret:
    """The secret of a request; empty if it has none."""
    authorization = request.headers.get("authorization", "")
    return Secret(authorization if authorization.startswith(PREFIX) else "")


async def check(request: Request) -> Response:
    """204 if the request has a secret. If not, the query ``ask`` lets the browser use the script's."""
    if browser_secret(request):
        return Response(status_code=204)
    if "ask" in request.query_params:
        return Response(status_code=401, headers={"www-authenticate": f'Basic realm="{USER}"'})
    return Response(status_code=200)
