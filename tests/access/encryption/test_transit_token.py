"""The server renews its token in a real Vault, and warns about tokens that will end."""

import asyncio
import re
from types import SimpleNamespace

import pytest
from bleepstore.secret import Secret, SecretUrl
from bleepstore.settings import Duration
from bleepstore_upkeep.keys import transit_token
from bleepstore_upkeep.keys.transit import TransitProvider
from bleepstore_upkeep.keys.transit_settings import TransitSettings

from tests.support.emulators.vault import DOCUMENTED_POLICY
from tests.support.forward_proxy import forward_proxy
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system


def create_token(vault, **parameters):
    vault.call("POST", "sys/policies/acl/bleepstore", policy=DOCUMENTED_POLICY)
    return vault.call("POST", "auth/token/create", policies=["bleepstore"], **parameters)["auth"][
        "client_token"
    ]


def test_idle_server_renews_the_token_of_the_manual(start, vault, tmp_path):
    file = tmp_path / "token"
    file.write_text(token := create_token(vault, no_parent=True, period="768h"))
    transit = {"url": vault.url, "token_file": str(file), "timeout": "60s"}
    server = start(encryption={"kms": "transit", "transit": transit})

    def renewed(token):
        return vault.call("POST", "auth/token/lookup", token=token)["data"].get("last_renewal_time", 0)

    wait_for(lambda: renewed(token), "renewal")
    assert "the token" not in server.log.read_text()


@pytest.mark.anyio
async def test_token_is_renewed_again_and_each_fault_is_logged_once(vault, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(transit_token, "RENEWAL_INTERVALS", (0.01, 0.01))
    file = tmp_path / "token"
    states = asyncio.Queue()
    settings = TransitSettings(url=vault.url, token_file=file, timeout=Duration(60_000))
    services = SimpleNamespace(report=lambda _, state: states.put_nowait(state), shared={})

    async def reported(token, text):
        (tmp_path / "next").write_text(token)
        (tmp_path / "next").replace(file)
        async with asyncio.timeout(60):
            for _ in range(3):
                while not re.fullmatch(text, await states.get()):
                    pass

    task = asyncio.create_task(transit_token.keep_token(settings, services))
    try:
        await reported(vault.root_token, "does not expire")
        await reported(token := create_token(vault, no_parent=True, period="1h"), "is valid for 1 hour")
        assert caplog.messages == []
        vault.call("POST", "auth/token/revoke", token=token)
        await reported(token, ".*cannot be renewed.* has expired.*")
        await reported(create_token(vault, period="1h"), ".* expires with the login.*")
        await reported(create_token(vault, no_parent=True, renewable=False), ".* is not periodic.*")
    finally:
        task.cancel()
        await asyncio.wait((task,))
    assert len(caplog.messages) == 3
    assert token not in caplog.text


@pytest.mark.anyio
async def test_vault_is_reached_through_a_proxy(vault):
    key = vault.create_key()
    with forward_proxy() as proxy:
        provider = TransitProvider(
            TransitSettings(
                url=vault.https_url,
                ca_file=vault.ca_file,
                token=Secret(create_token(vault)),
                proxy=SecretUrl(proxy.url),
                timeout=Duration(60_000),
            )
        )
        assert (await provider.describe(key)).endswith(key)
        await provider.close()
    assert len(proxy.requests) == 1
