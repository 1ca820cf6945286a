"""``undo --snapshot`` is run again after the server or the command was killed."""

import json

import pytest

from tests.features.snapshots.snapshot_scene import command, snapshot_names, take
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Wire

KEYS = [str(number) for number in range(10)]
HOLD_SECOND_HALF = """
import asyncio, os
from bleepstore_features.undo.snapshot_undo import SnapshotUndo

async def _change(self, change, original=SnapshotUndo._change):
    while change.key >= "5" and os.path.exists({path!r}):
        await asyncio.sleep(0.01)
    await original(self, change)

SnapshotUndo._change = _change
"""


@pytest.mark.parametrize(
    ("killed", "has_versions"), [("server", False), ("command", False), ("command", True)]
)
def test_printed_way_back_returns_all_objects(tmp_path, killed, has_versions):
    held = tmp_path / "held"
    held.touch()
    server = ServerProcess(tmp_path, prelude=HOLD_SECOND_HALF.format(path=str(held)))
    try:
        bucket = server.start().bucket()
        if has_versions:
            server.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        take(server, bucket)
        for key in KEYS:
            server.s3.put_object(Bucket=bucket, Key=key)
        wire = Wire(server)
        body = json.dumps({"prefix": "", "dry_run": False}).encode()
        path = f"/_bleepstore/v1/buckets/{bucket}/snapshots/monday/restore"
        with wire.connect() as connection:
            connection.send(request_bytes("POST", path, wire.signed("POST", path, body).headers, body))
            wait_for(lambda: server.keys(bucket) == KEYS[5:])
            if killed == "server":
                server.kill()
        if killed == "server":
            held.unlink()
            server.start()
        else:
            assert server.keys(bucket) == KEYS[5:]  # the server has now seen the closed connection
            held.unlink()
            wait_for(lambda: server.log_lines("restored snapshot"))
        printed = command(server, "undo", bucket, "--snapshot", "monday")
        way_back = printed.partition("to undo this, use ")[2].split()
        assert server.keys(bucket) == []
        assert snapshot_names(server, bucket)[1:] == ([] if has_versions else [way_back[1]])
        command(server, "undo", bucket, *way_back)
        assert server.keys(bucket) == KEYS
    finally:
        server.kill()
