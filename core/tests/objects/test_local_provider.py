"""The provider ``local`` keeps the contract of key providers."""

from contextlib import contextmanager

import pytest
from bleepstore.objects.encryption.root_keys import LocalProvider, new_key
from bleepstore.settings import EncryptionSettings
from bleepstore.testing.key_providers import KeyProviderKit
from bleepstore_upkeep.keys.key_create import write_key_file

ROOT_KEY = new_key()


class TestLocal(KeyProviderKit):
    secrets = (ROOT_KEY,)

    @pytest.fixture
    def file(self, tmp_path):
        write_key_file(tmp_path / "root.key", ROOT_KEY, replace=False)
        return tmp_path / "root.key"

    @pytest.fixture
    def keys(self):
        return "first", "alias/second"

    @pytest.fixture
    def make_provider(self, file, keys):
        return lambda: LocalProvider(EncryptionSettings(root_key_file=file, kms_keys=keys))

    @pytest.fixture
    def outage(self, file):
        @contextmanager
        def without_file():
            moved = file.rename(file.with_name("moved"))
            yield
            moved.rename(file)

        return without_file
