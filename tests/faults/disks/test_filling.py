"""Clients fill three file systems. The first one also holds ``metadata.db``.

``make fill-disks`` runs the tests with 200, 400 and 800 MB. Otherwise disks and files have half the size.
"""

import itertools
import os
import random
import shutil
import subprocess
import urllib.error
import urllib.request
import zlib
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import boto3
import pytest
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disks.database_space import needed_by_database
from bleepstore_backend_local.disks.disk_selection import least_for_database
from bleepstore_backend_local.disks.moving.mover_lock import mover_lock
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.faults.disks.disk_server import content, files_on, root_of
from tests.faults.disks.loop_disk import MB
from tests.faults.durability.upload_styles import LOW_DIRECT_SIZE
from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client
from tests.support.wire.sigv4_by_hand import Signer

pytestmark = pytest.mark.system

CLIENTS = 4
SMALLEST_DISK = int(os.environ.get("SMALLEST_DISK_MB", "100")) * MB
SIZES = (100_000, *(SMALLEST_DISK // part for part in (300, 100, 70, 50)))
SLACK = MB // 4
"""Bytes that a file may need in addition to its data, and by which the database may shrink."""
BYTES = random.Random(0).randbytes(max(SIZES) + MB)


class Store:
    """A server with two workers, and the digests of the objects that it has acknowledged."""

    def __init__(self, server, disks):
        self.server = server
        self.disks = disks
        self.digests = {}
        self.growing = disks
        self.spreads = []
        self.refused = []
        self.s3 = boto3.session.Session().client(
            "s3",
            endpoint_url=server.url,
            aws_access_key_id=FIRST.access_key,
            aws_secret_access_key=FIRST.secret_key,
            region_name=server.region,
            config=Config(signature_version="s3v4", retries={"total_max_attempts": 1}),
        )
        self.s3.create_bucket(Bucket="files")

    def put(self, key, data):
        self.s3.put_object(Bucket="files", Key=key, Body=data)

    def put_encrypted(self, key, data):
        self.s3.put_object(Bucket="files", Key=key, Body=data, ServerSideEncryption="AES256")

    def put_part(self, key, data):
        upload = {"Bucket": "files", "Key": key}
        upload["UploadId"] = self.s3.create_multipart_upload(**upload)["UploadId"]
        etag = self.s3.upload_part(**upload, PartNumber=1, Body=data)["ETag"]
        parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
        self.s3.complete_multipart_upload(**upload, MultipartUpload=parts)

    def post(self, key, data):
        """The server does not know the size of the file in a form."""
        form = self.s3.generate_presigned_post("files", key)
        field = '--boundary\r\nContent-Disposition: form-data; name="{}"\r\n\r\n'
        head = "".join(f"{field.format(name)}{value}\r\n" for name, value in form["fields"].items())
        body = (head + field.format("file")).encode() + data + b"\r\n--boundary--\r\n"
        headers = {"Content-Type": "multipart/form-data; boundary=boundary"}
        urllib.request.urlopen(urllib.request.Request(form["url"], body, headers)).close()

    def put_chunked(self, key, data):
        headers = {"Host": f"127.0.0.1:{self.server.port}", "x-amz-decoded-content-length": str(len(data))}
        signer = Signer(FIRST.access_key, FIRST.secret_key)
        signed = signer.sign("PUT", f"/files/{key}", headers, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD")
        body, _ = signed.chunks(data[start : start + 65536] for start in range(0, len(data), 65536))
        url = f"{self.server.url}/files/{key}"
        urllib.request.urlopen(urllib.request.Request(url, body, signed.headers, method="PUT")).close()

    def write(self, key, size, way=put):
        """Returns whether the object is stored. The only allowed error is 507."""
        start = random.Random(key).randrange(MB)
        data = BYTES[start : start + size]
        try:
            way(self, key, data)
        except ClientError as error:
            status = error.response["ResponseMetadata"]["HTTPStatusCode"]
        except urllib.error.HTTPError as error:
            with error:
                status = error.code
        else:
            self.digests[key] = zlib.crc32(data)
            return True
        self.refused.append(size)
        assert status == 507
        return False

    def is_intact(self, key):
        body = self.s3.get_object(Bucket="files", Key=key)["Body"].read()
        return zlib.crc32(body) == self.digests[key]

    def largest_room(self):
        first, *others = (shutil.disk_usage(disk.folder) for disk in self.disks)
        return max(first.free - least_for_database(first.total), *(usage.free for usage in others))

    def note_spread(self):
        """The first disk stops before the others, when it has only the space of the database left."""
        first = shutil.disk_usage(self.disks[0].folder)
        if first.free < needed_by_database(first.total) + 2 * max(SIZES):
            self.growing = self.disks[1:]
        shares = [disk.used_share for disk in self.growing]
        self.spreads.append(max(shares) - min(shares))

    def fill(self, client):
        """Write until any client is refused."""
        chance = random.Random(client)
        for number in itertools.count():
            way = chance.choice(
                (Store.put, Store.put_encrypted, Store.put_chunked, Store.put_part, Store.post)
            )
            if way is Store.post and self.largest_room() < 2 * CLIENTS * max(SIZES):
                continue  # a form that does not fit would take the last space from others for a moment
            if self.refused:
                return
            self.write(f"{client}/{number}", chance.choice(SIZES), way)
            self.note_spread()


@pytest.fixture
def start(loop_disk, counted, tmp_path):
    """Starts a server on new file systems of these sizes."""
    servers = []
    stores = []

    def start(*sizes):
        disks = [loop_disk(name, size) for name, size in zip(("data", "b", "c"), sizes, strict=False)]
        settings = {"upkeep": {"interval": 1}, **LOW_DIRECT_SIZE}
        server = ServerProcess(tmp_path, workers=2, warm=counted, settings=settings)
        servers.append(server)
        server.start()
        for disk in disks[1:]:
            add_disk(root_of(server), disk.folder)
        stores.append(Store(server, disks))
        return stores[-1]

    yield start
    for store in stores:
        store.s3.close()
    for server in servers:
        server.kill()


@pytest.mark.full
def test_disks_fill_evenly_refuse_only_when_full_and_take_writes_after_deletes(start, counters):
    before = counters.direct_writes()
    store = start(SMALLEST_DISK, 2 * SMALLEST_DISK, 4 * SMALLEST_DISK)
    # Files that move off the first disk after a refusal would change the room that it had.
    with mover_lock(root_of(store.server)) as is_mover, ThreadPoolExecutor(CLIENTS) as pool:
        assert is_mover
        list(pool.map(store.fill, range(CLIENTS)))
        assert store.largest_room() < store.refused[0] + SLACK
        assert max(store.spreads[100:]) < 0.1  # at the start, only the first disk has the database
        for size, way in ((2 * MB, Store.post), (MB // 2, Store.post), (100_000, Store.put)):
            keys = (f"last/{size}/{number}" for number in itertools.count())
            while store.write(next(keys), size, way):
                pass
            assert store.largest_room() < size + SLACK
        assert counters.direct_writes() - before > len(store.digests) // 4
        assert min(disk.used_share for disk in store.disks) > 0.95
        assert all(pool.map(store.is_intact, store.digests))

    for key in [key for key in store.digests if key.startswith("0/")]:
        store.s3.delete_object(Bucket="files", Key=key)
    wait_for(lambda: store.largest_room() > 30 * MB)
    assert all(store.write(f"again/{number}", MB) for number in range(20))


def test_upload_continues_on_other_disk_when_another_program_takes_the_space(start, counters):
    before = counters.direct_writes()
    store = start(100 * MB, 600 * MB)
    second = store.disks[1].folder
    data = content("large", 5 * MB)

    def body():
        yield data[: 3 * MB]
        wait_for(lambda: any(path.stat().st_size > MB for path in (second / "tmp").iterdir()))
        with (second / "other").open("wb") as file, pytest.raises(OSError, match="No space"):
            os.posix_fallocate(file.fileno(), 0, 600 * MB)
        yield data[3 * MB :]

    with S3Client(store.server.port) as client:
        assert client.ask("PUT", "/files/large", body(), {"Content-Length": str(len(data))}).status == 200
        assert client.ask("GET", "/files/large").body == data
    assert len(files_on(root_of(store.server))) == 1
    assert files_on(second) == set()
    assert not list((second / "tmp").iterdir())
    assert counters.direct_writes() > before


def take_inodes(folder: Path) -> None:
    for number in range(os.statvfs(folder).f_ffree):
        with suppress(OSError):  # the server's probe may have the last one
            os.mknod(folder / "lost+found" / str(number))


def make_read_only(folder: Path) -> None:
    """It is refused while the server's probe has a file open."""
    wait_for(lambda: not subprocess.run(["mount", "-o", "remount,ro", folder], check=False).returncode)


@pytest.mark.full
@pytest.mark.parametrize("spoil", [take_inodes, make_read_only])
def test_writes_go_to_other_disk_if_least_full_one_takes_no_more_files(start, spoil):
    store = start(100 * MB, 20 * MB)
    second = store.disks[1].folder
    assert store.write("before", 100_000)
    spoil(second)
    assert all(store.write(f"after/{number}", 100_000) for number in range(5))
    assert len(files_on(root_of(store.server))) == 5
    assert len(files_on(second)) == 1
    assert all(map(store.is_intact, store.digests))
