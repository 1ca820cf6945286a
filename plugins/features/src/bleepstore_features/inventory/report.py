"""Writes one inventory report of a bucket into its destination bucket.

::

    PREFIX/BUCKET/ID/data/NAME.csv.gz                       the rows
    PREFIX/BUCKET/ID/hive/dt=2026-12-24-01-00/symlink.txt   the names of these files, for Hive and Athena
    PREFIX/BUCKET/ID/2026-12-24T01-00Z/manifest.json        the names, sizes and digests of these files
    PREFIX/BUCKET/ID/2026-12-24T01-00Z/manifest.checksum    the MD5 of the manifest, written last

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/storage-inventory-location.html

The rows are copied to a temporary file in one read, so that a report shows one state of the bucket. A process
of its own formats them (:mod:`bleepstore_features.inventory.files`).
"""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import sqlite3
import subprocess
import tempfile
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from time import monotonic

from bleepstore._time_units import HOUR, MINUTE
from bleepstore.exchange import Services
from bleepstore.interprocess.system import environment_without_secrets, start_module
from bleepstore.metadata import BucketRecord, Listing, ObjectEntry, ObjectRecord, VersionEntry
from bleepstore.metadata.arrivals import age_start
from bleepstore.metadata.lifecycle_rules import LIFECYCLE
from bleepstore.metadata.version_copy import COLUMNS, CREATE
from bleepstore.metadata.version_ids import place_id
from bleepstore.objects.current_rows import current_row, describes, is_listed
from bleepstore.storage.disk_files import lock_folder
from bleepstore.turns import shielded
from bleepstore.upkeep.store_listing import all_objects

from bleepstore_features.inventory.configuration import NEEDS_PYARROW, Inventory, can_write
from bleepstore_features.inventory.files import DataFile, ReportSpec, columns_of
from bleepstore_features.inventory.objects import ReportObjects
from bleepstore_features.shared.report_writes import FAULTS, problem_of

PAGE = 1000
FOLDER = "inventory-"
"""The names of temporary folders in the data directory begin with it."""
VERSIONS = "versions.db"
ROW_BYTES = 300
"""Disk space that a version needs in temporary files, at most, unless its key is very long."""
VERSIONS_PER_PAGE = 1000
ENCRYPTION_FIELDS = frozenset({"EncryptionStatus", "BucketKeyStatus"})
VARIABLES = (
    *("LANG", "LC_ALL", "LC_CTYPE", "PYTHONUTF8"),  # it must encode paths as the server does
    *("TMPDIR", "SQLITE_TMPDIR"),
    "ARROW_DEFAULT_MEMORY_POOL",
)
"""The program that writes the data files inherits these, in addition to the variables for its imports."""


