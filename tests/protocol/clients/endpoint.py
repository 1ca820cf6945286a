"""Where a client finds the server, and the environment that it is started in."""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path

from tests.protocol.clients.session_policies import polaris
from tests.support.repository import ROOT

TOOLS = ROOT / ".tools" / "clients"
"""Where ``environments.mk`` installs: one folder for each set of clients."""
SCRIPTS = Path(__file__).with_name("scripts")

NAME = "s3.localhost"
"""A domain of the server, for buckets in host names: some TLS libraries take no ``*.localhost``."""
ROLE = "arn:aws:iam::123456789012:role/any"


@dataclass(frozen=True)
class Endpoint:
    """A running server, as a client needs to know it."""

    transport: str
    """``http`` or ``tls``."""
    port: int
    access_key: str
    secret_key: str
    region: str
    ca: Path | None
    """The certificate to trust; ``None`` over plain HTTP."""

    @property
    def scheme(self) -> str:
        return "https" if self.transport == "tls" else "http"

    @property
    def host(self) -> str:
        """``127.0.0.1:PORT``: where bucket names cannot be in the host name, clients put them in the path."""
        return f"127.0.0.1:{self.port}"

    @property
    def url(self) -> str:
        return f"{self.scheme}://{self.host}"

    def environment(self, home: Path, bucket: str) -> dict[str, str]:
        """The environment of a client: this server by the variables that AWS's tools read, and nothing else.

        ``BLEEPSTORE_TEST_*`` repeat it for scripts whose client reads none of them. They also have the
        arguments for AssumeRole: a role, and a policy that allows only the folder ``session/`` of the bucket.
        """
        kept = {name: os.environ[name] for name in ("PATH", "LANG", "TMPDIR") if name in os.environ}
        made = {
            **kept,
            "HOME": str(home),
            "LC_ALL": "C.UTF-8",
            "AWS_ACCESS_KEY_ID": self.access_key,
            "AWS_SECRET_ACCESS_KEY": self.secret_key,
            "AWS_REGION": self.region,
            "AWS_DEFAULT_REGION": self.region,
            "AWS_ENDPOINT_URL": self.url,
            "AWS_CONFIG_FILE": str(home / "config"),
            "AWS_SHARED_CREDENTIALS_FILE": str(home / "credentials"),
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_PAGER": "",
            "BLEEPSTORE_TEST_URL": self.url,
            "BLEEPSTORE_TEST_BUCKET": bucket,
            "BLEEPSTORE_TEST_ROLE": ROLE,
            "BLEEPSTORE_TEST_POLICY": polaris(bucket, "session"),
        }
        if self.ca is not None:
            for name in ("AWS_CA_BUNDLE", "SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"):
                made[name] = str(self.ca)
            made["NODE_EXTRA_CA_CERTS"] = made["BLEEPSTORE_TEST_CA"] = str(self.ca)
        return made

    def role_profiles(self) -> str:
        """A configuration file of AWS's tools, whose profile ``job`` has sessions of 15 minutes."""
        server = f"endpoint_url = {self.url}\nregion = {self.region}\n"
        keys = f"aws_access_key_id = {self.access_key}\naws_secret_access_key = {self.secret_key}\n"
        role = f"source_profile = local\nrole_arn = {ROLE}\nrole_session_name = job\nduration_seconds = 900\n"
        return f"[profile local]\n{server}{keys}\n[profile job]\n{server}{role}"
