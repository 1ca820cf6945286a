"""A finished export survives a power failure."""

import os

from bleepstore_transfer.tree_index import IndexWriter


def test_export_syncs_all_files_after_the_last_line_of_its_index(tmp_path, monkeypatch):
    path = tmp_path / "index"
    synced = []
    monkeypatch.setattr(os, "sync", lambda: synced.append(path.read_bytes()))
    with IndexWriter(path) as index:
        index.add('{"path":"photo"}')
    assert synced == [b'{"path":"photo"}\n']
