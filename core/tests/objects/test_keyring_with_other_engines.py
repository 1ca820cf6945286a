"""The keyring with engines that are behind a cluster, or that have no ``iam_seq``."""

from __future__ import annotations

import secrets
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import DataKey
from bleepstore.objects.encryption.keyring import Keyring
from bleepstore.objects.encryption.root_keys import new_key
from bleepstore.settings import EncryptionSettings
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore_upkeep.keys.key_create import write_key_file

pytestmark = pytest.mark.anyio


class Engine(SqliteEngine):
    is_behind = False
    """Whether it lacks the last data key until it waits for the log."""

    @property
    def iam_seq(self) -> Any:
        return None

    async def current(self) -> None:
        self.is_behind = False

    async def data_keys(self) -> Sequence[DataKey]:
        keys = await super().data_keys()
        return keys[:-1] if self.is_behind else keys


@pytest.fixture
async def engine(tmp_path: Path) -> AsyncIterator[Engine]:
    engine = Engine(tmp_path / "metadata.db", durable=False)
    await engine.start()
    yield engine
    await engine.stop()


def keyring_of(engine: Engine, root_key_file: Path | None = None) -> Keyring:
    settings = EncryptionSettings(root_key_file=root_key_file)
    return Keyring(engine, settings, {}, lambda: 1, lambda: secrets.token_hex(16))


async def test_rotate_without_iam_seq_changes_the_key_of_other_processes(engine: Engine) -> None:
    keyring = keyring_of(engine)
    before = await keyring.current("")
    await keyring_of(engine).rotate()
    assert await keyring.current("") != before


async def test_rotate_on_a_node_that_is_behind_wraps_all_keys(engine: Engine, tmp_path: Path) -> None:
    file = tmp_path / "root.key"
    old = new_key()
    new = new_key()
    write_key_file(file, old, replace=False)
    keyring = keyring_of(engine, file)
    key_ids = [await keyring.current(kms_key) for kms_key in ("", "arn")]
    expected = [await keyring.secret(key_id) for key_id in key_ids]

    file.write_text(f"{new}\n{old}")
    engine.is_behind = True
    await keyring.rotate()
    engine.is_behind = False

    file.write_text(new)
    with_new_root_key = [await keyring_of(engine, file).secret(key_id) for key_id in key_ids]
    assert with_new_root_key == expected
