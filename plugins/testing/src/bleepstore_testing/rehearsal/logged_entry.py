"""The entry of a server for tests. It reports each request to the log from its arrival on."""

from __future__ import annotations

from collections.abc import Coroutine
from functools import partial
from typing import Any

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.http.bodies.request_body import Receive
from bleepstore.http.connections.request_head import Headers
from bleepstore.http.reply_writer import ReplyWriter
from bleepstore.s3.entry import S3Entry

from bleepstore_testing.rehearsal.request_log import RequestLog


class LoggedEntry(S3Entry):
    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._log = RequestLog.of(self._services)
        self._unreported: dict[Exchange, ReplyWriter] = {}
        """Requests whose headers are not parsed yet."""

    async def _serve(
        self, answer: Handler, x: Exchange, pairs: Headers, receive: Receive, writer: ReplyWriter
    ) -> None:
        self._unreported[x] = writer
        whole = False
        try:
            await super()._serve(partial(self._report_and_answer, answer), x, pairs, receive, writer)
            whole = True
        finally:
            self._unreported.pop(x, None)
            self._log.ended(x, whole=whole)

    async def _report_and_answer(self, answer: Handler, x: Exchange) -> Reply:
        self._log.arrived(x, self._unreported.pop(x))
        return await answer(x)

    def _error_reply(self, error: S3Error, x: Exchange) -> Reply:
        writer = self._unreported.pop(x, None)
        if writer is not None and hasattr(x, "headers"):
            self._log.arrived(x, writer)
        self._log.refused(x, error)
        reply = super()._error_reply(error, x)
        self._log.replied(x, reply)  # it can replace a reply whose headers are invalid
        return reply

    def _write(self, writer: ReplyWriter, x: Exchange, reply: Reply) -> Coroutine[Any, Any, None]:
        self._log.replied(x, reply)
        return super()._write(writer, x, reply)
