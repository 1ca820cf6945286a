"""HashiCorp Vault from ``make emulators``, with a transit engine and with its data in files."""

import http.client
import json
import re
import secrets
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from tests.support.certificates import Authority
from tests.support.emulators.aws import program
from tests.support.emulators.brokers import BrokerProcess
from tests.support.ports import free_port
from tests.support.repository import ROOT
from tests.support.waiting import PATIENCE

QUIET = {
    "CHECKPOINT_DISABLE": "1",
    "OPTOUT_LICENSE_REPORTING": "true",
    "AWS_EC2_METADATA_DISABLED": "true",
    "DBUS_SESSION_BUS_ADDRESS": "disabled:",  # otherwise one of its libraries starts a daemon
}
"""Vault sends no reports, and contacts no other program."""
_PAGE = (ROOT / "docs/secure/encryption.md").read_text(encoding="utf-8")
(DOCUMENTED_POLICY,) = re.findall(r"```hcl\n(.*?)```", _PAGE, re.DOTALL)
"""Allows the keys whose names begin with ``bleepstore-``."""


class Vault:
    """A server on 127.0.0.1 that keeps its keys when it is stopped."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        authority = Authority.issue(folder)
        https_address = f"127.0.0.1:{free_port()}"
        self.https_url = f"https://{https_address}"
        self.ca_file = authority.ca
        tls = {"tls_cert_file": str(authority.certificate), "tls_key_file": str(authority.key)}
        self.root_token = self._unseal_key = ""
        configuration = {
            "storage": {"file": {"path": str(folder / "data")}},
            "listener": [
                {"tcp": {"address": https_address, **tls}},
                {"tcp": {"address": f"127.0.0.1:{self.port}", "tls_disable": True}},
            ],
            "api_addr": self.url,
            "disable_clustering": True,
            "disable_mlock": True,
        }
        (folder / "vault.json").write_text(json.dumps(configuration))
        command = [program("vault", "vault"), "server", "-config", str(folder / "vault.json")]
        self.process = BrokerProcess(folder, command, self.port, {**QUIET, "HOME": str(folder)})

    def start(self) -> None:
        """Return when the server is unsealed."""
        self.process.start()
        is_new = not self.root_token
        if is_new:
            created = self.call("POST", "sys/init", secret_shares=1, secret_threshold=1)
            self.root_token = created["root_token"]
            self._unseal_key = created["keys"][0]
        self.call("POST", "sys/unseal", key=self._unseal_key)
        if is_new:
            self.call("POST", "sys/mounts/transit", type="transit")

    @contextmanager
    def stopped(self) -> Iterator[None]:
        """Nothing listens at its address."""
        self.process.stop()
        try:
            yield
        finally:
            self.start()

    @contextmanager
    def sealed(self) -> Iterator[None]:
        """It answers 503."""
        self.call("POST", "sys/seal")
        try:
            yield
        finally:
            self.start()

    def call(self, method: str, path: str, **parameters: object) -> Any:
        """A request with the root token, which must succeed."""
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)) as connection:
            body = json.dumps(parameters) if parameters else None
            connection.request(method, f"/v1/{path}", body, {"X-Vault-Token": self.root_token})
            response = connection.getresponse()
            content = response.read()
        assert response.status < 300, content
        return json.loads(content or "{}")

    def create_key(self, prefix: str = "bleepstore-", **parameters: object) -> str:
        """Returns the name of a new key."""
        name = prefix + secrets.token_hex(4)
        self.call("POST", f"transit/keys/{name}", **{"type": "aes256-gcm96", **parameters})
        return name

    def create_token(self, policy: str) -> str:
        """Returns a new token with this policy and the default policy."""
        name = secrets.token_hex(4)
        self.call("POST", f"sys/policies/acl/{name}", policy=policy)
        return str(self.call("POST", "auth/token/create", policies=[name])["auth"]["client_token"])


@contextmanager
def running_vault(folder: Path) -> Iterator[Vault]:
    """A running server."""
    server = Vault(folder)
    try:
        server.start()
        yield server
    finally:
        server.process.stop()
