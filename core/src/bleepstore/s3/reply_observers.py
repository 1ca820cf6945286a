"""Calls the reply observers of plugins after each reply."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from types import MethodType
from typing import Any

from bleepstore.access import ANONYMOUS
from bleepstore.exchange import EndedReply, Exchange, Reply, ReplyObserver
from bleepstore.http.reply_writer import ReplyWriter

log = logging.getLogger("bleepstore.s3")


def fast_call(observer: Any) -> ReplyObserver:
    """The function or method that calls an observer. Python calls a method twice as fast as the object."""
    method = observer.__call__
    return method if isinstance(method, MethodType) else observer


def call_observers(
    observers: Iterable[ReplyObserver],
    x: Exchange,
    sent: Reply,
    writer: ReplyWriter,
    seconds: float,
    *,
    whole: bool,
) -> None:
    """Call the observers after a reply was sent or aborted. Their exceptions are logged."""
    reply = EndedReply()
    reply.exchange = x
    reply.seconds = seconds
    reply.whole = whole
    reply.status = writer.status
    reply.sent = writer.sent
    reply._reply = sent
    reply.identity = ANONYMOUS
    reply.operation = ""
    reply.received = 0
    try:
        reply.received = x.body.received
        reply.operation = x.operation.name
        reply.identity = x.authentication.identity
    except AttributeError:
        pass  # the request was refused before the remaining attributes were set
    for observer in observers:
        try:
            observer(reply)
        except Exception:
            log.exception("a reply observer failed, request %s", x.request_id)
