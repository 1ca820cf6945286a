"""The timeouts of a connection. ``protocol`` checks them."""

from __future__ import annotations

from bleepstore.values import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Timeouts:
    """Timeouts of a connection, in seconds."""

    header: float = 30.0
    """From the first byte of a request to the end of its headers."""
    body: float = 60.0
    """Between two received bytes of a body, while the application waits for it."""
    reply: float = 300.0
    """Between two reads of the client, while a reply waits to be read."""
    linger: float = 30.0
    """For the client to send the rest of a body that is discarded."""
    linger_idle: float = 5.0
    """Between two received bytes of a body that is discarded."""
    close_notify: float = 1.0
    """For an idle TLS client to answer the server's close_notify when the server stops."""
    poll_interval: float = 5.0
    """Between two checks of these timeouts."""
