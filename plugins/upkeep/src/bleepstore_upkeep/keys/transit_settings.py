"""The settings of the key provider ``transit``. Each start imports them, but not the provider."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from bleepstore._values import HashableValue
from bleepstore.http.outgoing_proxy import PROXY_HELP, proxy_for
from bleepstore.secret import Secret, SecretUrl
from bleepstore.settings import REQUIRED, Duration, setting

TOKEN = r"[!-~]{1,8192}"  # noqa: S105 - a pattern
"""A token is sent as the value of a header."""
_PATH = r"/?[\w-][\w.-]*(?:/[\w-][\w.-]*)*/?"


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class TransitSettings(HashableValue):
    """Section ``encryption.transit``: the transit engine of Vault or OpenBao."""

    url: str = setting(REQUIRED, "URL of Vault or OpenBao, such as https://vault.example.com:8200.")
    token: Secret | None = setting(None, "Vault token. The server renews it if it is renewable.")
    token_file: Path | None = setting(
        None,
        "File that contains the token, as an alternative to token. It is read on every use, so an agent can "
        "replace it.",
    )
    mount: str = setting("transit", "Path at which the transit engine is mounted.")
    namespace: str = setting("", "Namespace of the transit engine. Defaults to the root namespace.")
    ca_file: Path | None = setting(
        None, "PEM file with the CA certificates to trust. Defaults to the system trust store."
    )
    proxy: SecretUrl | None = setting(None, PROXY_HELP)
    timeout: Duration = setting(Duration(5_000), "How long to wait for a response from the service.")

    def __post_init__(self) -> None:
        """Validate the settings. Raises ValueError.

        Files are not checked, because the server can serve unencrypted objects without them.
        """
        try:
            parts = urlsplit(self.url)
            valid = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0
        except ValueError:
            valid = False
        if not valid or not re.fullmatch(r"[!-~]+", self.url) or re.search(r"[@?#]", self.url):
            raise ValueError("url: expected an address such as https://vault.example.com:8200")
        proxy_for(self.proxy, self.url)
        if bool(self.token) == bool(self.token_file):
            raise ValueError("set either token or token_file")
        if self.token and not re.fullmatch(TOKEN, self.token.reveal().strip()):
            raise ValueError("token: must be one word of ASCII characters")
        if not re.fullmatch(_PATH, self.mount, re.ASCII):
            raise ValueError("mount: expected a path such as transit or team/transit")
        if self.namespace and not re.fullmatch(_PATH, self.namespace, re.ASCII):
            raise ValueError("namespace: expected a path such as team or company/team")
        if self.timeout <= 0:
            raise ValueError("timeout: must be longer than 0s")
