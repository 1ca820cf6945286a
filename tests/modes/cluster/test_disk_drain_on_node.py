"""The mover works under the storage wrapper of a cluster."""

from __future__ import annotations

import os
from contextlib import closing
from pathlib import Path

import pytest

from tests.support.cluster.cluster_commands import wait_until_green
from tests.support.cluster.cluster_nodes import client, running
from tests.support.commands import run_command

pytestmark = [pytest.mark.system, pytest.mark.full]


def test_drain_of_a_nodes_first_disk_keeps_all_its_copies(tmp_path: Path) -> None:
    body = os.urandom(200_000)
    keys = [f"key{number}" for number in range(12)]
    with running(tmp_path, None, count=3) as nodes:
        node = nodes[0]
        disk = tmp_path / "second"
        with closing(client(node)) as s3:
            s3.create_bucket(Bucket="photos")
            for key in keys:
                s3.put_object(Bucket="photos", Key=key, Body=body)
        wait_until_green(node)
        names = {Path(path).name for path in node.files()}
        disk.mkdir()
        data = node.directory / "data"
        for action, folder in (("add", disk), ("drain", data / "objects")):
            result = run_command("disks", action, data, folder, "--config", node.configure())
            assert result.returncode == 0, result.stderr
        assert "is drained" in node.log.read_text()
        assert node.files() == []
        assert {path.name for path in disk.glob("blobs/*/*")} == names
        with closing(client(node)) as s3:
            assert all(s3.get_object(Bucket="photos", Key=key)["Body"].read() == body for key in keys)
