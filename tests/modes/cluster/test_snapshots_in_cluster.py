"""Snapshots and forks are alike on all nodes, survive the loss of a node, and wait for the last upgrade."""

from itertools import islice

import pytest
from bleepstore.client.blocking import Refusal
from bleepstore.terminal import CommandFailed

from tests.support.changing_buckets import (
    SOURCE,
    begin,
    changes,
    contents,
    fill,
    pausing,
    wait_until_copied,
    wait_until_paused,
)
from tests.support.cluster.cluster_commands import PATIENCE, node_id, wait_until_green, wait_until_upgraded
from tests.support.cluster.cluster_nodes import client, running
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

ROWS = {"buckets", "current", "blobs", "segments", "parts", "bucket_copies", "copied_keys"}
"""The tables that are compared."""


def begin_when_agreed(node, kind, name):
    """The first copy is refused until all nodes have agreed on the feature level."""

    def has_begun():
        try:
            begin(node, kind, name)
        except CommandFailed:
            return bool(node.rows(f"SELECT 1 FROM buckets WHERE name GLOB '*{name}*'"))
        return True

    wait_for(has_begun, f"the beginning of {name}", PATIENCE)


def wait_until_alike(nodes):
    def are_alike():
        first, *others = (node.tables() for node in nodes)
        return all(first[name] == other[name] for name in ROWS for other in others)

    wait_for(are_alike, "equal rows", PATIENCE)


@pytest.mark.parametrize("lost", ["leader of the log", "node with the tasks"])
def test_copies_are_exact_on_all_nodes_after_one_was_killed(tmp_path, lost):
    (pause := tmp_path / "pause").touch()
    with running(tmp_path, None, prelude=pausing(pause)) as nodes:
        before = fill(client(nodes[0]))
        begin_when_agreed(nodes[1], "snapshots", "monday")
        begin_when_agreed(nodes[2], "forks", "trial")
        wait_until_paused(nodes[0], 2)
        *_, objects = islice(changes(client(nodes[0]), before), 5)

        killed = max(nodes, key=lambda node: node.elected) if "leader" in lost else min(nodes, key=node_id)
        killed.kill()
        survivor = next(node for node in nodes if node is not killed)
        *_, objects = islice(changes(client(survivor), objects), 7)
        pause.unlink()
        wait_until_copied(survivor, 2)

        killed.start()
        wait_until_green(killed)
        wait_until_alike(nodes)
        for node in nodes:
            assert contents(node, SOURCE, "monday") == contents(node, "trial") == before
            assert contents(node, SOURCE) == objects
        assert [node.tracebacks for node in nodes] == [[]] * 3


def test_copies_are_refused_until_the_last_node_is_upgraded(tmp_path):
    with running(tmp_path, None, known_levels=[16]) as nodes:
        old = nodes[0]
        s3 = client(nodes[1])
        objects = fill(s3)
        for kind in ("snapshots", "forks"):
            with pytest.raises(Refusal, match="older release") as caught:
                begin(nodes[1], kind, "early")
            assert caught.value.status == 503

        objects |= upload_and_rename(s3)
        wait_until_alike(nodes)
        assert old.rows("SELECT name FROM buckets") == [(SOURCE,)]
        assert all(node.rows("SELECT feature_level FROM state")[0][0] < 18 for node in nodes)

        old.stop()
        old.known_level = None
        old.start()
        begin_when_agreed(nodes[1], "snapshots", "monday")
        wait_until_copied(old, 1)
        wait_until_upgraded(old)
        assert contents(old, SOURCE, "monday") == objects
        assert [node.tracebacks for node in nodes] == [[]] * 3


def upload_and_rename(s3):
    """The old node must count the references of renamed objects alike. Returns the new objects."""
    large = bytes(5 * 1024 * 1024)
    objects = {"empty": [b""], "small": [b"small"], "parts": [large, b""], "empty-part": [b""]}
    for key, pieces in objects.items():
        place = {"Bucket": SOURCE, "Key": f"old-{key}"}
        if "part" not in key:
            s3.put_object(**place, Body=pieces[0])
        else:
            place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
            parts = [
                {"PartNumber": number, "ETag": s3.upload_part(**place, PartNumber=number, Body=piece)["ETag"]}
                for number, piece in enumerate(pieces, 1)
            ]
            s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})
        s3.rename_object(Bucket=SOURCE, Key=key, RenameSource=f"{SOURCE}/old-{key}")
    return {key: b"".join(pieces) for key, pieces in objects.items()}
