"""Runs the tests of the contract with a folder, and the tests for plugins."""

import tempfile
from pathlib import Path

import pytest
from bleepstore.storage import Capabilities, Layout
from bleepstore.testing.native_storage import NativeStorageKit
from bleepstore.testing.plugin_hygiene import PluginHygiene
from bleepstore_backend_files.backend import FilesBackend
from bleepstore_backend_files.settings import FilesSettings


class TestFilesBackend(NativeStorageKit):
    capabilities = Capabilities(layout=Layout.NATIVE, inline=False)
    nests_keys = False
    """A name in a folder is either a file or a folder."""

    @pytest.fixture
    def make_backend(self, tmp_path):
        for name in ("share", "state"):
            (tmp_path / name).mkdir()
        return lambda: FilesBackend(FilesSettings(path=tmp_path / "share"), tmp_path / "state")

    def traces(self, storage):
        """All files except the mark. The kit compares files, and the folder of drafts stays."""
        return [
            str(path)
            for path in Path(storage.place).glob("*/**/*")
            if path.is_file() and path.name not in ("store", "lock")
        ]


class TestPlugin(PluginHygiene):
    name = "files"

    def section(self, spec):
        return FilesSettings(path=Path(tempfile.gettempdir(), "never-opened"))
