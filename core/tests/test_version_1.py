"""Code for version 1 of the contracts: arguments, attributes and helpers that have another form today."""

import dataclasses

import pytest
from bleepstore import commands, exchange, settings
from bleepstore.metadata import Attributes, Checksum, ObjectProperties, ObjectRecord, UploadRecord
from bleepstore.native_calls import PATIENCE
from bleepstore.operations import Clash, Operation, OperationTable
from bleepstore.storage.native import NativeBackend
from bleepstore.testing.memory import MemoryBackend
from bleepstore.testing.memory_native import NativeMemoryBackend
from bleepstore.testing.native_storage import NativeStorageKit
from bleepstore.testing.storage import STORE, StorageKit

pytestmark = pytest.mark.anyio
OWNED = {"owner": "o", "attributes": Attributes(storage_class="COLD"), "acl": b"acl", "tags": b"tags"}


@pytest.mark.parametrize(
    "kind", [ObjectRecord, UploadRecord, commands.CommitObject, commands.CopyObject, commands.CreateUpload]
)
def test_record_is_made_and_read_by_single_properties(kind):
    others = {
        field.name: None
        for field in dataclasses.fields(kind)
        if field.default is field.default_factory is dataclasses.MISSING and field.name != "properties"
    }
    record = kind(**others, **OWNED)
    assert record == kind(**others, properties=ObjectProperties(**OWNED))
    assert {name: getattr(record, name) for name in OWNED} == OWNED


def test_checksum_of_a_body_is_a_pair():
    algorithm, value = Checksum(algorithm="CRC32", value="AAAAAA==")
    assert algorithm == "CRC32"
    assert value == "AAAAAA=="


def test_settings_have_the_cluster_section():
    section = settings.ClusterSettings(node_id="a")
    assert settings.Settings().cluster.peers == ()
    assert settings.Settings(sections={"cluster": section}).cluster is section


def test_exchange_has_the_names_of_who_asks():
    assert exchange.Identity() == exchange.ANONYMOUS
    assert exchange.Account(id="a", display_name="A").id == "a"
    assert isinstance(exchange.ChunkSigner, type)


def test_services_need_no_object_store():
    given = dict.fromkeys(
        ("settings", "accounts", "metadata", "authenticators", "authorizers", "clock", "new_id")
    )
    assert exchange.Services(**given, storage=MemoryBackend()).gateway is None


def test_constants_and_errors_have_their_names():
    assert PATIENCE > 0
    row = Operation(name="X", method="GET", scope=None, permission=None)
    with pytest.raises(Clash):
        OperationTable([row, row])


async def test_storage_kit_takes_names_of_blobs():
    kit = StorageKit()
    storage = MemoryBackend()
    await storage.start(STORE, fresh=True)
    assert (await kit.put(storage, "first", b"a", b"b")).name == "first"
    staged = await kit.stage(storage, "second", size=0)
    assert staged.name == "second"
    await staged.discard()


async def test_native_storage_kit_takes_names_of_blobs():
    kit = NativeStorageKit()
    native = NativeMemoryBackend()
    assert isinstance(native, NativeBackend)
    await native.start(STORE, fresh=True)
    assert (await kit.put_target(native, "name", kit.target("k"), b"a")).size == 1
    upload = await kit.begin(native, "name", kit.target("k"))
    assert (await kit.put_part(native, upload, 1, "name", b"abc")).blob.size == 3
