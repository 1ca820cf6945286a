"""Guards for applications that browsers open: against DNS rebinding, and against forged proxy headers."""

from bleepstore.http.address import WEBSITE_DOMAIN, is_private_name
from bleepstore.http.forwarded import TrustedProxies

__all__ = ["WEBSITE_DOMAIN", "TrustedProxies", "is_private_name"]
