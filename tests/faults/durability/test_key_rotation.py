"""Power cuts and ``kill -9`` while keys are wrapped and rotated and objects are rekeyed.

``make crash`` tries more power cuts.
"""

from __future__ import annotations

import itertools
import signal
from pathlib import Path

import pytest
from bleepstore.objects.encryption.root_keys import new_key
from botocore.exceptions import ClientError

from tests.faults.durability import broken_servers
from tests.faults.durability.blob_files import check_accounted, swept
from tests.faults.durability.key_rotation import (
    KEY_FILE,
    SETTINGS,
    check_cuts,
    check_store,
    cuts,
    record,
    unwrapped_keys,
    with_root_key,
    write_keys,
)
from tests.faults.durability.power_cut import Luck
from tests.faults.durability.recording import Cut
from tests.support.server import ServerProcess
from tests.support.stored_versions import (
    SMALL_BLOBS,
    SMALL_PARTS,
    Command,
    check_versions,
    client,
    create_bucket,
    write_all,
)
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

KEY_FILE_UNSYNCED = "import os; os.fsync = os.fdatasync = lambda descriptor: None"
KILL = """
import os, signal
from bleepstore.metadata.commands import PutDataKey, RekeyVersion
from bleepstore.sqlite.engine import SqliteEngine

apply, left = SqliteEngine.apply, [{moment}]

def count(command):
    if isinstance(command, PutDataKey | RekeyVersion):
        left[0] -= 1
        if left[0] == 0:
            os.killpg(0, signal.SIGKILL)

async def apply_or_die(self, command):
    count(command)
    result = await apply(self, command)
    count(command)
    return result

SqliteEngine.apply = apply_or_die
"""
"""A prelude that kills the process. Each command of a rotation has two moments: before and after it."""


@pytest.mark.ci
@pytest.mark.system
def test_power_cuts_during_rotation_lose_no_version(tmp_path: Path) -> None:
    rotation = record(tmp_path)
    assert check_cuts(rotation, tmp_path, cuts(rotation, 3, "tests")) == 15


@pytest.mark.system
@pytest.mark.parametrize(
    ("step", "fault"),
    [("add", KEY_FILE_UNSYNCED), ("rekey", broken_servers.BYTES_UNSYNCED)],
    ids=["key file", "blobs"],
)
def test_power_cut_finds_a_rotation_that_does_not_sync(step: str, fault: str, tmp_path: Path) -> None:
    rotation = record(tmp_path, {step: fault})
    with pytest.raises(ClientError, match="InternalError"):
        check_cuts(rotation, tmp_path, [Cut(rotation.steps["rekey"].stop, Luck())])


def test_kills_during_rotation_lose_no_version(tmp_path: Path) -> None:
    """Each step is killed and started again."""
    root = tmp_path / "server"
    server = ServerProcess(root, settings=SETTINGS)
    server.prelude = SMALL_PARTS
    try:
        create_bucket(s3 := client(server.start()))
        versions = write_all(s3, "plain", "s3", "kms")
        server.kill()

        write_keys(root, f"{new_key()}\n")
        server.settings = with_root_key(root)
        for moment in (2, 2, 2):  # after a new generation, after the first wrapping, after another generation
            server.prelude = KILL.format(moment=moment)
            server.launch()
            assert server.process is not None
            assert server.process.wait() == -signal.SIGKILL
        server.prelude = ""
        check_versions(s3 := client(server.start()), versions)
        wait_for(lambda: not unwrapped_keys(root))

        Command(server, "key", "add", root / KEY_FILE, then=None).finish()
        for words, moment in itertools.product((("key", "rotate"), ("rekey",)), (2, 7)):
            Command(server, *words, prelude=SMALL_BLOBS + KILL.format(moment=moment)).finish(-signal.SIGKILL)
            server.kill()
            check_accounted(root / "data")
            check_versions(client(server.start()), versions)

        Command(server, "key", "rotate").finish()
        Command(server, "rekey").finish()
        wait_for(lambda: swept(root / "data"))
    finally:
        server.kill()
    write_keys(root, (root / KEY_FILE).read_text().partition("\n")[0])
    check_store(root, versions)
