"""Disks that are full, read-only, broken or gone, and too many open files: clear errors, nothing lost,
and all is well again afterwards.
"""

import base64
import errno
import hashlib
import itertools
import os
import random
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.faults.durability.blob_files import check_whole, swept
from tests.faults.durability.disk_faults import UNTIL_RELIEVED, DiskFaults
from tests.faults.durability.store_model import Model, object_of, survey
from tests.faults.durability.upload_styles import LOW_DIRECT_SIZE
from tests.support.commands import run_command
from tests.support.forking import Warm
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import Answer, S3Client

pytestmark = pytest.mark.system

KIB = 1024
MIB = 1024 * 1024
SETTINGS = {"upkeep": {"interval": 1}, **LOW_DIRECT_SIZE}
LARGE = 300 * KIB
MEDIUM = 100 * KIB
SMALL = 3000
"""Objects that are written past the page cache, to the page cache, and to the database."""
FULL = (507, "InsufficientStorage")
FAILED = (500, "InternalError")
BUSY = (503, "SlowDown")


class Store:
    """A server, a connection to it, and what it has acknowledged."""

    def __init__(self, server: ServerProcess) -> None:
        self.server = server
        self.data = server.directory / "data"
        self.model = Model()
        self.client = S3Client(server.start().port)
        assert self.client.ask("PUT", "/kept").status == 200
        for name, size in (("large", LARGE), ("small", SMALL)):
            assert self.put(name, size).status == 200

    def put(self, key: str, size: int) -> Answer:
        """Put an object; whatever is refused with an error has not happened, or is not known to have."""
        body = random.Random(key).randbytes(size)
        write = self.model.ask({("object", key): object_of(body, "")})
        answer = self.client.ask("PUT", f"/kept/{key}", body)
        if answer.status == 200:
            self.model.acknowledge(write, answer)
        elif answer.status in (507, 503):
            self.model.refuse(write)
        return answer

    def delete(self, key: str) -> Answer:
        """Delete an object."""
        write = self.model.ask({("object", key): None})
        answer = self.client.ask("DELETE", f"/kept/{key}")
        if answer.status == 204:
            self.model.acknowledge(write, answer)
        else:
            self.model.refuse(write)
        return answer

    def get(self, key: str) -> Answer:
        """Read an object."""
        return self.client.ask("GET", f"/kept/{key}")

    def health(self) -> tuple[int, int]:
        """What probes see: ``live`` and ``ready``."""
        live, ready = (self.client.ask("GET", f"/_bleepstore/health/{name}") for name in ("live", "ready"))
        return live.status, ready.status

    def check(self) -> None:
        """All that was acknowledged is there and whole, and nothing else."""
        found = survey(self.client)
        self.model.check(found)
        wait_for(lambda: swept(self.data))
        check_whole(self.data)
        self.model.settle(found)

    def restart(self) -> None:
        """Stop in order, and start."""
        self.client.close()
        assert self.server.stop() == 0
        self.client = S3Client(self.server.start().port)

    def end(self) -> None:
        """All is well: things can be written, are still there after a kill, and nothing is left over."""
        for name, size in (("large", LARGE), ("small", SMALL), ("new-large", LARGE), ("new-small", SMALL)):
            assert self.put(name, size).status == 200
        self.check()
        self.client.close()
        self.server.kill()
        self.client = S3Client(self.server.start().port)
        self.check()
        self.client.close()
        assert self.server.stop() == 0


def refusal(answer: Answer) -> tuple[int, str]:
    return answer.status, answer.code


@pytest.fixture(scope="module")
def faults(tmp_path_factory: pytest.TempPathFactory) -> DiskFaults:
    folder = tmp_path_factory.mktemp("faults")
    return DiskFaults(folder, folder)


@pytest.fixture(scope="module")
def warm(faults: DiskFaults) -> Iterator[Warm]:
    warm = Warm(faults.environment)
    yield warm
    warm.close()


@pytest.fixture(params=[pytest.param(1, marks=pytest.mark.full), 2], ids=["1 worker", "2 workers"])
def store(
    request: pytest.FixtureRequest, warm: Warm, tmp_path_factory: pytest.TempPathFactory, faults: DiskFaults
) -> Iterator[Store]:
    folder = faults.root / request.node.name.replace("/", "-")
    server = ServerProcess(folder, warm=warm, workers=request.param, settings=SETTINGS)
    try:
        store = Store(server)
        yield store
        store.client.close()
    finally:
        server.kill()