class ReportFailed(Exception):
    """The report could not be written. The text says why."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """A report that was written."""

    id: str
    destination: str
    manifest: str
    """The key of ``manifest.json``."""
    rows: int
    files: int
    bytes: int
    """Size of the data files."""
    seconds: float


async def write_report(
    services: Services, bucket: BucketRecord, inventory: Inventory, *, is_scheduled: bool = False
) -> Report:
    """Write a report of the current state of ``bucket``. Raises ReportFailed, and leaves no data then.

    A scheduled report is named by a whole hour: AWS's tables for Athena look only for such partitions.
    """
    step = HOUR if is_scheduled else MINUTE
    begun = monotonic()
    started = services.clock()
    if not can_write(inventory.format):
        raise ReportFailed(NEEDS_PYARROW)
    destination = await services.metadata.bucket(inventory.destination)
    if destination is None:
        raise ReportFailed(f"the destination bucket {inventory.destination} does not exist")
    used = await services.metadata.usage(bucket.owner, bucket.id)
    _check_space(services, 0 if services.objects._lists_cloud else used.objects)
    objects = ReportObjects(services, bucket, destination, inventory)
    try:
        await objects.authorize()
        with _temporary_folder(services.directory) as folder:
            columns = columns_of(inventory.fields, older=inventory.older)
            await _copy_versions(services, bucket, folder / VERSIONS, inventory)
            files = await _format(services, bucket, inventory, folder, columns)
            data = await objects.put_data([(folder / file.name, file) for file in files])
            manifest = await objects.put_manifest(bucket.name, inventory.format, columns, data, started, step)
    except FAULTS as fault:
        await objects.remove()
        raise ReportFailed(problem_of(fault)) from fault
    return Report(
        id=inventory.id,
        destination=destination.name,
        manifest=manifest,
        rows=sum(file.rows for file in files),
        files=len(files),
        bytes=sum(file.size for file in files),
        seconds=round(monotonic() - begun, 3),
    )


def _check_space(services: Services, versions: int) -> None:
    """Check that temporary files cannot fill the disk and make other writes fail. Raises ReportFailed."""
    if services.directory is None:
        return
    needed = versions * ROW_BYTES
    if shutil.disk_usage(services.directory).free < 2 * needed:
        raise ReportFailed(f"{services.directory} needs {2 * needed // 1_000_000:,} MB of free disk space")


async def last_report(services: Services, bucket: BucketRecord, inventory: Inventory) -> str | None:
    """The key of the manifest of the last complete report in the destination. Raises StorageFault."""
    destination = await services.metadata.bucket(inventory.destination)
    if destination is None:
        return None
    folder = inventory.folder(bucket.name)
    after = ""
    reports = list[str]()
    while True:
        page = await services.objects.list_objects(
            destination, prefix=folder, delimiter="/", after=after, limit=PAGE
        )
        reports += [entry for entry in page.entries if isinstance(entry, str) and entry.endswith("Z/")]
        if not page.truncated:
            break
        last = page.entries[-1]
        after = last if isinstance(last, str) else last.key
    for dated in reversed(reports):
        if await is_listed(services.objects, destination, f"{dated}manifest.checksum"):
            return f"{dated}manifest.json"
    return None


# --- the data files -------------------------------------------------------------------------------------


async def _format(
    services: Services, bucket: BucketRecord, inventory: Inventory, folder: Path, columns: Sequence[str]
) -> Sequence[DataFile]:
    """Run the program that writes the data files. Raises ReportFailed."""
    settings = services.settings
    rules = None
    if LIFECYCLE in bucket.documents:
        rules = await services.metadata.bucket_document(bucket.id, LIFECYCLE)
    spec = ReportSpec(
        versions=str(folder / VERSIONS),
        folder=str(folder),
        format=inventory.format,
        bucket=bucket.name,
        columns=tuple(columns),
        encryption="SSE-S3" if settings.storage.encrypted_at_rest else "NOT-SSE",
        rules=None if rules is None else rules.decode(),
        day=settings.lifecycle.day,
    )
    status, output, errors = await _run(json.dumps(asdict(spec)).encode())
    if status:
        lines = errors.decode(errors="replace").strip().splitlines() or [f"exit status {status}"]
        raise ReportFailed(f"the data files could not be written: {lines[-1]}")
    return [DataFile(**json.loads(line)) for line in output.splitlines()]


async def _run(spec: bytes) -> tuple[int, bytes, bytes]:
    """Exit status, output and errors of the program. It is killed if the caller is cancelled."""
    process = start_module(
        "bleepstore_features.inventory.files",
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env=environment_without_secrets(*VARIABLES),
    )
    running = asyncio.ensure_future(asyncio.to_thread(process.communicate, spec))
    try:
        output, errors = await shielded(running)
    except asyncio.CancelledError:
        process.kill()
        await asyncio.wait((running,))
        raise
    return process.returncode, output, errors


@contextmanager
def _temporary_folder(directory: Path | None) -> Iterator[Path]:
    """A folder in the data directory. Folders of processes that were killed are removed first.

    The lock on a folder ends with its process.
    """
    if directory is not None:
        # A user's folder can have such a name too, but not the file that each report writes first.
        for versions in list(directory.glob(f"{FOLDER}*/{VERSIONS}")):
            with suppress(OSError), _locked(versions.parent):
                shutil.rmtree(versions.parent)
    folder = Path(tempfile.mkdtemp(prefix=FOLDER, dir=directory)).absolute()
    with _locked(folder):
        try:
            yield folder
        finally:
            shutil.rmtree(folder, ignore_errors=True)


@contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Lock a folder during the block. Raises BlockingIOError if another process uses it."""
    if (descriptor := lock_folder(folder)) is None:
        raise BlockingIOError(f"{folder}: is in use")
    try:
        yield
    finally:
        os.close(descriptor)
        with suppress(OSError):  # on Windows and NFS, the open file of the lock has kept the empty folder
            folder.rmdir()


