"""A nightly script for the last release gets the exit codes and the fields that it got from that release."""

import json
import subprocess
import sys

from tests.support.commands import run_command
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import PATIENCE

SAME_IN_STATUS = ("safe", "problems")
SAME_IN_BACKUP = ("objects", "bytes", "intact")


def nights(folder, code):
    """The exit codes and the replies of ``backup`` and ``status`` over three nights."""
    server = ServerProcess(folder, code=code, buckets=["bucket"], settings={"console": {"enabled": False}})

    def command(*arguments):
        words = [*map(str, arguments), "--json", "--config", str(server.configure())]
        if code:
            line = [sys.executable, "-m", "bleepstore", *words]
            done = subprocess.run(line, env=environment() | code, capture_output=True, timeout=PATIENCE)
        else:
            done = run_command(*words)
        return done.returncode, json.loads(done.stdout)

    def night():
        yield "backup", *command("backup", server.data, folder / "backup")
        yield "status", *command("status", "--endpoint", server.url)

    try:
        s3 = server.start().client()
        s3.put_object(Bucket="bucket", Key="file", Body=bytes(100_000))
        results = [("status", *command("status", "--endpoint", server.url)), *night()]
        s3.delete_object(Bucket="bucket", Key="file")
        return [*results, *night()]
    finally:
        server.kill()


def fields(value, path=""):
    """The path and the type of each value that is not null."""
    if isinstance(value, dict):
        return {field for name, inner in value.items() for field in fields(inner, f"{path}.{name}")}
    if isinstance(value, list):
        return {field for inner in value for field in fields(inner, f"{path}[]")}
    return set() if value is None else {(path, float if type(value) is int else type(value))}


def test_backup_and_status_have_the_exit_codes_and_the_fields_of_the_last_release(tmp_path):
    before = nights(tmp_path / "before", environment_of(LAST_RELEASE, tmp_path / "code"))
    now = nights(tmp_path / "now", {})
    for (name, code, old), (_, new_code, new) in zip(before, now, strict=True):
        assert new_code == code == 0
        assert fields(old) - fields(new) == set()
        for field in SAME_IN_STATUS if name == "status" else SAME_IN_BACKUP:
            assert new[field] == old[field]
