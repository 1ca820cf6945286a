"""One pass of an import from a folder, an S3 server or a cloud, in both directions."""

from __future__ import annotations

import asyncio
from argparse import Namespace
from collections.abc import AsyncIterator, Callable, Collection
from contextlib import closing

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.upkeep.store_listing import readable_buckets

from bleepstore_transfer.command_runner import CircuitBreaker, counting
from bleepstore_transfer.copied_locks import locking_buckets
from bleepstore_transfer.copy_records import open_records
from bleepstore_transfer.extra_objects import ExtraObjects
from bleepstore_transfer.import_pass import ImportPass
from bleepstore_transfer.import_sources import Item, Source
from bleepstore_transfer.listed_keys import ListedKeys
from bleepstore_transfer.progress import MIB
from bleepstore_transfer.run_report import Report

LONG_PASS_OBJECTS = 1000
LONG_PASS_BYTES = 1024 * MIB
"""The progress bar needs a second listing. A later pass pays for it only after it has copied this much."""


async def copy_source(
    options: Namespace,
    services: Services,
    report: Report,
    open_source: Callable[[Report], Source],
    with_own_rules: Collection[str],
) -> None:
    """Raises CommandFailed, and the errors of the store that concern all objects."""
    source = open_source(report)
    names = await selected_buckets(options, source, report)
    source.locking_buckets = await locking_buckets(services)
    source.needs_certainty = options.verify
    buckets: dict[str, BucketRecord | None] = {}

    async def bucket_of(name: str) -> BucketRecord | None:
        if name not in buckets:
            buckets[name] = await find_bucket(services, name, make=not options.dry_run)
        return buckets[name]

    async def import_item(item: Item) -> None:
        await importer.import_item(await bucket_of(item.bucket), item)

    async def sizes(silent: Report) -> AsyncIterator[int]:
        while is_later_pass and not _is_long(report):  # noqa: ASYNC110 - the progress line also polls
            await asyncio.sleep(1)
        async for item in open_source(silent).items(options.bucket, options.prefix):
            yield item.size * (2 if options.verify else 1)

    async def is_empty(name: str) -> bool:
        if listed.has_any(name):
            return False
        return not options.prefix or await anext(open_source(Report.silent()).items([name], ""), None) is None

    if not options.prefix:
        for name in names:
            if await bucket_of(name) is None and options.verify:
                report.add_note("to create", name, "", "the store lacks this bucket")

    with (
        open_records(services.directory, source.origin_of, dry_run=options.dry_run) as records,
        closing(ListedKeys()) as listed,
    ):
        is_later_pass = any(map(records.has, names))
        importer = ImportPass(
            services, source, report, options, with_own_rules=with_own_rules, records=records, listed=listed
        )
        for name in names:
            if (bucket := await services.metadata.bucket(name)) is not None:
                await importer.prepare(bucket, options.prefix)
        async with counting(report, sizes):
            await for_each(source.items(options.bucket, options.prefix), import_item, at_once=source.at_once)
        if not (options.verify or options.delete):
            return

        extras = ExtraObjects(
            services=services,
            source=source,
            report=report,
            options=options,
            records=records,
            listed=listed,
            import_item=importer.import_item,
            breaker=CircuitBreaker(),
        )
        async for bucket in readable_buckets(services):
            # The source may have deleted a whole bucket since an earlier pass.
            is_selected = not options.bucket or bucket.name in options.bucket
            if bucket.name in names or (is_selected and records.has(bucket.name)):
                await extras.check(bucket, is_source_empty=await is_empty(bucket.name))


async def selected_buckets(options: Namespace, source: Source, report: Report) -> list[str]:
    """The names of the buckets that the import fills. Raises CommandFailed."""
    if options.verify:
        report.promise_verdict()
    names = [name async for name in source.buckets(options.bucket)]
    for name in sorted(set(options.bucket) - set(names)):
        text = f"{options.source} has no such bucket: to import into this bucket, use --into {name}"
        report.add_finding("not found", name, "", text)
    return names


def _is_long(report: Report) -> bool:
    return report.counts.get("imported", 0) > LONG_PASS_OBJECTS or report.progress.moved > LONG_PASS_BYTES
