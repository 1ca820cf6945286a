"""The AWS CLI, version 1."""

from collections.abc import Callable

from tests.protocol.clients.endpoint import TOOLS
from tests.protocol.clients.operations import KEYS, all_but
from tests.support.warm_program import warm_program


def test_aws_cli_v1(run_script: Callable[..., None]) -> None:
    operations = [
        *all_but(KEYS, ["presigned PUT"]),
        "copy awkward keys",
        "get awkward keys",
        "keys of awkward files",
        "list awkward keys",
        "move awkward keys",
        "put 1500 keys",
        "put from standard input",
        "remove a bucket",
        "sync between prefixes",
        "sync up again",
        "sync with removal",
    ]
    with warm_program(TOOLS / "boto" / "bin" / "aws", "awscli.handlers") as aws:
        run_script("boto", "awscli_v1", operations, "AWS CLI v1", aws)