# --- no room --------------------------------------------------------------------------------------------


def test_a_full_disk_is_answered_507_and_keeps_the_connection(store: Store, faults: DiskFaults) -> None:
    address = store.client.address
    with faults.failing(writes=errno.ENOSPC, makes=errno.ENOSPC):
        for key in ("large", "small", "new"):
            assert refusal(store.put(key, LARGE)) == FULL
            assert refusal(store.put(key, MEDIUM)) == FULL
            assert refusal(store.put(key, SMALL)) == FULL
        assert refusal(store.delete("large")) == FULL
        assert refusal(store.client.ask("POST", "/kept/large?uploads")) == FULL
        assert store.get("large").status == 200
        assert store.get("small").status == 200
    assert store.client.address == address
    store.end()


def test_full_disk_refuses_writes_and_allows_reads_and_deletes(store: Store, faults: DiskFaults) -> None:
    """Unlike the tests with real disks, it needs no root."""
    with faults.failing(writes=UNTIL_RELIEVED, makes=errno.ENOSPC):
        assert refusal(store.put("new", LARGE)) == FULL
        answer = store.put("new", SMALL)
        if answer.status == 200:
            # A checkpoint deleted the reserve during this write, which therefore had space.
            # The next write must be refused, and `end` checks that this one was kept.
            assert not (store.data / "metadata.db-reserve").exists()
            answer = store.put("next", SMALL)
        assert refusal(answer) == FULL
        for key in ("large", "small"):
            assert [step(key).status for step in (store.get, store.delete, store.get)] == [200, 204, 404]
        assert refusal(store.put("new", SMALL)) == FULL
    store.end()


