"""A PgBouncer in front of a PostgreSQL server, with its defaults except for address and login."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.cluster.postgres_process import AS_USER, PostgresProcess, program
from tests.support.ports import free_port
from tests.support.waiting import PATIENCE, wait_for

CONFIGURATION = """
[databases]
postgres = host=127.0.0.1 port={server} {target}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = trust
auth_file = users.txt
"""


@contextmanager
def pgbouncer(directory: Path, server: PostgresProcess, target: str = "", **settings: str) -> Iterator[str]:
    """Run it during the block. Yields the DSN for its clients. ``target``: more of the server's DSN."""
    port = free_port()
    lines = [f"{name} = {value}\n" for name, value in settings.items()]
    directory.mkdir()
    (directory / "users.txt").write_text('"bleepstore" ""\n')
    (directory / "pgbouncer.ini").write_text(
        CONFIGURATION.format(server=server.port, port=port, target=target) + "".join(lines)
    )
    log = directory / "log"
    with log.open("wb") as output:
        command = (*AS_USER, program("pgbouncer"), "pgbouncer.ini")
        process = subprocess.Popen(command, cwd=directory, stdout=output, stderr=output)
    try:
        wait_for(lambda: "process up" in log.read_text(), log.read_text)
        yield f"postgresql://bleepstore@127.0.0.1:{port}/postgres"
    finally:
        process.kill()
        process.wait(PATIENCE)
