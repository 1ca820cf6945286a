"""The access log: one line per request, as text, or as JSON if the rest of the log is JSON.

It contains no headers and no query strings, because these can have signatures. Names that clients choose are
quoted, so that they cannot start a line or imitate another field.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterable, Sequence
from json.encoder import encode_basestring, encode_basestring_ascii

from bleepstore.access import Identity
from bleepstore.monitoring.log_time import local_second
from bleepstore.terminal import printable

from bleepstore_admin.request_log.link_secrets import redacted
from bleepstore_admin.request_log.reply_batches import Entry

log = logging.getLogger("bleepstore.access")


def _log(lines: str) -> None:
    log.info(lines, extra={"is_formatted": True})


class AccessLog:
    """Logs batches of replies."""

    def __init__(self, *, errors_only: bool, as_json: bool, write: Callable[[str], None] = _log) -> None:
        """Log through ``write``, which gets lines without the last line feed."""
        self._write = write
        self._errors_only = errors_only
        self._text = _json_text if as_json else _text

    def __call__(self, entries: Sequence[Entry]) -> None:
        if self._errors_only:
            entries = [entry for entry in entries if entry[2] >= 400 or not entry[13]]
        if entries:
            self._write(self._text(entries))


def _text(entries: Iterable[Entry]) -> str:
    # This loop runs for each request, so texts that many requests share are formatted once.
    quoted = encode_basestring
    now = -1
    clock = ""
    offset = ""
    lines = list[str]()
    client = ""
    last_key = None
    last_address = ""
    for (
        at,
        request,
        status,
        error,
        operation,
        method,
        bucket,
        key,
        who,
        address,
        received,
        sent,
        seconds,
        whole,
        rule,
    ) in entries:
        if error:
            bucket, key = bucket and redacted(bucket), key and redacted(key)
        second = at // 1000
        if second != now:
            now = second
            clock, offset = local_second(now)
        if who.access_key != last_key or address != last_address:
            last_key = who.access_key
            last_address = address
            client = f"user={quoted(user_name(who))} from={quoted(address)}"
        ms = int(10_000 * seconds) / 10 if seconds < 0.1 else int(1000 * seconds)
        name = bucket or "" if key is None else f"{bucket}/{key}"
        line = (
            f"{clock},{at % 1000:03}{offset} INFO bleepstore.access: "
            f"{status} {operation or method} {quoted(name)} {client} "
            f"in={received or '0'} out={sent} ms={ms} id={request}"
        )
        if who.session is not None:
            line += f" session={quoted(who.session.name)}"
        if error or not whole:
            line += f" error={error or 'BrokenOff'}"
        if rule:
            line += f" rule={quoted(rule)}"
        lines.append(line)
    text = "\n".join(lines)
    return text if text.isascii() and "\x7f" not in text else "\n".join(map(printable, lines))


def _json_text(entries: Iterable[Entry]) -> str:
    quoted = encode_basestring_ascii
    now = -1
    clock = ""
    lines = list[str]()
    user = ""
    client = ""
    last_key = None
    last_address = ""
    for (
        at,
        request,
        status,
        error,
        operation,
        method,
        bucket,
        key,
        who,
        address,
        received,
        sent,
        seconds,
        whole,
        rule,
    ) in entries:
        if error:
            bucket, key = bucket and redacted(bucket), key and redacted(key)
        second = at // 1000
        if second != now:
            now = second
            clock = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(now))
        if who.access_key != last_key or address != last_address:
            last_key = who.access_key
            last_address = address
            user = quoted(user_name(who))
            client = quoted(address)
        ms = int(10_000 * seconds) / 10 if seconds < 0.1 else int(1000 * seconds)
        session = "" if who.session is None else f', "session": {quoted(who.session.name)}'
        lines.append(
            f'{{"time": "{clock}.{at % 1000:03}Z", "level": "info", "logger": "bleepstore.access", '
            f'"id": "{request}", "user": {user}{session}, "operation": "{operation}", '
            f'"method": {quoted(method)}, "bucket": {quoted(bucket or "")}, "key": {quoted(key or "")}, '
            f'"status": {status}, "error": "{error}", "rule": {quoted(rule)}, '
            f'"whole": {"true" if whole else "false"}, "in": {received or "0"}, "out": {sent}, '
            f'"ms": {ms}, "address": {client}}}'
        )
    return "\n".join(lines)


def user_name(identity: Identity) -> str:
    """The name of the user, or of the account if its own key signed, or ``-`` without a signature."""
    if identity.user is not None:
        return identity.user.name
    return "-" if identity.account is None else identity.account.display_name
