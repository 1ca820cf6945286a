"""A node or a worker fails while it writes to the cloud. The others serve its keys at once.

A proxy between the servers and the cloud holds back these writes, or the responses to them.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from botocore import UNSIGNED
from botocore.exceptions import ClientError

from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.emulators import aws, azurite
from tests.support.emulators.faulty_http import Faults, Request, faulty, silent
from tests.support.emulators.upstreams import UPSTREAMS, server_of
from tests.support.patient_clients import waiting_for_service
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.system

QUERY = {
    "Expression": "SELECT * FROM S3Object",
    "ExpressionType": "SQL",
    "InputSerialization": {"CSV": {}},
    "OutputSerialization": {"CSV": {}},
}


class HeldWrite:
    """The next write of a key to the cloud. The node gets no response."""

    def __init__(self, proxy: Faults, key: str, method: str = "PUT") -> None:
        self.request: Request | None = None
        proxy.arm(self._hold, method=method, target=f"bucket/{key}")

    def _hold(self, request: Request) -> None:
        self.request = request
        silent(request)

    def arrive(self) -> None:
        """Pass the write on to the cloud."""
        assert self.request is not None
        status, _, _ = self.request.forward()
        assert status in (200, 204)


@contextmanager
def cluster(directory: Path, cloud: str, **options: Any) -> Iterator[tuple[list[Node], Faults]]:
    """Three nodes, and the proxy in front of their cloud."""
    with UPSTREAMS[cloud](directory / "upstream") as upstream:
        section: Any = upstream.storage["aws"]
        with faulty(section["endpoint_url"]) as proxy:
            storage = {"backend": "aws", "aws": {**section, "endpoint_url": proxy.endpoint}}
            with running(directory, None, storage=storage, environ=upstream.environ, **options) as nodes:
                s3 = client(nodes[0])
                s3.create_bucket(Bucket="bucket", ObjectOwnership="ObjectWriter")
                s3.delete_public_access_block(Bucket="bucket")
                yield nodes, proxy


def single_attempts(server: ServerProcess, **config: Any) -> Any:
    """A client that does not hide a 503 by another attempt."""
    return aws.Endpoint(server.url, 0).client(retries={"total_max_attempts": 1}, **config)


def read(s3: Any, key: str, **options: Any) -> bytes | str:
    """The bytes of an object, or the error code."""
    try:
        return bytes(s3.get_object(Bucket="bucket", Key=key, **options)["Body"].read())
    except ClientError as error:
        return str(error.response["Error"]["Code"])


def test_keys_of_a_killed_node_are_read_with_the_acl_of_their_bytes(tmp_path: Path) -> None:
    """The killed node has the last release, so its intents are also those of a rolling upgrade."""
    code = environment_of(LAST_RELEASE, tmp_path / "release")
    with (
        cluster(tmp_path, "aws(bleepstore)", codes=[code]) as ((killed, second, third), proxy),
        ThreadPoolExecutor(8) as threads,
    ):
        writer = waiting_for_service(single_attempts(killed))
        owner = waiting_for_service(single_attempts(second))
        anonymous = waiting_for_service(single_attempts(third, signature_version=UNSIGNED))
        keys = ["read", "anonymous", "source", "queried", "late"]
        for key in (*keys, "deleted"):
            killed.s3.put_object(Bucket="bucket", Key=key, Body=b"old\n", ACL="public-read")

        held = {key: HeldWrite(proxy, key) for key in keys}
        held["deleted"] = HeldWrite(proxy, "deleted", "DELETE")
        for key in keys:
            threads.submit(writer.put_object, Bucket="bucket", Key=key, Body=b"secret\n")
        threads.submit(writer.delete_object, Bucket="bucket", Key="deleted")
        wait_for(lambda: all(write.request for write in held.values()))
        killed.kill()
        for key in held.keys() - {"late"}:
            held[key].arrive()
        assert read(anonymous, "late") == b"old\n"
        client(second).put_object(Bucket="bucket", Key="other")  # waits for an election

        assert read(owner, "read", Range="bytes=0-2") == b"sec"
        assert read(anonymous, "anonymous") == "AccessDenied"
        assert read(owner, "deleted") == "NoSuchKey"
        owner.copy_object(Bucket="bucket", Key="copy", CopySource="bucket/source")
        assert read(owner, "copy") == b"secret\n"
        events = owner.select_object_content(Bucket="bucket", Key="queried", **QUERY)["Payload"]
        assert b"".join(event["Records"]["Payload"] for event in events if "Records" in event) == b"secret\n"

        # No read has released the intent of the write that was still on its way.
        assert read(anonymous, "late") == b"old\n"
        held["late"].arrive()
        assert read(anonymous, "late") == "AccessDenied"
        assert read(owner, "late") == b"secret\n"

        # A completed intent no longer blocks writes.
        owner.put_object(Bucket="bucket", Key="late", Body=b"later")
        assert not second.tracebacks + third.tracebacks


@pytest.mark.full
@pytest.mark.parametrize(("cloud", "method"), [("gcp(strict)", "POST"), ("azure(azurite)", "PUT")])
def test_read_completes_the_write_of_a_worker_that_waits_for_the_cloud(
    tmp_path: Path, cloud: str, method: str
) -> None:
    arrived = threading.Event()
    released = threading.Event()

    def delay_response(request: Request) -> None:
        response = request.forward()
        arrived.set()
        released.wait(PATIENCE)
        request.answer(*response)

    with UPSTREAMS[cloud](tmp_path / "upstream") as upstream, ThreadPoolExecutor(1) as threads:
        backend = str(upstream.storage["backend"])
        section: Any = upstream.storage[backend]
        with faulty(section["endpoint"]) as proxy:
            storage = {"backend": backend, backend: {**section, "endpoint": proxy.endpoint}}
            environ = dict.fromkeys(upstream.environ, azurite.connection_string(proxy.endpoint))
            server = server_of(
                cloud, tmp_path / "gateway", replace(upstream, storage=storage, environ=environ)
            )
            server.workers = 2
            try:
                s3 = single_attempts(server.start())
                s3.create_bucket(Bucket="bucket")
                s3.put_object(Bucket="bucket", Key="key", Body=b"old")
                proxy.arm(delay_response, method=method)
                write = threads.submit(s3.put_object, Bucket="bucket", Key="key", Body=b"new", Tagging="a=b")
                assert arrived.wait(PATIENCE)
                response = s3.get_object(Bucket="bucket", Key="key")
                assert response["Body"].read() == b"new"
                assert response["TagCount"] == 1
                released.set()
                assert write.result()["ETag"] == response["ETag"]
            finally:
                released.set()
                server.kill()
