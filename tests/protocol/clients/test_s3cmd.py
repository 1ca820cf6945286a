"""s3cmd."""

from collections.abc import Callable

from tests.protocol.clients.endpoint import TOOLS
from tests.protocol.clients.operations import CONDITIONS, PRESIGNED, all_but
from tests.support.warm_program import warm_program


def test_s3cmd(run_script: Callable[..., None]) -> None:
    operations = [
        *all_but(CONDITIONS, PRESIGNED, ["get ranged"]),
        "access list",
        "continue a download",
        "modify metadata",
        "multipart uploads",
        "remove a bucket",
        "tags",
        "usage",
    ]
    imported = ("S3.S3", "S3.CloudFront", "S3.FileLists", "S3.MultiPart")
    with warm_program(TOOLS / "boto" / "bin" / "s3cmd", *imported) as s3cmd:
        run_script("boto", "s3cmd_client", operations, "s3cmd", s3cmd)
