"""Only a missing or invalid file is damage. After other errors a command stops, and later continues."""

import errno
import os
import shutil

import pytest
from bleepstore.problems import Problems
from bleepstore.storage import AccessRefused, Unavailable
from bleepstore_backend_files.backend import FilesBackend
from bleepstore_backend_files.backups.backup_target import FilesBackupTarget
from bleepstore_backup import blobs, read_retries

from tests.faults.backups.saved_blobs import MORE, saved_file
from tests.faults.backups.saved_store import FILES, files_in
from tests.faults.backups.target_kinds import kinds
from tests.support.commands import run_command
from tests.support.emulators import faulty_http
from tests.support.shell import environment

CAP = AccessRefused("HTTP 403 AccessDenied: the cap is exceeded")
IMPATIENT = "from bleepstore_backup import read_retries; read_retries.RETRY_TIME = 0.1\n"


class Reads:
    """It records the files that are opened at the target, and fails those with ``refused`` in their name."""

    def __init__(self, monkeypatch):
        self.opened = []
        self.refused = None
        self.times = -1
        open_file = FilesBackend.open
        read_batch = FilesBackupTarget.read_batch

        async def open_or_fail(backend, blob, *span):
            self._note(blob.name)
            return await open_file(backend, blob, *span)

        async def read_or_fail(backend, limits):
            for name in limits:
                self._note(name)
            return await read_batch(backend, limits)

        monkeypatch.setattr(FilesBackend, "open", open_or_fail)
        monkeypatch.setattr(FilesBackupTarget, "read_batch", read_or_fail)

    def _note(self, name):
        if self.refused is not None and self.refused in name and self.times:
            self.times -= 1
            raise CAP
        self.opened.append(name)


@pytest.fixture
def reads(aging, monkeypatch):
    aging.put(MORE)
    aging.back_up()
    monkeypatch.setattr(read_retries, "RETRY_TIME", 0.05)
    return Reads(monkeypatch)


def assert_stopped(output, cause="HTTP 403"):
    assert cause in output
    assert "run the same command again" in output
    assert not any(text in output for text in ("bleepstore serve", "objects in", "is missing", "clean")), (
        output
    )


def test_refused_restore_stops_and_continues_with_the_other_files(aging, reads):
    new = aging.folder / "new"
    reads.refused = saved_file(aging, "more-1").name
    assert_stopped(aging.run("restore", new, aging.url, status=2))
    assert not (new / "metadata.db").exists()
    refused = reads.refused
    reads.refused = None
    reads.opened = []
    aging.run("restore", new, aging.url)
    assert [name[-32:] for name in reads.opened if name.startswith(("blobs", "bases"))] == [refused]
    assert aging.objects(new) == FILES | MORE
    assert Problems(new).recorded() == []


@pytest.mark.parametrize("refused", ["blobs/", "bases/", "points/"])
@pytest.mark.parametrize("command", ["restore", "missing", "export", "check", "salvage"])
def test_each_command_stops_at_a_lasting_refusal_and_outlasts_a_short_one(
    aging, reads, monkeypatch, command, refused
):
    new = aging.folder / "new"
    for file in aging.data.glob("objects/blobs/*/*"):
        file.unlink()
    words = {
        "restore": ("restore", new, aging.url),
        "missing": ("restore", aging.data, aging.url, "--missing"),
        "export": ("export", aging.url, new),
        "check": ("backups", "check"),
        "salvage": ("salvage", aging.data, new, "--backup", aging.url),
    }[command]
    if (command, refused) != ("missing", "bases/"):  # it needs no base
        reads.refused = refused
        assert_stopped(aging.run(*words, status=2))
    reads.times = 1
    monkeypatch.setattr(read_retries, "RETRY_TIME", 12)
    aging.run(*words)


@pytest.mark.full
def test_continued_salvage_keeps_its_downloads(aging, reads):
    for file in aging.data.glob("objects/blobs/*/*"):
        file.unlink()
    words = ("salvage", aging.data, aging.folder / "new", "--backup", aging.url)
    reads.refused = saved_file(aging, "more-2").name
    aging.run(*words, status=2)
    reads.refused = None
    aging.run(*words)
    large = [name for name in reads.opened if name.startswith(("blobs", "bases"))]
    assert len(large) == len({*large}) == 5
    assert not (aging.folder / "new/downloaded-backup").exists()


