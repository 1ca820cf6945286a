"""What schemathesis is told about the admin API: what there is, and what must hold.

It is loaded by schemathesis (``SCHEMATHESIS_HOOKS``) in an environment without the server's code.
"""

from __future__ import annotations

import itertools
import os
from typing import Any

import schemathesis

from tests.protocol.hostile.signing import SignatureV4

THERE = {"bucket": "hostile-one", "account": "bleepstore", "upload": os.environ["BLEEPSTORE_UPLOAD"]}
OPEN = ("/_bleepstore/health/", "/_bleepstore/openapi/", "/_bleepstore/metrics")
_turns = itertools.count()

schemathesis.auth.set_from_requests(SignatureV4())


@schemathesis.hook
def before_call(context: Any, case: Any, kwargs: dict[str, Any]) -> None:
    """Most requests are about what is there, and none waits for others."""
    (case.query or {}).pop("wait", None)
    if next(_turns) % 4:
        given = case.path_parameters or {}
        case.path_parameters = {name: THERE.get(name, value) for name, value in given.items()}


@schemathesis.check
def what_the_admin_api_answers(context: Any, response: Any, case: Any) -> None:
    """No fault, one shape of errors, and nothing without a signature."""
    status = response.status_code
    request = response.request
    assert status < 500, f"{status} for {case.method} {request.url}"
    if case.path.startswith(OPEN):
        return
    if "Authorization" not in request.headers:
        assert status == 403
    if status >= 400 and case.method != "HEAD":
        assert set(response.json()) == {"code", "message", "request_id"}
