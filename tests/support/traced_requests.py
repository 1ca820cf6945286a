"""Reads the requests that a server has recorded, with their causes and details."""

from __future__ import annotations

import json
from typing import Any

from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Wire


def traced(server: ServerProcess, **selection: object) -> list[dict[str, Any]]:
    """The recorded requests. After this call, the server records all details for 15 seconds."""
    query = "".join(f"&{name}={value}" for name, value in selection.items())
    reply = Wire(server).ask("GET", f"/_bleepstore/v1/requests?after=&details=1{query}", b"")
    assert reply.status == 200, reply
    return list(json.loads(reply.body)["requests"])


def traced_request(server: ServerProcess, **selection: object) -> dict[str, Any]:
    """Waits for the one request with an ``id``, or to a ``bucket``."""
    (request,) = wait_for(lambda: traced(server, **selection))
    return dict(request)


def signature_cause(server: ServerProcess, **selection: object) -> str:
    request = traced_request(server, **selection)
    assert request["status"] == 403
    assert request["error"] == "SignatureDoesNotMatch"
    return str(request["cause"])
