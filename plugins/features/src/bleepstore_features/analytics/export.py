"""Writes the storage class analysis of a bucket: how many bytes it has in each storage class, by age.

Each analytics configuration with a ``DataExport`` has one CSV file in its destination, to which each day adds
rows: ``PREFIX/BUCKET/ID/storage-class-analysis.csv``. AWS's columns about requests are empty, because this
server does not count them by the age of objects.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/analytics-storage-class.html
"""

from __future__ import annotations

import asyncio
import csv
import io
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import pairwise

from bleepstore._time_units import DAY
from bleepstore.access import ServiceCaller
from bleepstore.auth.policy_terms import ARN
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.objects.name_rules import stored_key
from bleepstore.pacer import Pacer
from bleepstore.turns import in_turns
from bleepstore.xml.configuration_set import configurations
from bleepstore.xml.object_filter import FilterIndex, ObjectFilter
from bleepstore.xml.shapes import AnalyticsConfiguration

from bleepstore_features.analytics import ANALYTICS
from bleepstore_features.shared.csv_cells import encoded_cell
from bleepstore_features.shared.key_prefixes import common_prefix
from bleepstore_features.shared.report_writes import FAULTS, authorize_report, problem_of, put_report

COLUMNS = (
    *("Date", "ConfigId", "Filter", "StorageClass", "ObjectAge", "ObjectCount", "DataUploaded_MB"),
    *("Storage_MB", "DataRetrieved_MB", "GetRequestCount", "CumulativeAccessRatio"),
    *("ObjectAgeForSIATransition", "RecommendedObjectAgeForSIATransition"),
)
FIRST_DAYS = (0, 15, 30, 45, 60, 75, 90, 120, 150, 180, 365, 730)
"""The lowest age of each group, in days."""
GROUPS = (
    *(f"{first:03}-{after - 1:03}" for first, after in pairwise(FIRST_DAYS)),
    "730+",
    "ALL",
)
"""The groups in the order of the file. The last one has all objects."""
MIN_SIZE = 128 * 1024
"""Smaller objects are only in the group ``ALL``."""
MB = 1024 * 1024
MAX_DAYS = 1000
"""The file has the rows of this many days."""
MAX_FILE_BYTES = 16 * 1024 * 1024
"""A larger file was not written by this module, and is replaced."""
NOT_COUNTED = "this server serves a cloud bucket, and does not know the ages and classes of all its objects"
PAGE = 1000


@dataclass(frozen=True, slots=True, kw_only=True)
class Analysis:
    """An analytics configuration with an export."""

    id: str
    filter: ObjectFilter
    destination: str
    """Name of the destination bucket."""
    key: str


@dataclass(slots=True, kw_only=True)
class Export:
    """The result for one configuration."""

    id: str
    destination: str
    key: str
    objects: int = 0
    bytes: int = 0
    problem: str = ""
    """Why the file was not written."""


