"""A cluster of three nodes, as ``bleepstore cluster dev`` starts it."""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.exceptions import ClientError

from tests.support.ports import free_port
from tests.support.waiting import wait_for

TIMEOUT = 180.0


def client(
    url: str, service: str = "s3", access_key: str = "bleepstore", secret_key: str = "bleepstore-secret"
) -> Any:
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret_key}
    return boto3.client(service, endpoint_url=url, region_name="us-east-1", **keys)


def check_user_of_one_node_on_another(one: str, other: str) -> None:
    """A user that was created on one node can read from another, after that has applied the command."""
    iam = client(one, "iam")
    iam.create_user(UserName="alice")
    iam.attach_user_policy(UserName="alice", PolicyArn="arn:aws:iam::aws:policy/read-only")
    key = iam.create_access_key(UserName="alice")["AccessKey"]
    alice = client(other, "s3", key["AccessKeyId"], key["SecretAccessKey"])

    def read_as_alice() -> Any:
        try:
            return alice.get_object(Bucket="bucket", Key="key")
        except ClientError as error:
            if error.response["Error"]["Code"] != "InvalidAccessKeyId":
                raise
            return None

    assert wait_for(read_as_alice, "the new key on the other node")["Body"].read() == b"bytes"


def read_until(process: subprocess.Popen[str], condition: Callable[[str], Any]) -> str:
    assert process.stdout is not None
    text = ""
    while not condition(text):
        line = process.stdout.readline()
        assert line, f"it ended:\n{text}"
        text += line
    return text


@pytest.mark.timeout(TIMEOUT)
def test_cluster_dev_starts_and_stops_nodes_of_one_store(tmp_path: Path) -> None:
    command = (
        sys.executable,
        "-m",
        "bleepstore",
        "cluster",
        "dev",
        str(tmp_path / "try"),
        "--port",
        str(free_port()),
    )
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            text = read_until(process, lambda text: text.count("in service") == 3)
            urls = sorted(set(re.findall(r"http://\S+:\d+", text)))
            clients = [client(url) for url in urls]
            clients[0].create_bucket(Bucket="bucket")
            clients[1].put_object(Bucket="bucket", Key="key", Body=b"bytes")
            assert clients[2].get_object(Bucket="bucket", Key="key")["Body"].read() == b"bytes"
            check_user_of_one_node_on_another(urls[0], urls[2])
            victim = int(re.findall(r"node-2 .* pid (\d+) .* in service", text)[0])
            os.kill(victim, signal.SIGKILL)
            again = read_until(process, lambda text: re.search("node-2 .* in service", text))
        finally:
            process.send_signal(signal.SIGINT)
            process.wait(TIMEOUT)
        assert process.returncode == 0
    pids = {int(pid) for pid in re.findall(r"pid (\d+)", text + again)}
    assert len(pids) == 4
    for pid in pids:
        with pytest.raises(ProcessLookupError):
            os.kill(pid, 0)
