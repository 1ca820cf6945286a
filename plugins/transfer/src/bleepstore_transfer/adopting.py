"""``bleepstore import`` without a source: adds metadata for the objects in the cloud of a gateway."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import AsyncIterator
from functools import partial

from bleepstore.app.provisioning.configured_buckets import adopt_folder
from bleepstore.metadata import BucketRecord
from bleepstore.storage.native import UpstreamObject
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.upkeep.upstream_listing import Upstream, is_same, upstream_of

from bleepstore_transfer.command_runner import counting
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.verifying import verify_stored


async def adopt_all(options: Namespace, upstream: Upstream, report: Report) -> None:
    """Add metadata for the objects in the cloud."""
    services = upstream.services

    async def sizes(silent: Report) -> AsyncIterator[int]:
        listing = upstream_of(services, upstream.gateway, silent, options.bucket)
        async for name in listing.buckets():
            async for listed in listing.objects(name, options.prefix):
                yield listed.size if options.verify else 0

    async with counting(report, sizes):
        async for name in upstream.buckets():
            if options.dry_run:
                bucket = await services.metadata.bucket(name)
            else:
                bucket = await adopt_folder(services, name)
            await for_each(
                upstream.objects(name, options.prefix), partial(_adopt, options, upstream, report, bucket)
            )


async def _adopt(
    options: Namespace,
    upstream: Upstream,
    report: Report,
    bucket: BucketRecord | None,
    listed: UpstreamObject,
) -> None:
    """Add metadata for one object in the cloud, if it has none."""
    key = listed.key
    row = await upstream.row(bucket, key)
    if row is not None and is_same(row, listed):
        report.count("here already")
    elif row is not None and not options.overwrite:
        remedy = "update the store with --overwrite or `bleepstore rescan --fix`"
        text = f"{upstream.place} has a different object: {remedy}"
        report.add_finding("changed", listed.bucket, key, text)
        return
    elif options.dry_run or bucket is None:
        report.count("to import")
        return
    else:
        is_updated = await upstream.update_row(bucket, listed.name, key, row)
        if not is_updated:
            return
        is_deleted = await upstream.row(bucket, key) is None
        report.count("deleted during the import" if is_deleted else "imported")
    if options.verify and bucket is not None:
        await verify_stored(upstream.services, bucket, key, report)
