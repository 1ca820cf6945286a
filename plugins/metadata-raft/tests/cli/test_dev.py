"""``bleepstore cluster dev``."""

from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml
from bleepstore.cli.main import main
from bleepstore_metadata_raft.cli import dev
from bleepstore_metadata_raft.cli.dev import INTERNAL, _free_ports


def test_cluster_dev_with_other_number_of_nodes_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "node-1.yaml").write_text("")
    assert main(["cluster", "dev", str(tmp_path), "-n", "2"]) == 2
    assert "was created with -n 1" in capsys.readouterr().err


def test_ports_in_use_are_skipped() -> None:
    first = _free_ports(22000, 2)
    with ExitStack() as taken:
        taken.enter_context(dev.socket.create_server(("127.0.0.1", first + INTERNAL + 5)))
        assert _free_ports(first, 2) > first


def test_nodes_have_one_secret_and_know_each_other(tmp_path: Path) -> None:
    nodes = [yaml.safe_load(path.read_text()) for path in dev._make_nodes(tmp_path / "new", 3, 23000)]
    assert len({node["cluster"]["secret"] for node in nodes}) == 1
    assert [node["cluster"]["bind_addr"] for node in nodes] == nodes[0]["cluster"]["peers"]
    assert {node["auth"]["key_file"] for node in nodes} == {"users.key"}
    assert (tmp_path / "new/users.key").stat().st_mode & 0o077 == 0
    assert (tmp_path / "new/node-1.yaml").stat().st_mode & 0o077 == 0
