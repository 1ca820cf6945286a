"""The section ``alerts``. The other modules of this package are imported only if a URL is set."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from bleepstore._values import HashableValue
from bleepstore.http.outgoing_proxy import PROXY_HELP, proxy_for
from bleepstore.secret import SecretUrl
from bleepstore.settings import Duration, Settings, setting

SECTION = "alerts"
MAX_NAME = 100


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class AlertSettings(HashableValue):
    """Section ``alerts``: messages about problems, and a heartbeat."""

    url: SecretUrl | None = setting(
        None,
        "URL of an ntfy topic or a Slack-style webhook, notified when a problem begins and when it is "
        "resolved.",
    )
    delay: Duration = setting(
        Duration(60_000),
        "How long a warning or a recovery must last before an alert is sent. Critical problems are sent "
        "immediately.",
    )
    name: str = setting("", "Name of this store in alerts. Defaults to the sender's host name.")
    heartbeat_url: SecretUrl | None = setting(
        None, "URL that receives periodic GET requests while the store has no problems."
    )
    heartbeat_interval: Duration = setting(Duration(60_000), "Interval between requests to heartbeat_url.")
    ca_file: Path | None = setting(None, "PEM file with the CA certificates to trust for both URLs.")
    proxy: SecretUrl | None = setting(None, PROXY_HELP)

    def __post_init__(self) -> None:
        """Check the settings. Raises ValueError. The messages do not contain the URLs, which are secrets."""
        for name, url in (("url", self.url), ("heartbeat_url", self.heartbeat_url)):
            if url:
                if not _is_address(url.reveal()):
                    raise ValueError(
                        f"{name}: expected an address such as https://example.com/path, in ASCII and "
                        "without spaces"
                    )
                proxy_for(self.proxy, url.reveal())
        if self.heartbeat_interval < 1000:
            raise ValueError("heartbeat_interval: must be at least 1s")
        if len(self.name) > MAX_NAME or not self.name.isprintable():
            raise ValueError(f"name: must be one line of at most {MAX_NAME} characters")
        if self.ca_file is not None and not self.ca_file.is_file():
            raise ValueError(f"ca_file: {self.ca_file}: no such file")


def configured_alerts(settings: Settings) -> AlertSettings | None:
    """The section, if it has a URL."""
    section = settings.sections.get(SECTION)
    is_used = isinstance(section, AlertSettings) and bool(section.url or section.heartbeat_url)
    return section if is_used else None


def _is_address(url: str) -> bool:
    if not (url.isascii() and url.isprintable()) or " " in url:
        return False
    try:
        parts = urlsplit(url)
        (parts.hostname or "").encode("idna")  # refuses empty and long labels
        return parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False
