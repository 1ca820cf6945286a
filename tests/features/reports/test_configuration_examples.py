"""The examples of AWS CLI for configurations with an id, run by the program itself."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.aws_cli import AwsCli, example_text
from tests.support.server import ServerProcess
from tests.support.warm_program import warm_program

pytestmark = [pytest.mark.system, pytest.mark.full]

BUCKET = "photos"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path_factory.mktemp("configurations"))
    try:
        yield server.start()
        assert server.stop() == 0
    finally:
        server.kill()


@pytest.fixture(scope="module")
def aws(server: ServerProcess, tmp_path_factory: pytest.TempPathFactory) -> Iterator[AwsCli]:
    with warm_program(Path(sys.executable).with_name("aws"), "awscli.handlers") as program:
        aws = AwsCli(program, server, tmp_path_factory.mktemp("aws"), BUCKET)
        aws("create-bucket")
        yield aws


def examples(command: str) -> list[Any]:
    """The JSON documents in the examples of a command."""
    text = example_text(command).replace("amzn-s3-demo-bucket", BUCKET)
    found = []
    at = 0
    while (at := text.find("{", at)) >= 0:
        document, length = json.JSONDecoder().raw_decode(text[at:])
        found.append(document)
        at += length
    return found


@pytest.mark.parametrize("kind", ["analytics", "intelligent-tiering", "inventory", "metrics"])
def test_examples_of_aws_cli_are_stored_listed_and_deleted(aws: AwsCli, kind: str) -> None:
    """Inventories in the format ORC are not implemented."""
    (listed,) = examples(f"list-bucket-{kind}-configurations")
    (name,) = listed.keys() - {"IsTruncated"}
    given = {one["Id"]: one for one in [*listed[name], *examples(f"put-bucket-{kind}-configuration")]}
    expected = []
    for id, configuration in sorted(given.items()):
        text = json.dumps(configuration)
        done = aws.run(f"put-bucket-{kind}-configuration", "--id", id, f"--{kind}-configuration", text)
        if "ORC" in text:
            assert "(NotImplemented)" in done.stderr
            continue
        assert done.returncode == 0, done.stderr
        expected.append(configuration)
        found = aws(f"get-bucket-{kind}-configuration", "--id", id)
        assert [*found.values()] == [configuration]
    assert expected
    assert aws(f"list-bucket-{kind}-configurations") == {"IsTruncated": False, name: expected}
    for configuration in expected:
        aws(f"delete-bucket-{kind}-configuration", "--id", configuration["Id"])
    assert aws(f"list-bucket-{kind}-configurations") == {"IsTruncated": False}
