"""DuckDB with the extension that reads and writes S3."""

import json
from collections.abc import Callable
from pathlib import Path


def test_duckdb(
    run_script: Callable[..., None], environment: dict[str, str], session_keys: dict[str, str]
) -> None:
    Path(environment["HOME"], "session.json").write_text(json.dumps(session_keys))
    operations = [
        "write parquet",
        "read parquet",
        "read parquet with a glob",
        "read a part of a file",
        "write a large file in parts",
        "write and read hive partitions",
        "overwrite partitions",
        "csv and json",
        "keys with space, plus and unicode",
        "list 1,050 files",
        "read what is missing",
        "session writes and reads a table",
        "session is refused next to its folder",
    ]
    run_script("duckdb", "duckdb_client", operations, "DuckDB")
