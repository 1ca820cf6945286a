"""A served folder on real mounts, and a server without the rights of root.

Mounts need root. ``plugins/backend-files/tests`` simulates them, and also the file systems that Linux cannot
mount without further programs: those without hard links, and those that ignore case.
"""

import contextlib
import os
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from tests.modes.folders.folder_server import folder_server, write
from tests.modes.folders.scanned import WITHOUT_PRIVILEGES
from tests.support.commands import run_command
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

BUCKET = "photos"
OTHER = 4321


class Mounts:
    """Mounts file systems, and unmounts them after the test."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self.mounted: list[Path] = []

    def mount(self, point: Path, *arguments: object) -> None:
        point.mkdir(parents=True, exist_ok=True)
        try:
            subprocess.run(["mount", *map(str, arguments), point], check=True)
        except (OSError, subprocess.CalledProcessError) as error:
            pytest.skip(f"file systems cannot be mounted here: {error}")
        self.mounted.append(point)

    def unmount(self, point: Path) -> None:
        self.mounted.remove(point)
        subprocess.run(["umount", "--lazy", point], check=True)

    def image(self, *options: str) -> tuple[object, ...]:
        """The arguments that mount a new ext4."""
        image = self._directory / "disk.img"
        with image.open("wb") as file:
            file.truncate(16 << 20)
        try:
            subprocess.run(["mkfs.ext4", "-q", *options, image], check=True, capture_output=True)
        except OSError as error:
            pytest.skip(f"file systems cannot be mounted here: {error}")
        return "-o", "loop", image

    def bound(self) -> tuple[object, ...]:
        """The arguments that bind a new folder of the same file system."""
        (folder := self._directory / "bound").mkdir()
        return "--bind", folder


@pytest.fixture
def mounts(tmp_path: Path) -> Iterator[Mounts]:
    created = Mounts(tmp_path)
    yield created
    for point in created.mounted[::-1]:
        created.unmount(point)


@pytest.fixture
def share(tmp_path: Path) -> Path:
    (tmp_path / "share").mkdir()
    return tmp_path / "share"


@pytest.fixture
def serve(mounts: Mounts, tmp_path: Path) -> Iterator[Callable[..., ServerProcess]]:
    with contextlib.ExitStack() as stack:

        def start(**options: object) -> ServerProcess:
            server = folder_server(tmp_path, **options)
            stack.callback(server.kill)
            return server.start()

        yield start


def status_of(call: Callable[..., object], **arguments: object) -> int:
    try:
        call(**{"Bucket": BUCKET, **arguments})
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]
    return 200


def wait_for_keys(server: ServerProcess, *keys: str) -> None:
    list_objects = server.s3.list_objects_v2
    wait_for(lambda: status_of(list_objects) == 200 and server.keys(BUCKET) == list(keys), f"the keys {keys}")


def upload(server: ServerProcess, key: str, body: bytes) -> None:
    """Store the body with a multipart upload."""
    place = {"Bucket": BUCKET, "Key": key}
    place["UploadId"] = server.s3.create_multipart_upload(**place)["UploadId"]
    etag = server.s3.upload_part(**place, PartNumber=1, Body=body)["ETag"]
    server.s3.complete_multipart_upload(**place, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})


@pytest.mark.parametrize("read_only", [False, True])
def test_read_only_mount_is_served_and_refuses_writes(mounts, share, serve, read_only):
    _, folder = mounts.bound()
    write(folder / BUCKET / "a/k")
    mounts.mount(share, "--bind", "-o", "ro", folder)
    server = serve(read_only=read_only)
    wait_for_keys(server, "a/k")
    s3 = server.s3
    refusals = [status_of(call, Key="a/k") for call in (s3.put_object, s3.delete_object)]
    assert [*refusals, status_of(s3.create_bucket, Bucket="other")] == [403] * 3
    assert server.restart().read(BUCKET, "a/k") == b"content"
    mounts.unmount(share)
    assert status_of(server.s3.get_object, Key="a/k") == 503
    assert status_of(server.s3.create_bucket, Bucket="other") in (403, 503)
    assert not list(share.iterdir())


@pytest.mark.ci
def test_headers_stay_in_the_row_without_extended_attributes(mounts, share, serve):
    mounts.mount(share, "-t", "ramfs", "ramfs")
    server = serve(buckets=[BUCKET])
    etag = server.s3.put_object(Bucket=BUCKET, Key="a/k", Body=b"1", ContentType="a/b", Metadata={"m": "1"})[
        "ETag"
    ]
    assert os.listxattr(share / BUCKET / "a/k") == []
    for step in (lambda: None, lambda: (share / BUCKET / "a/k").chmod(0o600), server.restart):
        step()
        found = server.s3.head_object(Bucket=BUCKET, Key="a/k")
        assert found["ContentType"] == "a/b"
        assert found["Metadata"] == {"m": "1"}
        assert found["ETag"] == etag
    server.s3.delete_object(Bucket=BUCKET, Key="a/k")
    assert not (share / BUCKET / "a").exists()


def test_tokens_differ_and_changes_are_seen_with_dates_in_whole_seconds(mounts, share, serve):
    mounts.mount(share, *mounts.image("-I", "128"))
    server = serve(buckets=[BUCKET])
    path = share / BUCKET / "k"
    dates = []
    for body in (b"1", b"2", b"3", b"4"):
        server.s3.put_object(Bucket=BUCKET, Key="k", Body=body)
        assert server.read(BUCKET, "k") == body
        dates.append(path.stat().st_mtime_ns)
    assert dates == sorted(set(dates))
    assert not any(date % 10**9 for date in dates)
    write(path, b"longer")
    assert server.read(BUCKET, "k") == b"longer"


@pytest.mark.parametrize("kind", ["image", "bound"])
@pytest.mark.parametrize("name", ["", BUCKET, f"{BUCKET}/m"])
def test_unmounted_folder_keeps_its_rows_and_gets_no_files(mounts, share, serve, name, kind):
    point = share / name
    disk = getattr(mounts, kind)()
    mounts.mount(point, *disk)
    write(share / BUCKET / "m/theirs")
    server = serve()
    wait_for_keys(server, "m/theirs")
    server.s3.put_object(Bucket=BUCKET, Key="m/a/ours", Body=b"ours", Tagging="kept=yes")
    upload(server, "m/parts", b"parts")

    def check_unmounted():
        s3 = server.s3
        for call in (s3.get_object, s3.put_object, s3.delete_object, s3.create_multipart_upload):
            assert status_of(call, Key="m/a/ours") == 503
        assert status_of(s3.delete_bucket) in (409, 503)
        status = ("status", server.data, "--config", server.configure(), "--json")
        wait_for(lambda: "folder-not-mounted" in run_command(*status).stdout, "the result of a scan")

    def check_mounted():
        assert not list(point.iterdir())
        mounts.mount(point, *disk)
        if server.process is None:
            server.start()
        wait_for_keys(server, "m/a/ours", "m/parts", "m/theirs")
        assert server.read(BUCKET, "m/a/ours") == b"ours"
        assert server.tags(BUCKET, "m/a/ours") == {"kept": "yes"}

    mounts.unmount(point)
    check_unmounted()
    check_mounted()
    server.stop()
    mounts.unmount(point)
    if name:
        server.start()
        check_unmounted()
    else:
        with pytest.raises(RuntimeError, match="mount the folder"):
            server.start()
        server.kill()
    check_mounted()


def test_bucket_with_a_bind_mount_is_not_removed(mounts, share, serve):
    server = serve(buckets=[BUCKET])
    mounts.mount(share / BUCKET / "m", *mounts.bound())
    (share / BUCKET / "m/empty").mkdir()
    assert status_of(server.s3.delete_bucket) == 409
    assert (share / BUCKET / "m/empty").is_dir()


def test_full_disk_keeps_the_old_file_and_frees_the_draft(mounts, share, serve):
    mounts.mount(share, "-t", "tmpfs", "-o", "size=1m", "tmpfs")
    server = serve(buckets=[BUCKET])
    server.s3.put_object(Bucket=BUCKET, Key="k", Body=bytes(600_000))
    assert status_of(server.s3.put_object, Key="k", Body=b"1" * 600_000) == 507
    assert status_of(server.s3.copy_object, Key="a/copy", CopySource=f"{BUCKET}/k") != 200
    assert server.read(BUCKET, "k") == bytes(600_000)
    assert sorted(path.name for path in (share / BUCKET).rglob("*")) == [".bleepstore-tmp", "k"]
    server.s3.put_object(Bucket=BUCKET, Key="small", Body=bytes(300_000))


# --- a user who is not root -------------------------------------------------------------------------


def give_away(path: Path, mode: int) -> Path:
    try:
        os.chown(path, OTHER, OTHER)
    except PermissionError:
        pytest.skip("files of another user need root")
    path.chmod(mode)
    return path


def test_unreadable_files_and_folders_keep_their_rows_and_their_bytes(share, serve):
    folder = share / BUCKET
    write(folder / "closed/k"), write(folder / "open"), give_away(write(folder / "secret"), 0o600)
    server = serve(prelude=WITHOUT_PRIVILEGES)
    wait_for_keys(server, "closed/k", "open", "secret")
    server.s3.put_object_tagging(
        Bucket=BUCKET, Key="closed/k", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]}
    )
    give_away(folder / "closed", 0o700)
    write(folder / "later")
    wait_for_keys(server, "closed/k", "later", "open", "secret")
    s3 = server.s3
    statuses = [status_of(call, Key="closed/k") for call in (s3.get_object, s3.put_object, s3.delete_object)]
    assert [*statuses, status_of(s3.get_object, Key="secret")] == [403] * 4
    (folder / "closed").chmod(0o755)
    assert server.read(BUCKET, "closed/k") == b"content"
    assert server.tags(BUCKET, "closed/k") == {"a": "b"}


def test_replaced_file_of_another_user_gives_no_new_rights_to_the_group(share, serve):
    path = give_away(write(share / BUCKET / "k"), 0o664)
    sticky = give_away(write(share / BUCKET / "sticky/k"), 0o666)
    give_away(sticky.parent, 0o1777)
    server = serve(prelude=WITHOUT_PRIVILEGES)
    wait_for_keys(server, "k", "sticky/k")
    server.s3.put_object(Bucket=BUCKET, Key="k", Body=b"new")
    assert path.read_bytes() == b"new"
    assert path.stat().st_uid == 0
    assert path.stat().st_mode & 0o777 == 0o644
    assert status_of(server.s3.put_object, Key="sticky/k") == 403
    assert sticky.read_bytes() == b"content"
    assert not list((share / BUCKET / ".bleepstore-tmp").iterdir())


def test_buckets_are_writable_in_a_top_folder_that_is_not(share, serve):
    write(share / BUCKET / "k")
    give_away(share, 0o755)
    server = serve(prelude=WITHOUT_PRIVILEGES)
    wait_for_keys(server, "k")
    upload(server, "k", b"new")
    assert server.restart().read(BUCKET, "k") == b"new"
    server.s3.delete_object(Bucket=BUCKET, Key="k")
    (share / BUCKET / "empty").mkdir()
    assert status_of(server.s3.create_bucket, Bucket="other") == 403
    assert status_of(server.s3.delete_bucket) == 403
    assert [path.name for path in share.iterdir()] == [BUCKET]
    assert (share / BUCKET / "empty").is_dir()
