"""Writers that remember their acknowledged versions, exact listings, and a proxy that hides a BleepStore."""

import contextlib
import random
import re
import threading
import xml.etree.ElementTree as ET
from typing import NamedTuple

from tests.support.emulators.faulty_http import Faults, ask, listening
from tests.support.stored_versions import SMALL_PARTS
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import Lost, S3Client

QUICK = f"""{SMALL_PARTS}
from bleepstore_features.replication import sender_pacing
from bleepstore_features.replication import task as sender_task
sender_pacing.MIN_DELAY, sender_pacing.MAX_DELAY = 0.005, 0.02
sender_task.POLL_INTERVAL = sender_task.IDLE_INTERVAL = 0.02
"""
"""The prelude of a server that accepts small parts, and whose senders pause only briefly."""


class Listed(NamedTuple):
    key: str
    version: str
    modified: str
    is_latest: bool
    etag: str
    """``marker`` for a delete marker."""


def listed(server, bucket):
    """All versions and delete markers in the order of the server, which boto3 does not keep."""
    entries = []
    after = ""
    with S3Client(server.port) as client:
        while True:
            page = ET.fromstring(client.ask("GET", f"/{bucket}?versions={after}").body)
            assert page.tag.endswith("ListVersionsResult"), ET.tostring(page)
            for entry in page:
                if entry.tag.endswith(("}Version", "}DeleteMarker")):
                    names = "Key", "VersionId", "LastModified", "IsLatest", "ETag"
                    *texts, latest, etag = (entry.findtext(f"{{*}}{name}", "marker") for name in names)
                    entries.append(Listed(*texts, latest == "true", etag))
            if page.findtext("{*}IsTruncated") != "true":
                return entries
            key = page.findtext("{*}NextKeyMarker")
            version = page.findtext("{*}NextVersionIdMarker")
            after = f"&key-marker={key}&version-id-marker={version}"


def without_ids(server, bucket):
    """The part of the listing that a foreign server keeps."""
    return [(entry.key, entry.etag, entry.is_latest) for entry in listed(server, bucket)]


class Busy(Exception):
    pass


class _Client(S3Client):
    def ask(self, *arguments):
        reply = super().ask(*arguments)
        if reply.status == 503 or reply.code in ("SlowDown", "ServiceUnavailable"):
            raise Busy(reply)
        return reply


class Writers:
    """Threads that put, overwrite, delete and tag as often as they are allowed. The server may be killed."""

    def __init__(self, server, bucket, keys, *, count=2, may_be_busy=False):
        """``may_be_busy``: a write may get the status 503, as during an election."""
        self.acknowledged = []
        """Key and version id."""
        self.inspected = set()
        """The versions whose bytes or tags a listing does not prove: multipart and tagged objects."""
        self._port = server.port
        self._bucket = bucket
        self._keys = keys
        self._errors = []
        self._limit = 0
        self._random = random.Random(0)
        self._ignored = (Lost, Busy) if may_be_busy else (Lost,)
        self._end = threading.Event()
        self._threads = [threading.Thread(target=self._write) for _ in range(count)]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._end.set()
        for thread in self._threads:
            thread.join()
        assert self._errors == []

    def allow(self, writes):
        """Go on for this many further writes. The limit keeps the backlog short on a slow machine."""
        self._limit = len(self.acknowledged) + writes

    def wait(self):
        """Wait for the allowed writes."""
        wait_for(lambda: len(self.acknowledged) >= self._limit or self._errors)

    def _write(self):
        with _Client(self._port) as client:
            while not self._end.wait(0.005):
                if len(self.acknowledged) >= self._limit:
                    continue
                try:
                    with contextlib.suppress(*self._ignored):
                        self._act(client, self._random.choice(self._keys))
                except Exception as error:
                    self._errors.append(error)

    def _act(self, client, key):
        path = f"/{self._bucket}/{key}"
        chance = self._random.random()
        if chance < 0.15 and self.acknowledged:
            key, version = self._random.choice(self.acknowledged[-5:])
            tags = f"<Tagging><TagSet><Tag><Key>n</Key><Value>{chance}</Value></Tag></TagSet></Tagging>"
            self.inspected.add((key, version))
            reply = client.ask("PUT", f"/{self._bucket}/{key}?tagging=&versionId={version}", tags.encode())
            assert reply.status in (200, 405), reply  # 405: a delete marker
            return
        if chance < 0.35:
            reply = client.ask("DELETE", path)
        elif chance < 0.4:
            reply = _upload(client, path)
            self.inspected.add((key, reply.headers["x-amz-version-id"]))
        else:
            reply = client.ask("PUT", path, random.randbytes(300_000 if chance > 0.95 else 100))
        assert reply.status < 300, reply
        self.acknowledged.append((key, reply.headers["x-amz-version-id"]))


def _upload(client, path):
    upload = re.search(r"<UploadId>(.+?)<", client.ask("POST", f"{path}?uploads=").body.decode())[1]
    parts = ""
    for number in (1, 2):
        etag = client.ask(
            "PUT", f"{path}?partNumber={number}&uploadId={upload}", random.randbytes(70_000)
        ).etag
        parts += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
    body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>"
    return client.ask("POST", f"{path}?uploadId={upload}", body.encode())


def check_equal(first, second, bucket, *writers):
    """Both servers have the same versions in the same order, and among them all acknowledged writes."""
    versions = listed(first, bucket)
    assert listed(second, bucket) == versions
    stored = {(entry.key, entry.version) for entry in versions}
    assert {write for one in writers for write in one.acknowledged} <= stored
    objects = {(entry.key, entry.version) for entry in versions if entry.etag != "marker"}
    with S3Client(first.port) as one, S3Client(second.port) as other:
        for key, version in objects & {version for each in writers for version in each.inspected}:
            for query in ("", "tagging=&"):
                path = f"/{bucket}/{key}?{query}versionId={version}"
                assert one.ask("GET", path).body == other.ask("GET", path).body, path


def foreign(server):
    """A proxy behind which a BleepStore is taken for another server, and so makes its own version ids."""

    def behind(request):
        status, headers, body = ask(request)
        headers.pop("x-bleepstore-replication", None)
        return status, headers, body

    return listening(Faults(behind, f"127.0.0.1:{server.port}"))


def writes(proxy):
    """The requests other than GET and HEAD that a proxy has received."""
    return [request for request in proxy.seen if request.method not in ("GET", "HEAD")]
