"""The examples of AWS CLI for notifications, run by the program itself against a server with a webhook."""

from __future__ import annotations

import json
import re
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from queue import Queue
from typing import Any

import pytest

from tests.support.aws_cli import AwsCli, example_text
from tests.support.server import ServerProcess
from tests.support.warm_program import warm_program

pytestmark = [pytest.mark.system, pytest.mark.full]

ARN = "arn:aws:sns:us-west-2:123456789012:s3-notification-topic"
BUCKET = "photos"

Messages = Queue[dict[str, Any]]


@pytest.fixture(scope="module")
def webhook() -> Iterator[tuple[str, Messages]]:
    """The URL of a webhook, and the messages that it receives."""
    messages: Messages = Queue()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            if body := self.rfile.read(int(self.headers.get("Content-Length", 0))):
                messages.put(json.loads(body))
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        do_GET = do_HEAD = do_POST

        def log_message(self, *_: object) -> None: ...

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        yield f"http://127.0.0.1:{server.server_port}/", messages
        server.shutdown()
        thread.join()


@pytest.fixture(scope="module")
def server(
    tmp_path_factory: pytest.TempPathFactory, webhook: tuple[str, Messages]
) -> Iterator[ServerProcess]:
    targets = {"topic": {"type": "webhook", "url": webhook[0], "arn": ARN}}
    server = ServerProcess(
        tmp_path_factory.mktemp("events"), settings={"notifications": {"targets": targets}}
    )
    try:
        yield server.start()
        assert server.stop() == 0
    finally:
        server.kill()


@pytest.fixture(scope="module")
def program() -> Iterator[Path]:
    with warm_program(Path(sys.executable).with_name("aws"), "awscli.handlers") as program:
        yield program


@pytest.fixture
def aws(program: Path, server: ServerProcess, tmp_path: Path) -> Iterator[AwsCli]:
    cli = AwsCli(program, server, tmp_path, BUCKET)
    cli("create-bucket")
    yield cli
    cli("delete-bucket")


def example(command: str) -> Any:
    """The first JSON document of an example."""
    text = example_text(command)
    begin = re.search(r"^ +\{$", text, re.MULTILINE)
    assert begin
    return json.JSONDecoder().raw_decode(text[begin.start() :].lstrip())[0]


@pytest.mark.parametrize("suffix", ["-configuration", ""], ids=["current", "deprecated"])
def test_example_of_aws_cli_configures_notifications(
    aws: AwsCli, webhook: tuple[str, Messages], suffix: str
) -> None:
    given = example(f"put-bucket-notification{suffix}")
    (aws.folder / "notification.json").write_text(json.dumps(given))
    put = (f"put-bucket-notification{suffix}", "--notification-configuration")
    aws(*put, "file://notification.json")
    message = webhook[1].get(timeout=60)
    assert message["Event"] == "s3:TestEvent"
    assert message["Bucket"] == BUCKET
    (found,) = aws("get-bucket-notification-configuration")["TopicConfigurations"]
    assert found.pop("Id")
    assert found == {"TopicArn": ARN, "Events": ["s3:ObjectCreated:*"]}
    assert ARN in json.dumps(aws("get-bucket-notification"))
    aws(*put, "{}")
    assert aws("get-bucket-notification-configuration") == {}


def test_aws_cli_shows_why_a_target_is_refused(aws: AwsCli) -> None:
    rule = {"QueueArn": "arn:aws:sqs:us-east-1:123456789012:none", "Events": ["s3:ObjectCreated:*"]}
    text = json.dumps({"QueueConfigurations": [rule]})
    done = aws.run("put-bucket-notification-configuration", "--notification-configuration", text)
    assert done.returncode != 0
    assert "Unable to validate the following destination configurations" in done.stderr
    assert f"{rule['QueueArn']} (not the ARN" in done.stderr
