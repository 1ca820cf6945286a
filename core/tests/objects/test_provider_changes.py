"""The keyring while the provider, the root key or the target of an alias changes."""

from uuid import uuid4

import pytest
from bleepstore.kms import KeyProvider, UnknownKey, key_arn, key_name
from bleepstore.objects.encryption.keyring import Keyring
from bleepstore.objects.encryption.root_keys import new_key
from bleepstore.secret import Secret
from bleepstore.settings import EncryptionSettings
from bleepstore.sqlite.engine import SqliteEngine

pytestmark = pytest.mark.anyio


class Service(KeyProvider):
    """A provider with the keys ``one`` and ``two``, and the alias ``root``. It does not encrypt."""

    def __init__(self):
        self.names = {"one": "one", "two": "two", "root": "one"}

    async def describe(self, key):
        if key_name(key) not in self.names:
            raise UnknownKey(key)
        return key_arn(self.names[key_name(key)])

    async def wrap(self, arn, secret, context):
        await self.describe(arn)
        return secret

    async def unwrap(self, arn, wrapped, context):
        await self.describe(arn)
        return wrapped


@pytest.fixture
async def metadata(tmp_path):
    engine = SqliteEngine(tmp_path / "metadata.db", durable=False)
    await engine.start()
    yield engine
    await engine.stop()


@pytest.fixture
def service():
    return Service()


@pytest.fixture
def process(metadata, service):
    """``process(SETTING=...)``: the keyring of one more process."""
    providers = {"service": lambda: service}
    return lambda **settings: Keyring(
        metadata, EncryptionSettings(**settings), providers, lambda: 0, lambda: uuid4().hex
    )


async def wrapping_keys(metadata):
    return [key.provider_key for key in await metadata.data_keys()]


async def test_processes_with_different_root_keys_create_one_generation_each(metadata, process):
    """This happens in a cluster whose nodes are restarted one after another."""
    old = {"kms": "service", "root_key": Secret(new_key())}
    nodes = process(**old), process(**old, root_kms_key="one")
    for node in nodes * 5:
        await node.current("")
    assert await wrapping_keys(metadata) == ["", key_arn("one")]


async def test_server_does_not_return_to_old_target_of_root_alias_after_rotate(metadata, process, service):
    server = process(kms="service", root_kms_key="alias/root")
    await server.current("")

    service.names["root"] = "two"
    await process(kms="service", root_kms_key="alias/root").rotate()
    await server.current("")

    assert await wrapping_keys(metadata) == [key_arn("two")] * 2


async def test_root_key_protects_local_kms_key_that_new_provider_lacks(metadata, process):
    server = process()
    local_kms_key = await server.kms_key(None)
    key_ids = [await server.current(local_kms_key), await server.current("")]
    secrets = [await server.secret(key_id) for key_id in key_ids]

    server = process(kms="service", root_kms_key="one")
    await server.protect()
    assert set(await wrapping_keys(metadata)) == {key_arn("one")}

    _, failed = await server.rotate()
    assert failed == []
    assert [await server.secret(key_id) for key_id in key_ids] == secrets


async def test_root_key_does_not_replace_deleted_kms_key(metadata, process, service):
    await process(kms="service", root_kms_key="one").current(key_arn("two"))
    del service.names["two"]
    _, failed = await process(kms="service", root_kms_key="one").rotate()
    assert len(failed) == 2
    assert await wrapping_keys(metadata) == [key_arn("two")]
