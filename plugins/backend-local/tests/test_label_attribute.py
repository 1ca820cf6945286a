"""Labels in extended attributes: they follow their files, and never fail a write."""

import errno
import os
import secrets
from pathlib import Path

import pytest
from bleepstore.storage import MAX_LABEL, Blob, ForwardingBackend, StorageBackend, Target
from bleepstore.testing.storage import STORE
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.blobs import label_attribute
from bleepstore_backup.folder import copy_file

pytestmark = pytest.mark.anyio


async def write(storage: StorageBackend, label: bytes) -> Blob:
    staged = await storage.stage(secrets.token_hex(16), target=Target(bucket="b", key="k", label=label))
    blob = await staged.publish_whole(b"data", lambda: None)
    await staged.settle()
    return blob


async def gauge(storage: StorageBackend) -> float:
    return next(measure.value for measure in await storage.measures() if measure.name == "labels")


async def test_longest_label_is_kept_through_a_wrapper(storage):
    wrapper = ForwardingBackend(storage)
    label = os.urandom(MAX_LABEL)
    assert wrapper.keeps_labels
    assert await wrapper.read_label((await write(wrapper, label)).name) == label
    assert await gauge(wrapper) == 1


async def test_label_of_another_blob_and_of_a_missing_file_is_none(storage):
    first = await write(storage, b"first")
    second = await write(storage, b"second")
    storage.path(first.name).replace(storage.path(second.name))
    assert await storage.read_label(first.name) is None
    assert await storage.read_label(second.name) is None


async def test_copy_for_a_backup_keeps_the_label(storage, tmp_path: Path):
    blob = await write(storage, b"label")
    copy_file(storage.path(blob.name), tmp_path / "copy")
    assert label_attribute.read_label(tmp_path / "copy", blob.name) == b"label"


@pytest.mark.parametrize("number", [errno.ENOTSUP, errno.ENOSPC])
async def test_refused_label_fails_no_write_and_warns_once(storage, read, monkeypatch, caplog, number):
    def refuse(*_: object) -> None:
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(label_attribute, "_set", refuse)
    for _ in range(2):
        assert await read(await write(storage, b"label")) == b"data"
    (warning,) = caplog.messages
    assert os.strerror(number) in warning
    assert await gauge(storage) == 0


async def test_labels_can_be_turned_off(root):
    storage = LocalBackend(root, durable=False, labels=False)
    await storage.start(STORE, fresh=True)
    try:
        assert await storage.read_label((await write(storage, b"label")).name) is None
        assert await gauge(storage) == 0
    finally:
        await storage.stop()
