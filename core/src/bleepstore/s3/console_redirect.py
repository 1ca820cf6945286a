"""Redirects browsers from the address of the S3 API to the console.

People open ``http://127.0.0.1:9000`` and would get an error document. Without ``console.public_url`` only a
browser on this machine is redirected: for others the console may have another name and port.
"""

from __future__ import annotations

from bleepstore.auth.users.default_keys import is_from_this_machine, is_local_origin
from bleepstore.exchange import Exchange, Reply


def redirect_to_console(x: Exchange) -> Reply | None:
    """The reply to a browser that opened ``/`` without a signature; ``None`` for every other request.

    Call it only after anonymous access was denied.
    """
    console = x.services.settings.console
    is_root = x.raw_path == "/" and not x.raw_query and x.bucket_name is None
    if not console.url or not is_root or not is_opened_by_browser(x):
        return None
    address = console.public_url
    if not address and is_from_this_machine(x) and is_local_origin(f"http://{x.host}"):
        address = console.url
    return Reply(302, {"location": address, "cache-control": "no-store"}) if address else None


def is_opened_by_browser(x: Exchange) -> bool:
    """Whether a browser shows the reply as a page. Scripts in a page accept all types.

    Both headers are needed: Java's HttpURLConnection, which an SDK uses, accepts ``text/html`` by default.
    Browsers send ``Sec-Fetch-Mode`` only to HTTPS and to this machine.
    """
    return (
        x.method in ("GET", "HEAD")
        and "authorization" not in x.headers
        and "text/html" in x.headers.get("accept", "")
        and x.headers.get("user-agent", "").startswith("Mozilla/")
        and x.headers.get("sec-fetch-mode", "navigate") == "navigate"
    )
