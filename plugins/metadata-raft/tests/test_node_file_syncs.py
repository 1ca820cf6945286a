"""A node knows its identity and its role after a power failure."""

from bleepstore_metadata_raft.membership.node_identity import identity
from bleepstore_metadata_raft.replication.log_role import LogRole, record_role, role_path

from tests.support.synced_files import SyncedFiles


def test_identity_is_durable(tmp_path, monkeypatch):
    path = tmp_path / "identity"
    synced = SyncedFiles(monkeypatch, tmp_path)
    identity(path, "node")
    assert synced.read(path) == path.read_bytes()


def test_log_role_is_durable(tmp_path, monkeypatch):
    database = tmp_path / "metadata.db"
    synced = SyncedFiles(monkeypatch, tmp_path)
    record_role(database, LogRole.KEEPER)
    assert synced.read(role_path(database)) == b"keeper\n"
