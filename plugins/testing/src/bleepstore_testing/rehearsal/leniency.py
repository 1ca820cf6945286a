"""Whether a server for tests accepts the keys, clocks and names that tests invent (``server.lenient``)."""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass, field

from bleepstore.admin_calls import AdminError, Call, Json
from bleepstore.auth.signatures.signature_times import SKEW
from bleepstore.auth.users.session_tokens import read_token
from bleepstore.exchange import Exchange
from bleepstore.http.address import is_private_name
from bleepstore.http.dates import parse_amz_date
from bleepstore.http.forwarded import PROXY_HEADERS, read_address
from bleepstore_admin.request_log.reply_batches import CONSOLE

MAX_ISSUED_KEYS = 100_000
"""If there are more access keys, the oldest are forgotten. They take about 15 MB."""


@dataclass(slots=True)
class Leniency:
    """Decides which requests are treated leniently.

    It is in ``Services.shared`` only if the server was started with ``server.lenient``.
    """

    is_on: bool = True
    _issued: OrderedDict[str, None] = field(default_factory=OrderedDict)
    """The store has no record of sessions and of deleted keys."""
    _has_all_sessions: bool = False
    """Before the first reset, sessions of an earlier process can exist."""

    def applies_to(self, x: Exchange) -> bool:
        """Whether it is on, and a client on this machine has sent the request directly.

        Another ASGI server may listen on any address, and a proxy or a web page may reach a loopback address.
        """
        if not self.is_on or not PROXY_HEADERS.isdisjoint(x.headers):
            return False
        peer = read_address(x.client)
        domains = x.services.settings.server.domains
        is_local = peer is not None and peer.is_loopback and is_private_name(x.host, domains)
        return is_local and x.headers.get("user-agent") != CONSOLE

    def clock_offset(self, x: Exchange, at: int | None) -> int:
        """The milliseconds by which the client's clock was moved, or 0.

        A time that AWS would refuse as too skewed is taken for that of a frozen or moved clock.
        """
        if at is None:
            at = parse_amz_date(x.headers.get("x-amz-date") or x.query.get("X-Amz-Date", ""))
        if at is None or abs(x.now - at) <= SKEW or not self.applies_to(x):
            return 0
        return at - x.now // 1000 * 1000

    def note_key(self, access_key: str) -> None:
        """Remember the key of a user or a session, so that it is still checked after its end."""
        self._issued[access_key] = None
        self._issued.move_to_end(access_key)
        if len(self._issued) > MAX_ISSUED_KEYS:
            self._issued.popitem(last=False)
            self._has_all_sessions = False

    async def is_unchecked(self, x: Exchange, access_key: str, token: str) -> bool:
        """Whether an access key acts as the first account, with any secret key and session token."""
        from bleepstore.auth.users.iam_records import key_document  # it would delay the start

        services = x.services
        if access_key == services.settings.auth.access_key:
            return True
        if access_key in self._issued or services.accounts.credentials(access_key) is not None:
            return False
        if token and not self._has_all_sessions and read_token(token, access_key, services.metadata.store_id):
            return False
        return await services.metadata.iam_document(key_document(access_key)) is None

    async def reset_for_tests(self) -> None:
        """Forget the keys of earlier users and sessions, after the store was cleared. ``is_on`` stays."""
        self._issued.clear()
        self._has_all_sessions = True


async def set_leniency(call: Call) -> Json:
    leniency = call.services.shared.get(Leniency)
    lenient = call.content["lenient"]
    if leniency is None:
        text = "This call is available only on a server started with --lenient (server.lenient)."
        raise AdminError("NotImplemented", text)
    if not isinstance(lenient, bool):
        raise AdminError("InvalidArgument", "lenient must be true or false.")
    leniency.is_on = lenient
    return {"lenient": lenient}
