"""minio-go, which is what mc and warp are made of."""

from pathlib import Path
from typing import Any

from tests.protocol.clients.endpoint import TOOLS
from tests.protocol.clients.program import SDK_OPERATIONS, SESSION_OPERATIONS, Tool, run_program

OPERATIONS = [
    *SDK_OPERATIONS,
    *SESSION_OPERATIONS,
    *("put stream", "conditional put", "compose", "unfinished uploads", "public prefix"),
    *(f"checksum {name}" for name in ("CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256", "of a stream")),
]


def test_minio_go(environment: dict[str, str], s3: Any, bucket: str, covered: Any, tmp_path: Path) -> None:
    program = Tool([str(TOOLS / "go" / "bin" / "minio")], {**environment, "TMPDIR": str(tmp_path)}, tmp_path)
    run_program(program, s3, bucket, OPERATIONS)
    covered("minio-go", OPERATIONS)