def filled(directory: Path, workers: int) -> None:
    """Fill a file system of 24 MiB, and make room in it again by deleting objects."""
    disk = directory / "data"
    disk.mkdir(parents=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=24m", "tmpfs", disk], check=True)
    server = ServerProcess(directory, workers=workers, settings=SETTINGS)
    try:
        store = Store(server)
        address = store.client.address
        for size in (MIB, 100 * KIB, 33 * KIB, 30 * KIB, 3 * KIB, 1):
            assert refusal(fill(store, size)) == FULL
        assert store.delete("large").status == store.delete("small").status == 204
        assert store.client.address == address
        store.model.check(survey(store.client))
        store.client.close()
        server.kill()
        store.client = S3Client(server.start().port)
        store.model.check(survey(store.client))
        for size in (MIB, 33 * KIB, 3 * KIB):
            assert refusal(store.put("new", size)) == FULL
        for key in sorted(key for kind, key in survey(store.client) if kind == "object" and "fill" in key):
            assert store.delete(key).status == 204
        wait_for(lambda: store.put("large", LARGE).status == 200)  # when the sweep has been there
        store.end()
    finally:
        server.kill()
        subprocess.run(["umount", "--lazy", disk], check=True)  # killed workers may not have ended yet


def emptied(directory: Path, *, restart: bool) -> None:
    """Fill a file system with small objects, delete them all, and put a large one in their place."""
    disk = directory / "data"
    disk.mkdir(parents=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", disk], check=True)
    server = ServerProcess(directory, settings=SETTINGS)
    body = bytes(30 * KIB)
    try:
        client = S3Client(server.start().port)
        assert client.ask("PUT", "/kept").status == 200
        keys = [f"{n:05}" for n in range(10_000)]
        stored = list(
            itertools.takewhile(lambda key: client.ask("PUT", f"/kept/{key}", body).status == 200, keys)
        )
        assert 700 < len(stored) < 10_000
        if restart:
            client.close()
            server.kill()
            client = S3Client(server.start().port)
        for first in range(0, len(stored) - 100, 1000):
            names = "".join(
                f"<Object><Key>{key}</Key></Object>"
                for key in stored[first : min(first + 1000, len(stored) - 100)]
            )
            document = f"<Delete><Quiet>true</Quiet>{names}</Delete>".encode()
            digest = base64.b64encode(hashlib.md5(document).digest()).decode()
            answer = client.ask("POST", "/kept?delete", document, {"Content-MD5": digest})
            assert answer.status == 200
            assert answer.code == ""
            assert b"<Error>" not in answer.body
        for key in stored[-100:]:
            assert client.ask("DELETE", f"/kept/{key}").status == 204
        # The spare pages of the database and its log can keep 16 MiB each, and the reserve 8 MiB.
        wait_for(lambda: client.ask("PUT", "/kept/large", bytes(20 * MIB)).status == 200)
        client.close()
    finally:
        server.kill()
        subprocess.run(["umount", "--lazy", disk], check=True)  # killed workers may not have ended yet


def emptied_by_jobs(directory: Path, workers: int, size: int) -> None:
    """Fill a file system with objects of a size, and delete them with ``bleepstore batch``."""
    disk = directory / "data"
    disk.mkdir(parents=True)
    # A smaller disk has a smaller reserve, and pages that are only in the log may then leave none for a job.
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=128m", "tmpfs", disk], check=True)
    server = ServerProcess(directory, workers=workers, settings=SETTINGS)

    def batch(*words: str) -> str:
        done = run_command("batch", *words, "--yes", "--endpoint", server.url, env=environment())
        return done.stdout + done.stderr

    try:
        store = Store(server)
        assert store.client.ask("PUT", "/kept/list.csv", b"kept,%s\n" % (b"k" * 1000) * 6000).status == 200
        for next_size in (size, 3 * KIB, 1):
            assert refusal(fill(store, next_size)) == FULL
        assert "InsufficientStorage" in batch("untag", "s3://kept")
        assert "Delete fewer objects" in batch("delete", "--manifest", "s3://kept/list.csv")
        wait_for(lambda: "dry run: 1 object" in batch("delete", "s3://kept/large", "--dry-run"))
        assert "succeeded, 0 failed" in batch("delete", "s3://kept")
        assert b"<Key>" not in store.client.ask("GET", "/kept").body
        wait_for(lambda: store.put("large", LARGE).status == 200)
        store.client.close()
    finally:
        server.kill()
        subprocess.run(["umount", "--lazy", disk], check=True)  # killed workers may not have ended yet


def covered(directory: Path, workers: int) -> None:
    """Mount another file system over the data: the server makes no store there, also when a worker dies."""
    server = ServerProcess(directory, workers=workers, settings=SETTINGS)
    try:
        store = Store(server)
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", store.data], check=True)
        try:
            assert store.health() == (200, 503)
            assert refusal(store.put("small", SMALL + 1)) == BUSY
            assert store.get("small").status == 200
            if workers > 1:
                assert server.process is not None
                pid = server.process.pid
                children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
                os.kill(int(children[0]), signal.SIGKILL)
                wait_for(lambda: "this server is missing" in server.log.read_text())
                store.client.close()  # it may have been to that one
            assert store.health() == (200, 503)
            wait_for(lambda: "Do not restart the server" in server.log.read_text())
            assert list(store.data.iterdir()) == []
        finally:
            subprocess.run(["umount", store.data], check=True)
        wait_for(lambda: store.health() == (200, 200))
        store.end()
    finally:
        server.kill()


def can_mount() -> bool:
    return os.geteuid() == 0 and subprocess.run(["unshare", "-m", "true"], check=False).returncode == 0


if can_mount():  # for whom cannot, the test above has to do

    @pytest.mark.parametrize("workers", [1, 2])
    def test_a_real_disk_is_filled_to_its_last_byte(workers: int, tmp_path: Path) -> None:
        filled(tmp_path / "server", workers)

    @pytest.mark.parametrize(("workers", "size"), [(1, MIB), (2, 30 * KIB)], ids=["files", "database"])
    def test_batch_delete_empties_a_full_disk(workers: int, size: int, tmp_path: Path) -> None:
        emptied_by_jobs(tmp_path / "server", workers, size)

    @pytest.mark.parametrize("restart", [False, True], ids=["running", "killed"])
    def test_small_objects_that_fill_a_disk_can_be_deleted_and_make_room_for_a_large_one(
        restart: bool, tmp_path: Path
    ) -> None:
        emptied(tmp_path / "server", restart=restart)

    @pytest.mark.parametrize("workers", [1, 2])
    def test_file_system_mounted_over_the_data_gets_no_new_store(workers: int, tmp_path: Path) -> None:
        covered(tmp_path / "server", workers)


def fill(store: Store, size: int) -> Answer:
    """Put objects until one is refused."""
    for n in range(10_000):
        answer = store.put(f"fill/{size}/{n}", size)
        if answer.status != 200:
            return answer
    raise AssertionError("there is no end to the room")


# --- no way to write ------------------------------------------------------------------------------------


@pytest.mark.parametrize("number", [errno.EROFS, errno.EACCES, errno.EIO])
def test_a_folder_that_takes_no_files_spoils_large_objects_only(
    number: int, store: Store, faults: DiskFaults
) -> None:
    with faults.failing(makes=number):
        assert refusal(store.put("large", LARGE + 1)) == FAILED
        assert store.put("small", SMALL + 1).status == 200
        assert store.get("large").status == 200
        assert store.get("small").status == 200
    store.end()


def test_a_blob_that_cannot_be_synced_is_not_acknowledged(store: Store, faults: DiskFaults) -> None:
    with faults.failing(syncs=errno.EIO):
        for size in (MEDIUM, LARGE + 1):
            before = faults.direct_writes()
            assert refusal(store.put("large", size)) == FAILED
            assert (faults.direct_writes() > before) == (size > MEDIUM)
    assert store.get("large").body == random.Random("large").randbytes(LARGE)
    store.end()


@pytest.mark.parametrize("fault", [{"writes": errno.EROFS}, {"syncs": errno.EIO}], ids=["write", "sync"])
def test_a_commit_that_fails_makes_metadata_read_only_until_the_disk_works(
    fault: dict[str, int], store: Store, faults: DiskFaults
) -> None:
    """Nobody knows what a power cut would leave; the server opens its database anew by itself."""
    with faults.failing(**fault):
        assert refusal(store.put("small", SMALL + 1)) == FAILED
        assert store.health() == (200, 503)
        assert refusal(store.put("other", SMALL)) == BUSY
        assert refusal(store.delete("large")) == BUSY
        assert store.get("large").status == 200
        assert store.get("small").status == 200
    wait_for(lambda: store.health() == (200, 200))
    assert store.put("other", SMALL).status == 200
    store.end()


# --- no folder ------------------------------------------------------------------------------------------


def test_blobs_that_went_away_come_back(store: Store) -> None:
    objects = store.data / "objects"
    away = objects.rename(objects.with_name("away"))
    assert refusal(store.put("large", LARGE + 1)) == FAILED
    assert refusal(store.get("large")) == BUSY  # a missing disk does not prove a loss
    assert store.put("small", SMALL + 1).status == 200
    assert store.get("small").status == 200
    away.rename(objects)
    store.end()


def test_server_whose_folder_was_moved_away_acknowledges_nothing(store: Store) -> None:
    away = store.data.rename(store.data.with_name("away"))
    assert store.health() == (200, 503)
    assert refusal(store.put("large", LARGE + 1)) == FAILED
    assert refusal(store.put("small", SMALL + 1)) == BUSY
    assert refusal(store.delete("small")) == BUSY
    away.rename(store.data)
    assert store.health() == (200, 200)
    store.end()


# --- no descriptors -------------------------------------------------------------------------------------


@pytest.mark.full
def test_server_recovers_from_too_many_open_files(tmp_path: Path) -> None:
    warm = Warm(prelude="import resource; resource.setrlimit(resource.RLIMIT_NOFILE, (80, 80))")
    server = ServerProcess(tmp_path / "server", warm=warm, settings=SETTINGS)
    idle: list[S3Client] = []

    def is_refused(ask: Callable[[], Answer]) -> bool:
        """Ask while one more client has a connection: what the server itself had open may be free again."""
        idle.append(S3Client(server.port))
        idle[-1].connect()
        return refusal(ask()) == BUSY

    try:
        store = Store(server)
        wait_for(lambda: is_refused(lambda: store.put("large", LARGE + 1)))
        wait_for(lambda: is_refused(lambda: store.get("large")))
        assert store.put("small", SMALL + 1).status == 200
        for client in idle:
            client.close()
        wait_for(lambda: store.get("large").status == 200)
        store.end()
    finally:
        for client in idle:
            client.close()
        server.kill()
        warm.close()
