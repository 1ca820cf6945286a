"""pgBackRest: a PostgreSQL server archived to a locked bucket, and restored from it as it was at a time."""

import shutil
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import PATIENCE, Tool
from tests.support.cluster.postgres_process import AS_USER
from tests.support.waiting import wait_for

PROGRAMS = TOOLS / "pgbackrest" / "bin"


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder with a short name: paths of Unix sockets have 107 bytes at most."""
    made = Path(tempfile.mkdtemp(prefix="pg-"))
    yield made
    shutil.rmtree(made)


@pytest.fixture
def run(environment: dict[str, str], endpoint: Endpoint, bucket: str, folder: Path) -> Tool:
    """``run(program, *arguments)``, for PostgreSQL's programs and pgBackRest."""
    configuration = folder / "pgbackrest.conf"
    settings = {
        "repo1-type": "s3",
        "repo1-path": "/repository",
        "repo1-s3-bucket": bucket,
        "repo1-s3-endpoint": endpoint.host,
        "repo1-s3-uri-style": "path",
        "repo1-s3-region": endpoint.region,
        "repo1-s3-key": endpoint.access_key,
        "repo1-s3-key-secret": endpoint.secret_key,
        "repo1-storage-ca-file": endpoint.ca,
        "repo1-bundle": "y",
        "repo1-retention-full": 1,
        "log-path": folder,
        "lock-path": folder / "locks",
        "spool-path": folder / "spool",
        "start-fast": "y",
    }
    lines = [f"{name}={value}" for name, value in settings.items()]
    database = [f"pg1-path={folder}/data", f"pg1-socket-path={folder}", "pg1-user=tester"]
    configuration.write_text("\n".join(["[global]", *lines, "[main]", *database, ""]))
    made = {
        **environment,
        "PATH": f"{PROGRAMS}:{environment['PATH']}",
        "LD_LIBRARY_PATH": str(PROGRAMS.parent / "lib"),
        "PGBACKREST_CONFIG": str(configuration),
        "PGBACKREST_STANZA": "main",
        "PGHOST": str(folder),
        "PGUSER": "tester",
        "PGDATABASE": "postgres",
    }
    return Tool(["/usr/bin/env", *AS_USER], made, folder)


# Before 2.58 it speaks HTTPS alone. The name of the test has "http", so that `ONLY=http` runs it too.
@pytest.mark.parametrize("endpoint", ["tls"], indirect=True)
def test_pgbackrest_over_https_restores_what_was_deleted_and_overwritten(
    run: Tool, s3: Any, bucket: str, folder: Path, covered: Callable[[str, Iterable[str]], None]
) -> None:
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    rule = {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}
    configuration = {"ObjectLockEnabled": "Enabled", "Rule": rule}
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=configuration)

    run("initdb", "-D", "data", "-U", "tester", "-A", "trust", "--no-locale", "-N", "--wal-segsize=1")
    with (folder / "data/postgresql.conf").open("a") as settings:
        settings.write(f"listen_addresses = ''\nunix_socket_directories = '{folder}'\n")
        settings.write("archive_mode = on\narchive_command = 'pgbackrest archive-push %p'\n")
    start = ("pg_ctl", "start", "--wait", "--timeout=600", "--log=log", "-D")
    run(*start, "data")
    try:
        run("pgbackrest", "stanza-create")
        run("psql", "-c", "CREATE TABLE notes AS SELECT 'in the backup' AS text")
        run("pgbackrest", "backup")
        run("psql", "-c", "INSERT INTO notes VALUES ('in the archive')")
        run("psql", "-c", "SELECT pg_switch_wal()")
        run("pgbackrest", "check")
    finally:
        run("pg_ctl", "stop", "--wait", "--timeout=600", "--mode=fast", "-D", "data")

    target = int(time.time()) + 1
    wait_for(lambda: time.time() >= target + 1)  # it compares whole seconds
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    keys = [item["Key"] for page in pages for item in page["Contents"]]
    for key in keys:
        if "/archive/" in f"/{key}":
            s3.put_object(Bucket=bucket, Key=key, Body=b"pay, or never see it again")
        else:
            s3.delete_object(Bucket=bucket, Key=key)
    restore = ("pgbackrest", "restore", "--repo=1", f"--pg1-path={folder}/restored")
    assert b"no backup set found to restore" in run.attempt(*restore).stdout

    at_target = f"--repo-target-time={datetime.fromtimestamp(target, UTC):%Y-%m-%d %H:%M:%S+00}"
    assert "full backup" in run("pgbackrest", "info", "--repo=1", at_target)
    run(*restore, at_target)
    run(*start, "restored", "-o", "-c archive_mode=off")
    try:
        # It answers before all of the archive is replayed.
        query = "SELECT pg_is_in_recovery()"
        wait_for(lambda: run("psql", "-At", "-c", query) != "t\n", (folder / "log").read_text, PATIENCE)
        assert run("psql", "-At", "-c", "SELECT text FROM notes") == "in the backup\nin the archive\n"
    finally:
        run("pg_ctl", "stop", "--wait", "--timeout=600", "--mode=fast", "-D", "restored")
    covered("pgBackRest", ["stanza-create", "archive-push", "backup", "check", "info and restore at a time"])
