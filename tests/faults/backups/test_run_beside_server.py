"""A long run leaves the store to its server, and cleans up when it is told to end."""

import contextlib
import signal

import pytest
from bleepstore.backups.recorded_runs import recorded_runs

from tests.faults.backups.saved_store import FILES, SavedStore, files_in
from tests.support.cluster.cluster_nodes import running
from tests.support.commands import run
from tests.support.forking import fork
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

PAUSE = """
import asyncio, pathlib
from bleepstore_backup.targets.files import TargetFiles
write, flag = TargetFiles.write, pathlib.Path({flag!r})

async def paused(self, name, pieces, size, **options):
    async def later():
        async for piece in pieces:
            yield piece
            if name.startswith("bases/") and piece:
                flag.touch()
                while flag.exists():
                    await asyncio.sleep(0.01)
    return await write(self, name, later(), size, **options)

TargetFiles.write = paused
"""


@contextlib.contextmanager
def paused_run(store):
    """A run that waits while it sends its base, until the file ``paused`` is removed."""
    flag = store.folder / "paused"
    log = store.folder / "run.log"
    log.touch()
    words = ["backup", str(store.data), "--config", str(store.configure())]
    process = fork(log, words, {}, PAUSE.format(flag=str(flag)))
    try:
        wait_for(flag.exists, log.read_text)
        yield process
    finally:
        process.kill()
        process.wait()


def test_server_starts_and_restarts_during_a_run(store):
    server = ServerProcess(store.folder)
    with paused_run(store) as process:
        try:
            server.start().restart().s3.put_object(Bucket="photos", Key="later", Body=b"later")
        finally:
            server.stop()
        (store.folder / "paused").unlink()
        assert process.wait(PATIENCE) == 0
    assert store.objects(store.restore()) == FILES


@pytest.mark.full
@pytest.mark.parametrize(("number", "code"), [(signal.SIGTERM, -signal.SIGTERM), (signal.SIGINT, 130)])
def test_signal_removes_the_work_files_and_the_next_run_continues(store, number, code):
    with paused_run(store) as process:
        assert "another backup" in store.back_up(status=2)
        assert [path.stat().st_mode & 0o077 for path in store.data.glob("backups/*/copy.*")] == [0, 0, 0]
        process.send_signal(number)
        assert process.wait(PATIENCE) == code
    assert (store.folder / "run.log").read_text() == ""
    assert not [*store.data.glob("backups/*/copy.*"), *files_in(store.target / "bases")]
    assert "interrupted" in recorded_runs(store.data)[-1].failure
    assert store.json("backup", store.data)["sent_bytes"] < len(FILES["photos/large"])


def test_node_reads_blobs_of_other_nodes_and_makes_no_backup_without_them(tmp_path):
    store = SavedStore(tmp_path / "store")
    objects = {f"photos/{number}": bytes([number]) * 100_000 for number in range(20)}
    with running(tmp_path, None) as (first, second, third):
        first.s3.create_bucket(Bucket="photos")
        for name, content in objects.items():
            first.s3.put_object(Bucket="photos", Key=name.removeprefix("photos/"), Body=content)
        words = (store.url, "--key-file", store.key)
        third.stop()
        assert "this node is not running" in third.run("backup", then=words, status=2)
        lost = third.files()[0]
        for node in (first, second):
            (node.data / "objects" / lost).unlink(missing_ok=True)
        assert "start the missing nodes" in first.run("backup", then=words, status=2)
        assert not [*store.target.glob("points/*")]
        third.start()
        first.run("backup", then=words)
    run("restore", restored := tmp_path / "restored", *words)
    assert store.objects(restored) == objects
