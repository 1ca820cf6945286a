"""No node replaces an intact object with bytes that are damaged on another node."""

import pytest

from tests.faults.status.test_known_damage import DATA, flip
from tests.support.cluster.cluster_nodes import client, running
from tests.support.commands import run_command
from tests.support.encryption import MIB, content, refused
from tests.support.status_client import status

pytestmark = [pytest.mark.system, pytest.mark.ci]

TARGET = {"Bucket": "bucket", "Key": "target"}


def test_part_that_a_scrub_of_another_node_found_damaged_is_refused(tmp_path):
    with running(tmp_path, None, storage={"replicas": 1, "sync": 1}) as nodes:
        s3 = client(nodes[0])
        s3.create_bucket(Bucket="bucket")
        s3.put_object(**TARGET, Body=b"intact")
        upload = TARGET | {"UploadId": s3.create_multipart_upload(**TARGET)["UploadId"]}
        etag = s3.upload_part(**upload, PartNumber=1, Body=content(MIB))["ETag"]
        (holder,) = (node for node in nodes if node.files())
        other = next(node for node in nodes if node is not holder)

        (file,) = holder.data.glob("objects/blobs/*/*")
        with file.open("r+b") as opened:
            opened.write(b"damage")
        assert run_command("scrub", holder.data, "--config", holder.configure()).returncode == 1
        assert not status(other)["safe"]  # it asks the other nodes now, instead of within 10 seconds

        parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
        with refused(400, "InvalidPart"):
            client(other).complete_multipart_upload(**upload, MultipartUpload=parts)
        assert s3.get_object(**TARGET)["Body"].read() == b"intact"


def test_source_replaces_an_object_only_if_one_of_its_copies_is_intact(tmp_path):
    with running(tmp_path, None, storage={"replicas": 2, "sync": 2}) as nodes:
        s3 = client(nodes[0])
        s3.create_bucket(Bucket="bucket")
        s3.put_object(**TARGET, Body=b"intact")

        def put_damaged(key, copies):
            before = set(tmp_path.glob("node-*/data/objects/blobs/*/*"))
            s3.put_object(Bucket="bucket", Key=key, Body=DATA, ChecksumAlgorithm="CRC64NVME")
            files = sorted(set(tmp_path.glob("node-*/data/objects/blobs/*/*")) - before)
            for file in files[:copies]:
                flip(file)

        # Each attempt has a new source, whose damage no read has found.
        for number, node in enumerate(nodes):
            put_damaged(f"copied-{number}", copies=2)
            with refused(500, "InternalError"):
                node.s3.copy_object(**TARGET, CopySource=f"bucket/copied-{number}")
            put_damaged(f"renamed-{number}", copies=2)
            with refused(500, "InternalError"):
                node.s3.rename_object(**TARGET, RenameSource=f"renamed-{number}")
        assert s3.get_object(**TARGET)["Body"].read() == b"intact"

        for number, node in enumerate(nodes):
            put_damaged(f"half-{number}", copies=1)
            client(node).copy_object(**TARGET, CopySource=f"bucket/half-{number}")
            assert s3.get_object(**TARGET)["Body"].read() == DATA
