"""For the console, whose pages share the event loop with S3: turns, and the limits and timeouts of HTTP.

uvicorn's own protocol takes headers of any size, and waits for them without end.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from bleepstore.errors import S3Error
from bleepstore.http.budget import BodyBudget
from bleepstore.http.cycle import RequestCycle, Work
from bleepstore.http.protocol import HttpProtocol
from bleepstore.http.server_state import ServerState
from bleepstore.settings import Settings
from bleepstore.turns import MAX_TURN, in_turns

__all__ = ["LONGEST_TURN", "MAX_TURN", "in_turns", "page_options"]
LONGEST_TURN = MAX_TURN
"""The old name."""

HEADER_BYTES = 64 * 1024
"""A URL can have several keys and a query, and browsers add the cookies of all ports."""


class _Entry:
    """Leaves all valid requests to the application. It renews the date, because no timer does so here."""

    def __init__(self, state: ServerState) -> None:
        self._state = state
        self.budget = BodyBudget(0)

    def work(
        self, raw_path: bytes, query: bytes, headers: Sequence[tuple[bytes, bytes]], client: str, scheme: str
    ) -> Work | None:
        self._state.renew_date()
        return None

    def refusal(self, error: S3Error, raw_path: bytes, client: str, scheme: str) -> Work:
        async def refuse(cycle: RequestCycle) -> None:
            text = error.message.encode()
            cycle.begin(error.status, b"Content-Type: text/plain; charset=utf-8\r\n", len(text))
            await cycle.end(text)

        self._state.renew_date()
        return refuse


def page_options(settings: Settings) -> dict[str, Any]:
    """Arguments for ``uvicorn.Config``. The application's ``receive`` raises S3Error for a broken body."""
    state = ServerState(settings, name=None)
    state.entry = _Entry(state)
    state.header_bytes = HEADER_BYTES

    class PageProtocol(HttpProtocol):
        """A connection that uvicorn's server creates, and drains when it stops."""

        def __init__(self, config: Any, server_state: Any, **_: Any) -> None:
            state.app = config.loaded_app
            state.connections, state.runner.tasks = server_state.connections, server_state.tasks
            super().__init__(state)

        def eof_received(self) -> None:
            """A browser that closes its side has left."""

    return {"http": PageProtocol, "ws": "none", "proxy_headers": False, "access_log": False}
