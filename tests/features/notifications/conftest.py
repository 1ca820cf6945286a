"""The fixtures for notifications."""

from tests.support.notifications import server, webhook

__all__ = ["server", "webhook"]
