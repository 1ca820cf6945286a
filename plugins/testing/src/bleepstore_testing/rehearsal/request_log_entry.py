"""One request in the log of a server for tests."""

from __future__ import annotations

import json

from bleepstore.access import ANONYMOUS
from bleepstore.admin_calls import Json
from bleepstore.errors import CODES, S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.address import parse_copy_source
from bleepstore.http.connections.cycle import RequestCycle
from bleepstore.http.reply_writer import ReplyWriter
from bleepstore_admin.processes import Processes
from bleepstore_admin.request_log.access_log import user_name
from bleepstore_admin.request_log.link_secrets import redacted
from bleepstore_admin.tracing.details import headers_of, request_details

from bleepstore_testing.rehearsal.roles.active_roles import role_refusal

MAX_TEXT = 1024
"""Characters that are kept of a text that the client chooses. No valid key is longer."""
NO_REPLY = "The connection was closed without a reply."
PART_OF_REPLY = "The connection was closed before the end of the reply."


class LogEntry:
    """One request in the log.

    When the request ends, the entry releases the Exchange, which holds signatures and data.
    """

    __slots__ = ("_final", "_running", "fault", "is_injected", "message", "number", "reply", "size")

    def __init__(self, number: int, x: Exchange, writer: ReplyWriter) -> None:
        self.number = number
        self.fault: str | None = None
        self.message = ""
        """The message of the error in the reply."""
        self.is_injected = False
        """Whether a fault has refused the request. Then the client has made no mistake."""
        self.reply: Reply | None = None
        self.size = 0
        """The entry's share of the capacity of the log."""
        self._running: tuple[Exchange, ReplyWriter] | None = x, writer
        self._final: Json = {}

    def end(self, *, whole: bool) -> None:
        members = self._final = self.members()
        self._running = self.reply = None
        if not whole and members["reason"] is None:
            members["reason"] = NO_REPLY if members["status"] is None else PART_OF_REPLY

    @property
    def details_size(self) -> int:
        return len(self._final["details"] or "")

    def drop_details(self) -> None:
        self._final["details"] = None

    def members(self) -> Json:
        """The request as ListRecordedRequests has it, with three differences.

        ``time`` is in milliseconds since 1970, and ``cause`` has both texts of a Cause. ``details`` is
        encoded as JSON, which needs a quarter of the memory.
        """
        if self._running is None:
            return self._final
        x, writer = self._running
        # A request that is refused early lacks some attributes.
        operation = x.operation.name if hasattr(x, "operation") else ""
        identity = x.identity if hasattr(x, "authentication") else ANONYMOUS
        query = getattr(x, "query", {})
        is_unsent = isinstance(writer, RequestCycle) and not writer.has_sent_head
        reply_headers = {} if is_unsent or self.reply is None else headers_of(self.reply)

        def shown(text: str | None) -> str | None:
            return _shortened(text and redacted(text) if x.error else text)

        return {
            "number": self.number,
            "time": x.now,
            "operation": operation or None,
            "method": x.method,
            "bucket": shown(x.bucket_name),
            "key": shown(x.key),
            "keys": [key[:MAX_TEXT] for key, _, _ in x.deletions] if hasattr(x, "deletions") else None,
            "prefix": shown(query.get("prefix")),
            "source": shown(_copy_source(x)) if x.error else _copy_source(x),
            "version": _shortened(query.get("versionId")),
            "range": _shortened(x.headers.get("range") or x.headers.get("x-amz-copy-source-range")),
            "status": None if is_unsent else writer.status or None,
            "error": x.error or None,
            "reason": shown(self._reason(x, writer.status)) if x.error else None,
            "received": x.body.received if hasattr(x, "body") else 0,
            "sent": writer.sent,
            "user": user_name(identity),
            "fault": self.fault,
            "cause": _cause(x) if x.error and not self.is_injected else None,
            "details": json.dumps(request_details(x, reply_headers)),
        }

    def _reason(self, x: Exchange, status: int) -> str | None:
        refusal = getattr(x, "refusal", "") if status == 403 else ""
        return refusal or self.message or (CODES[x.error][1] if x.error in CODES else None)


def _cause(x: Exchange) -> tuple[str, str] | None:
    """The cause of a refusal, if it is known.

    Unlike the recorder, this examines every refusal, so that a test always gets the same result.
    """
    from bleepstore_admin.tracing.cause_text import Cause
    from bleepstore_admin.tracing.causes import cause_of

    # The usual cause would describe a key of the root account, and suggest commands that ignore the role.
    if x.error == "AccessDenied" and (refusal := role_refusal(x)):
        return Cause.of(refusal)

    processes = x.services.shared.get(Processes)
    cause = cause_of(x, processes.hosts_of) if processes else cause_of(x)
    return cause if cause.text else None


def _shortened(text: str | None) -> str | None:
    return text and text[:MAX_TEXT]


def _copy_source(x: Exchange) -> str | None:
    if x.source is not None:
        return f"{x.source.bucket.name}/{x.source.object.key}"
    if "x-amz-copy-source" not in x.headers:
        return None
    try:
        address = parse_copy_source(x.headers["x-amz-copy-source"])
    except S3Error:
        return None
    return f"{address.bucket[:MAX_TEXT]}/{address.key[:MAX_TEXT]}"
