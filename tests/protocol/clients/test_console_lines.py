"""The lines that the console shows with a new key connect rclone and DuckDB without other settings."""

from pathlib import Path
from typing import Any

import pytest
from bleepstore_console.users.connection_lines import connection_lines

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import Tool

DUCKDB = """
import pathlib, sys, duckdb, duckdb_extension_httpfs
lines, address, authority = sys.argv[1:]
(extension,) = pathlib.Path(duckdb_extension_httpfs.__path__[0]).rglob("httpfs.duckdb_extension")
duckdb.execute(f"LOAD '{extension}'")
if authority:
    duckdb.execute(f"SET ca_cert_file = '{authority}'")
duckdb.execute(lines)
duckdb.execute(f"COPY (SELECT 42 AS answer) TO '{address}'")
print(duckdb.execute(f"SELECT answer FROM '{address}'").fetchone()[0])
"""


@pytest.fixture
def lines(endpoint: Endpoint) -> dict[str, str]:
    shown = connection_lines(endpoint.url, endpoint.region, endpoint.access_key, endpoint.secret_key)
    return {program: text for program, _, text in shown}


@pytest.fixture
def bare(environment: dict[str, str]) -> dict[str, str]:
    """An environment without keys and endpoint."""
    kept = ("AWS_EC2_METADATA_DISABLED",)
    return {name: text for name, text in environment.items() if name in kept or not name.startswith("AWS_")}


def test_rclone_writes_and_reads_with_the_lines_of_the_console(
    lines: dict[str, str], bare: dict[str, str], s3: Any, bucket: str, tmp_path: Path
) -> None:
    s3.create_bucket(Bucket=bucket)
    (tmp_path / "rclone.conf").write_text(lines["rclone"])
    rclone = Tool([str(TOOLS / "programs" / "bin" / "rclone"), "--config", "rclone.conf"], bare, tmp_path)
    rclone("rcat", f"bleepstore:{bucket}/note", stdin=b"text")
    assert rclone("cat", f"bleepstore:{bucket}/note") == "text"
    assert s3.get_object(Bucket=bucket, Key="note")["Body"].read() == b"text"


def test_duckdb_writes_and_reads_with_the_lines_of_the_console(
    lines: dict[str, str], bare: dict[str, str], endpoint: Endpoint, s3: Any, bucket: str, tmp_path: Path
) -> None:
    s3.create_bucket(Bucket=bucket)
    python = Tool([str(TOOLS / "duckdb" / "bin" / "python"), "-c", DUCKDB], bare, tmp_path)
    assert python(lines["DuckDB"], f"s3://{bucket}/answer.csv", str(endpoint.ca or "")) == "42\n"
    assert s3.get_object(Bucket=bucket, Key="answer.csv")["Body"].read() == b"answer\n42\n"
