"""Runs the code of a page with a ``bleepstore`` command and a port of its own."""

from __future__ import annotations

import os
import random
import socket
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from tests.release.pages.manual_pages import ANY_ADDRESS, BACKUP_TARGET, CONSUMER_PORT, PORT, ROOT, script

SERVE = """\
#!/bin/sh
# The command that is tested. A server runs in the background and replaces the one before it.
# With SHOW it ends after its first lines, and the one before it continues.
case "$1 $2" in "serve "*|"cluster dev") ;; *) exec {quick_command} "$@" ;; esac
[ -n "$SHOW" ] || stop
log="$SERVER/log$SHOW"
: > "$log"
{command} "$@" > "$log" 2>&1 &
[ -n "$SHOW" ] || echo $! > "$SERVER/pid"
until grep -qE 'Ctrl-C|"pid":' "$log"; do
    kill -0 $! 2> /dev/null || {{ cat "$log"; wait $!; exit; }}
    sleep 0.1
done
cat "$log"
[ -z "$SHOW" ] || {{ kill $!; wait $!; }}
"""
STOP = """\
#!/bin/sh
# End the server, as Ctrl-C does.
[ -e "$SERVER/pid" ] || exit 0
pid=$(cat "$SERVER/pid")
rm "$SERVER/pid"
kill -TERM $pid 2> /dev/null || exit 0
while kill -0 $pid 2> /dev/null; do sleep 0.1; done
"""
CLIENTS = ROOT / ".tools/clients/programs/bin"
RESTIC = f"""\
#!/bin/sh
exec {CLIENTS}/restic "$@"
"""
SSH = f"""\
#!/bin/sh
# Every other machine is a folder, with an SFTP server on standard input and output.
mkdir -p "$HOME/other-machine"
exec {CLIENTS}/rclone serve sftp --stdio --quiet "$HOME/other-machine"
"""


def free_port() -> int:
    """A port below those that the system gives to clients, so that none of them takes it."""
    for port in random.Random().sample(range(20_000, 27_800), 100):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            return port
    raise AssertionError("no port is free")


def programs(folder: Path, command: Path, quick_command: Path) -> Path:
    """A folder with the commands of the pages."""
    folder.mkdir()
    serve = SERVE.format(command=command, quick_command=quick_command)
    for program, text in (("bleepstore", serve), ("stop", STOP), ("restic", RESTIC), ("ssh", SSH)):
        (folder / program).write_text(text)
        (folder / program).chmod(0o755)
    return folder


def run_page(
    page: Path,
    folder: Path,
    command: Path,
    aws_cli: Path,
    replaced: Mapping[str, str] | None = None,
    quick_command: Path | None = None,
) -> str:
    """Run the code of a page in a folder, which must succeed, and return the output.

    ``command`` is the ``bleepstore`` that is tested, and ``aws_cli`` the folder of the ``aws`` command.
    ``replaced``: further texts of the page, and what stands for them.
    ``quick_command``: a ``bleepstore`` that starts faster, for all commands except servers.
    """
    port = str(free_port())
    here = folder / "here"
    server = folder / "server"
    here.mkdir()
    server.mkdir()
    replacements = {
        PORT: port,
        CONSUMER_PORT: str(free_port()),
        ANY_ADDRESS: "127.0.0.1",
        "/opt/bleepstore/bin/": "",
        "/srv/fetched/srv/": "/srv/fetched//srv/",  # restic restores a path below its target
        **{path: f"{folder}{path}" for path in ("/srv/", "/mnt/", "/etc/bleepstore/", "/var/lib/")},
        BACKUP_TARGET: f"file://{folder}/mnt/offsite",
        "--at 2h": '--at "$(date -Iseconds)"',  # no backup of a test is that old
        **(replaced or {}),
    }
    for path in ("srv", "mnt", "etc/bleepstore", "var/lib/bleepstore"):
        (folder / path).mkdir(parents=True)
    kept = {key: value for key, value in os.environ.items() if not key.startswith(("AWS_", "BLEEPSTORE_"))}
    path = (
        programs(folder / "programs", command, quick_command or command),
        aws_cli,
        Path(sys.executable).parent,
        kept["PATH"],
    )
    environ = {
        **kept,
        "PATH": os.pathsep.join(map(str, path)),
        "HOME": str(folder),
        "TMPDIR": str(folder),
        "SERVER": str(server),
        "BLEEPSTORE_SERVER_PORT": port,
        "MINIO_CONSOLE_ADDRESS": ":0",  # otherwise the console takes port 9001
        "AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}",
        "AWS_ACCESS_KEY_ID": "bleepstore",
        "AWS_SECRET_ACCESS_KEY": "bleepstore-secret",
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_PAGER": "",
    }
    program = script(page, here, replacements)
    try:
        done = subprocess.run(
            ["bash", "-c", program], cwd=here, env=environ, capture_output=True, text=True, timeout=600
        )
    finally:
        subprocess.run([str(folder / "programs" / "stop")], env=environ, check=True)
    assert done.returncode == 0, f"{done.stdout[-5000:]}\n{done.stderr[-5000:]}"
    return done.stdout