def test_broken_download_continues_behind_the_received_bytes(aging, monkeypatch):
    aging.put(large := {"photos/huge": os.urandom(3 << 20)})
    aging.back_up()
    name = saved_file(aging, "huge").name
    starts = []
    open_file = FilesBackend.open

    class Broken:
        def __init__(self, reader):
            self.close = reader.close
            self._reader = reader

        async def __aiter__(self):
            async for piece in self._reader:
                yield piece[:1_100_000]
                raise Unavailable("the connection was reset")

    async def open_broken(backend, blob, start, length):
        reader = await open_file(backend, blob, start, length)
        if not blob.name.endswith(name):
            return reader
        starts.append(start)
        return Broken(reader) if len(starts) < 3 else reader

    monkeypatch.setattr(FilesBackend, "open", open_broken)
    assert aging.objects(aging.restore()) == FILES | large
    assert starts[0] == 0 < starts[1] < starts[2]


@pytest.mark.parametrize("number", [errno.EIO, errno.EACCES])
def test_unreadable_file_of_a_plain_folder_is_not_damage(aging, monkeypatch, number):
    plain = aging.folder / "plain"
    new = aging.folder / "new"
    aging.run("backup", aging.data, plain)

    def fail(*_):
        raise OSError(number, os.strerror(number))

    with monkeypatch.context() as patch:
        patch.setattr(read_retries, "RETRY_TIME", 0.05)
        patch.setattr(blobs, "link_or_copy", fail)
        assert_stopped(aging.run("restore", new, plain, status=2), os.strerror(number))
        next(aging.data.glob("objects/blobs/*/*")).unlink()
        saved = str(next(plain.glob("objects/blobs/*/*")))
        open_file = os.open
        patch.setattr(
            os,
            "open",
            lambda path, *rest, **more: fail() if path == saved else open_file(path, *rest, **more),
        )
        assert_stopped(aging.run("restore", aging.data, plain, "--missing", status=2), os.strerror(number))
    aging.run("restore", new, plain)
    assert aging.objects(new) == FILES


def test_plain_folder_that_is_unmounted_during_a_restore_is_not_damage(aging, monkeypatch):
    aging.run("backup", aging.data, plain := aging.folder / "plain")
    run = blobs.BlobCopy.run
    monkeypatch.setattr(read_retries, "RETRY_TIME", 0.05)
    monkeypatch.setattr(blobs.BlobCopy, "run", lambda copy: shutil.rmtree(plain / "objects") or run(copy))
    assert_stopped(aging.run("restore", aging.folder / "new", plain, status=2), "No such file")


@pytest.mark.parametrize("service", kinds("bleepstore"), indirect=True)
def test_refusals_of_a_service_name_their_status_unless_the_file_is_missing(service, store):
    with faulty_http.faulty(service.endpoint) as proxy:
        service.receive(store).environ = service.access(proxy.endpoint)
        store.section = {"aws": {"attempts": 1}}
        store.back_up()

        def export(status):
            words = ("export", store.url, store.folder / "out", "--config", store.configure())
            done = run_command(*words, prelude=IMPATIENT, env=environment() | store.environ)
            assert done.returncode == status, done.stdout + done.stderr
            proxy.disarm()
            return done.stdout + done.stderr

        for status, code, target in (
            (403, "AccessDenied", ""),
            (403, "InvalidObjectState", "/blobs/"),
            (503, "", "/blobs/"),
        ):
            proxy.arm(faulty_http.refused(status, code), times=1000, method="GET", target=target)
            assert_stopped(export(2), f"HTTP {status}")
        (name,) = (name for name in service.files(store.url) if name.startswith("blobs/"))
        bucket, _, prefix = store.url.removeprefix("s3://").partition("/")
        service.client.delete_object(Bucket=bucket, Key=f"{prefix}/{name}")
        proxy.arm(faulty_http.refused(403), times=1000, method="HEAD", target=name)
        assert f"{name} is missing" in export(1)
        assert files_in(store.folder / "out/photos") == {"small": FILES["photos/small"]}