class Sizes:
    """Objects and bytes by storage class, for each of the GROUPS."""

    def __init__(self) -> None:
        self.by_class: dict[str, list[list[int]]] = defaultdict(lambda: [[0, 0] for _ in GROUPS])

    def add(self, storage_class: str, age: int, size: int) -> None:
        """Count an object. Its ``age`` is in milliseconds."""
        groups = self.by_class[storage_class]
        counted = [groups[-1]]
        if size >= MIN_SIZE:
            counted.append(groups[max(bisect_right(FIRST_DAYS, age // DAY) - 1, 0)])
        for group in counted:
            group[0] += 1
            group[1] += size


async def read_analyses(services: Services, bucket: BucketRecord) -> Sequence[Analysis]:
    """The configurations of a bucket that have an export."""
    document, analyses = await services.metadata.bucket_document(bucket.id, ANALYTICS), []
    for id, configuration in (await configurations(document, AnalyticsConfiguration)).items():
        analysis = configuration.storage_class_analysis
        if analysis is None or analysis.data_export is None or analysis.data_export.destination is None:
            continue
        destination = analysis.data_export.destination.s3bucket_destination
        assert destination is not None
        analyses.append(
            Analysis(
                id=id,
                filter=ObjectFilter(configuration.filter),
                destination=(destination.bucket or "").removeprefix(ARN),
                key=stored_key(services.dialect, export_key(destination.prefix, bucket.name, id)),
            )
        )
    return analyses


def export_key(prefix: str | None, bucket: str, id: str) -> str:
    """The key of the file of a configuration, with the prefix of its destination."""
    folder = f"{prefix.rstrip('/')}/" if prefix else ""
    return f"{folder}{bucket}/{id}/storage-class-analysis.csv"


async def write_exports(
    services: Services, bucket: BucketRecord, analyses: Sequence[Analysis]
) -> Sequence[Export]:
    """Read the bucket once, and write all files. An export that fails has a ``problem``."""
    exports = [Export(id=one.id, destination=one.destination, key=one.key) for one in analyses]
    if services.objects._lists_cloud:
        for export in exports:
            export.problem = f"{NOT_COUNTED}: delete the analytics configuration"
        return exports
    destinations: dict[str, BucketRecord] = {}
    caller = ServiceCaller(bucket.name, bucket.owner)
    try:
        async for export in in_turns(exports):
            record = await services.metadata.bucket(export.destination)
            if record is None:
                export.problem = f"the destination bucket {export.destination} does not exist"
                continue
            try:
                destinations[export.id] = await authorize_report(services, caller, record, export.key)
            except S3Error as error:
                export.problem = error.message
        possible = {one.id: one for one in analyses if one.id in destinations}
        sizes = await _measure(services, bucket, possible) if possible else {}
    except FAULTS as fault:
        for export in exports:
            export.problem = export.problem or problem_of(fault)
        return exports
    for export in exports:
        if export.id in sizes:
            everything = [groups[-1] for groups in sizes[export.id].by_class.values()]
            export.objects, export.bytes = (sum(group[i] for group in everything) for i in (0, 1))
            try:
                await _write(services, caller, destinations[export.id], possible[export.id], sizes[export.id])
            except FAULTS as fault:
                export.problem = problem_of(fault)
    return exports


async def _measure(
    services: Services, bucket: BucketRecord, analyses: Mapping[str, Analysis]
) -> Mapping[str, Sizes]:
    """The sizes for each configuration. Only the latest versions count."""
    sizes = {id: Sizes() for id in analyses}
    index = FilterIndex({id: analysis.filter for id, analysis in analyses.items()})
    prefixes = [analysis.filter.prefix for analysis in analyses.values()]
    prefix = common_prefix(prefixes)
    after = ("", 0)
    last = None
    now = services.clock()
    while True:
        page = await services.metadata.aged_versions(bucket.id, prefix=prefix, after=after, limit=PAGE)
        async for row in in_turns(page):
            if row.key != last and not row.marker:
                tags = "" if row.tags is None else row.tags.decode()
                for id in index.matching(row.key, tags):
                    sizes[id].add(row.storage_class, now - row.modified, row.size)
            last = row.key
        if len(page) < PAGE:
            return sizes
        after = page[-1].key, page[-1].seq
        await Pacer.of(services).pace()


# --- the file -------------------------------------------------------------------------------------------


async def _write(
    services: Services, caller: ServiceCaller, destination: BucketRecord, analysis: Analysis, sizes: Sizes
) -> None:
    """Add the rows of today. Raises FAULTS."""
    stored = (await services.metadata.object(destination.name, analysis.key))[1]
    before = b""
    if stored is not None and stored.size <= MAX_FILE_BYTES:
        before = b"".join([piece async for piece in services.objects.read(stored)])
    now = services.clock()
    today = _rows(analysis, sizes, datetime.fromtimestamp(now // 1000, UTC))
    content = await asyncio.to_thread(merge, before, today)
    await put_report(services, caller, destination, analysis.key, content, "text/csv")


def _rows(analysis: Analysis, sizes: Sizes, at: datetime) -> list[list[str]]:
    if not sizes.by_class:
        sizes.by_class["STANDARD"]  # so that an empty bucket has rows too
    names = [f"{at:%m-%d-%Y}", encoded_cell(analysis.id), _filter_cell(analysis.filter)]
    return [
        [*names, storage_class, group, str(count), "", _megabytes(size), *[""] * 5]
        for storage_class, groups in sizes.by_class.items()
        for group, (count, size) in zip(GROUPS, groups, strict=True)
    ]


def _megabytes(size: int) -> str:
    return f"{size / MB:.6f}".rstrip("0").rstrip(".")


def merge(before: bytes, today: list[list[str]]) -> bytes:
    """Replace the rows of today in a file, and remove the rows of the oldest days.

    As on AWS, rows are sorted by age group and then by date.
    """
    try:
        head, *rows = csv.reader(io.StringIO(before.decode(errors="replace"))) if before else ([],)
    except csv.Error:
        head = []
        rows = []
    if tuple(head) != COLUMNS or any(len(row) != len(COLUMNS) or row[4] not in GROUPS for row in rows):
        rows = []  # another program has written the file
    rows = [row for row in rows if row[0] != today[0][0]] + today

    def day(row: list[str]) -> tuple[str, str]:
        return row[0][6:], row[0][:5]

    kept = {*sorted({day(row) for row in rows})[-MAX_DAYS:]}
    rows = sorted((row for row in rows if day(row) in kept), key=lambda row: (GROUPS.index(row[4]), day(row)))
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows([COLUMNS, *rows])
    return text.getvalue().encode()


def _filter_cell(filter: ObjectFilter) -> str:
    """Return a text such as ``prefix=photos/&tag=team:a``. It is empty if all objects match."""
    parts = [f"prefix={encoded_cell(filter.prefix)}"] if filter.prefix else []
    tags = sorted(f"tag={encoded_cell(key)}:{encoded_cell(value)}" for key, value in filter.tags)
    return "&".join([*parts, *tags])
