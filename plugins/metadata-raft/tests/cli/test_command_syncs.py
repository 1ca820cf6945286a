"""The data directories that ``cluster join`` and ``cluster export`` create survive a power failure."""

import contextlib
import json
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest
from bleepstore.cli.main import main
from bleepstore_metadata_raft.cli import export, join

from tests.support.synced_files import SyncedFiles


@pytest.fixture
def configuration(tmp_path):
    cluster = {"bind_addr": "127.0.0.1:7001", "peers": ["127.0.0.1:7001"], "secret": "s" * 32}
    file = tmp_path / "node.yaml"
    file.write_text(json.dumps({"metadata": {"engine": "raft"}, "cluster": cluster}))
    return str(file)


def test_join_syncs_its_new_folders(configuration, tmp_path, monkeypatch):
    monkeypatch.setattr(join, "_check", AsyncMock())
    directory = tmp_path / "new/nested/data"
    synced = SyncedFiles(monkeypatch, tmp_path)
    assert main(["cluster", "join", str(directory), "--config", configuration]) == 0
    assert synced.read(directory / "metadata.db-node")


def test_export_syncs_its_new_folders(configuration, tmp_path, monkeypatch):
    monkeypatch.setattr(export, "client_of", lambda _: contextlib.nullcontext((Mock(), ())))
    monkeypatch.setattr(export, "status_in_service", AsyncMock(return_value=SimpleNamespace(serving=[])))
    monkeypatch.setattr(export, "fetch_copy", AsyncMock(side_effect=KeyboardInterrupt))
    directory = tmp_path / "new/nested/data"
    synced = SyncedFiles(monkeypatch, tmp_path)
    main(["cluster", "export", str(directory), "--config", configuration])
    assert synced.exists(directory)