async def _copy_versions(services: Services, bucket: BucketRecord, file: Path, inventory: Inventory) -> None:
    """Copy the versions of an inventory to an SQLite file (:mod:`bleepstore.metadata.version_copy`)."""
    prefix = inventory.prefix
    if services.objects._lists_cloud:
        pages = _cloud_rows(services, bucket, inventory)
    elif await services.metadata.copy_versions(bucket.id, file, prefix=prefix, older=inventory.older):
        return
    else:
        pages = _listed_rows(services, bucket, prefix, older=inventory.older)
    database = await asyncio.to_thread(sqlite3.connect, file, check_same_thread=False)
    try:
        await asyncio.to_thread(database.execute, CREATE)
        insert = f"INSERT INTO versions VALUES ({', '.join('?' * len(COLUMNS))})"  # noqa: S608 - no values
        async for page in pages:
            await asyncio.to_thread(database.executemany, insert, page)
        await asyncio.to_thread(database.commit)
    finally:
        await asyncio.to_thread(database.close)


async def _cloud_rows(
    services: Services, bucket: BucketRecord, inventory: Inventory
) -> AsyncIterator[list[Sequence[object]]]:
    """Rows of the table for copied versions, from a served bucket. Raises ReportFailed, StorageFault."""
    shows_encryption = not ENCRYPTION_FIELDS.isdisjoint(inventory.fields)
    page: list[Sequence[object]] = []
    count = 0
    async for entry in all_objects(services, bucket, prefix=inventory.prefix):
        if shows_encryption:  # the cloud's listing lacks it
            record = await current_row(services.objects, bucket, entry.key)
        else:
            _, record = await services.metadata.object(bucket.name, entry.key)
        if record is not None and not describes(record, entry):
            record = None  # its ACL and tags belong to other bytes
        page.append((*_listed_row(entry, record), entry.modified))
        if len(page) == VERSIONS_PER_PAGE:
            count += len(page)
            _check_space(services, count)  # the number of objects is not known in advance
            yield page
            page = []
    yield page


async def _listed_rows(
    services: Services, bucket: BucketRecord, prefix: str, *, older: bool
) -> AsyncIterator[list[Sequence[object]]]:
    """Rows of the table for copied versions, from an engine that cannot copy them. ACLs, tags, locks and
    encryption are missing, and the bucket may change between two pages."""
    after = ("", "")
    while True:
        page: Listing[ObjectEntry] | Listing[VersionEntry]
        if older:
            page = await services.metadata.list_versions(
                bucket.id, prefix=prefix, delimiter="", after=after, limit=VERSIONS_PER_PAGE
            )
        else:
            page = await services.metadata.list_objects(
                bucket.id, prefix=prefix, delimiter="", after=after[0], limit=VERSIONS_PER_PAGE
            )
        entries = [entry for entry in page.entries if not isinstance(entry, str)]
        yield [(*_listed_row(entry), await _age_start(services, bucket, entry)) for entry in entries]
        if not page.truncated:
            return
        last = page.entries[-1]
        assert not isinstance(last, str)
        after = last.key, place_id(last.seq) if isinstance(last, VersionEntry) else ""


async def _age_start(services: Services, bucket: BucketRecord, entry: ObjectEntry | VersionEntry) -> int:
    """Only the expiration date of a latest version needs it, so other rows save the read."""
    record = None
    if LIFECYCLE in bucket.documents and getattr(entry, "is_latest", True):
        _, record = await services.metadata.object(bucket.name, entry.key)
    return entry.modified if record is None else age_start(record)


def _listed_row(entry: ObjectEntry | VersionEntry, record: ObjectRecord | None = None) -> Sequence[object]:
    seq, latest, marker = (
        (entry.seq, entry.is_latest, entry.marker) if isinstance(entry, VersionEntry) else (0, True, False)
    )
    described = (entry.size, entry.etag, entry.modified, entry.owner, entry.storage_class)
    acl = None if record is None else record.properties.acl
    tags = None if record is None else record.properties.tags
    encryption = None if record is None else record.attributes.encryption
    lock = (None, None, None)
    return (
        *(entry.key.encode(), seq, entry.version, latest, marker),
        *described,
        *(entry.checksum_algorithm, acl, tags),
        *lock,
        *((None, None) if encryption is None else (encryption.algorithm, encryption.bucket_key)),
    )
