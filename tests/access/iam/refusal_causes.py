"""Reads the cause of a refused request."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Callable
from typing import Any

import pytest
from botocore.exceptions import ClientError

from tests.support.commands import run
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Wire


class Causes:
    """The records of the requests to one server."""

    def __init__(self, server: ServerProcess) -> None:
        self._wire = Wire(server)
        self._begin = self._ask("")["after"]

    def _ask(self, query: str) -> Any:
        reply = self._wire.ask("GET", f"/_bleepstore/v1/requests?{query}".rstrip("?"), b"")
        assert reply.status == 200, reply
        return json.loads(reply.body)

    def record(self, request_id: str) -> dict[str, Any]:
        query = f"after={self._begin}&details=1&id={request_id}"
        return wait_for(lambda: self._ask(query)["requests"], "the request is not recorded")[0]

    def of_reply(self, reply: Any) -> str:
        """The cause for a reply of httpx."""
        return self.record(reply.headers["x-amz-request-id"])["cause"]

    def of(self, call: Callable[..., Any], **parameters: Any) -> str:
        """The cause for a call of boto3 that must fail."""
        with pytest.raises(ClientError) as raised:
            call(**parameters)
        cause = self.record(raised.value.response["ResponseMetadata"]["RequestId"])["cause"]
        assert len(cause) <= 1000
        assert cause.isprintable()
        return cause


def run_remedy(cause: str, status: int = 0) -> str:
    """Run the command in a cause as it is printed. Returns its output."""
    (line,) = re.findall(r"`\S*bleepstore ([^`]+)`", cause)
    return run(*shlex.split(line), status=status)
