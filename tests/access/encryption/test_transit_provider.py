"""The provider ``transit`` with HashiCorp Vault."""

import pytest
from bleepstore.kms import KeyUnavailable, UnknownKey
from bleepstore.secret import Secret
from bleepstore.settings import Duration
from bleepstore.testing.key_providers import KeyProviderKit
from bleepstore_upkeep.keys.transit import TransitProvider
from bleepstore_upkeep.keys.transit_settings import TransitSettings

from tests.support.emulators.vault import DOCUMENTED_POLICY
from tests.support.encryption import ARN, KEY

pytestmark = [pytest.mark.system, pytest.mark.anyio]

CONTEXT = {"bleepstore:data-key": "1"}


@pytest.fixture
def anyio_backend():
    return "asyncio"


def provider_of(vault, token="", **settings):
    """The default token is the root token, which may create keys."""
    defaults = {"url": vault.url, "token": Secret(token or vault.root_token), "timeout": Duration(60_000)}
    return TransitProvider(TransitSettings(**defaults | settings))


class TestTransit(KeyProviderKit):
    unknown_key = "bleepstore-missing"

    @pytest.fixture
    def keys(self, vault):
        return vault.create_key(), vault.create_key()

    @pytest.fixture
    def make_provider(self, vault):
        token = vault.create_token(DOCUMENTED_POLICY)
        self.secrets = (token,)
        return lambda: provider_of(vault, token)

    @pytest.fixture
    def outage(self, vault):
        return vault.sealed


@pytest.mark.parametrize(
    "options",
    [
        {"derived": True},
        {"derived": True, "convergent_encryption": True},
        {"type": "aes128-gcm96"},
        {"type": "chacha20-poly1305"},
    ],
    ids=str,
)
async def test_other_kinds_of_keys_bind_context(vault, options):
    provider = provider_of(vault)
    arn = await provider.describe(vault.create_key(**options))
    wrapped = await provider.wrap(arn, KEY, CONTEXT)
    assert await provider.unwrap(arn, wrapped, CONTEXT) == KEY
    with pytest.raises(KeyUnavailable, match="returned 400 for transit/decrypt/"):
        await provider.unwrap(arn, wrapped, {})


async def test_key_for_signatures_is_unknown(vault):
    with pytest.raises(UnknownKey, match="aes256-gcm96"):
        await provider_of(vault).describe(vault.create_key(type="ed25519"))


async def test_key_has_one_arn_for_all_its_names(vault):
    name = vault.create_key()
    for key in (
        name,
        f"alias/{name}",
        f"arn:aws:kms:{name}",
        f"arn:aws:kms:eu-west-1:123456789012:key/{name}",
    ):
        assert await provider_of(vault).describe(key) == ARN + name


async def test_missing_key_is_not_created_with_root_token(vault):
    provider = provider_of(vault)
    existing = vault.create_key()
    for call in (provider.describe("missing"), provider.wrap(f"{ARN}missing", KEY, CONTEXT)):
        with pytest.raises(UnknownKey):
            await call
    names = vault.call("LIST", "transit/keys")["data"]["keys"]
    assert existing in names
    assert "missing" not in names


async def test_key_outside_of_policy_is_unknown(vault):
    with pytest.raises(UnknownKey, match="may not use it"):
        await provider_of(vault, vault.create_token(DOCUMENTED_POLICY)).describe(vault.create_key("other-"))


async def test_missing_permission_is_reported_with_path(vault):
    token = vault.create_token('path "transit/keys/*" { capabilities = ["read"] }')
    name = vault.create_key()
    with pytest.raises(KeyUnavailable, match=f"returned 403 for transit/encrypt/{name}: .*permission denied"):
        await provider_of(vault, token).wrap(ARN + name, KEY, CONTEXT)


@pytest.mark.parametrize(
    ("settings", "message"),
    [({"token": "wrong"}, "rejected the token"), ({"mount": "absent"}, "has no transit engine at absent")],
)
async def test_wrong_setting_is_not_an_unknown_key(vault, settings, message):
    with pytest.raises(KeyUnavailable, match=message) as caught:
        await provider_of(vault, **settings).describe(vault.create_key())
    assert not isinstance(caught.value, UnknownKey)


async def test_engine_at_other_mount_is_used(vault):
    vault.call("POST", "sys/mounts/team/keys", type="transit")
    vault.call("POST", "team/keys/keys/elsewhere", type="aes256-gcm96")
    provider = provider_of(vault, mount="team/keys")
    assert await provider.unwrap("elsewhere", await provider.wrap("elsewhere", KEY, CONTEXT), CONTEXT) == KEY


async def test_https_needs_authority_of_certificate(vault):
    name = vault.create_key()
    assert await provider_of(vault, url=vault.https_url, ca_file=vault.ca_file).describe(name) == ARN + name
    with pytest.raises(KeyUnavailable, match="certificate verify failed"):
        await provider_of(vault, url=vault.https_url).describe(name)
