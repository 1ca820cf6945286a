"""The copy of a large object on another node is written past the page cache too."""

import random

import pytest

from tests.support.cluster.cluster_nodes import running
from tests.support.stored_versions import client
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

ATTEMPTS = 20
REPORT_FLAG = """
from bleepstore_backend_local.blobs import direct_writes

bypass_cache = direct_writes.bypass_cache

def reporting(file):
    print("O_DIRECT is set:", is_set := bypass_cache(file), flush=True)
    return is_set

direct_writes.bypass_cache = reporting
"""


def test_both_copies_of_large_object_are_written_directly(tmp_path):
    data = random.Random(0).randbytes(6_000_001)
    with running(tmp_path, None, prelude=REPORT_FLAG, console={"enabled": False}) as nodes:
        s3 = client(nodes[0], ATTEMPTS)
        s3.create_bucket(Bucket="files")
        s3.put_object(Bucket="files", Key="large", Body=data, ServerSideEncryption="AES256")
        wait_for(lambda: sum(bool(node.log_lines("O_DIRECT is set: True")) for node in nodes) >= 2)
        for node in nodes:
            assert client(node, ATTEMPTS).get_object(Bucket="files", Key="large")["Body"].read() == data
            assert node.log_lines("refuses direct writes") + node.tracebacks == []
