"""``bleepstore rescan``: compares the metadata of a gateway with the cloud. ``--fix`` updates the metadata.

The store of a served folder or cloud bucket can also be rescanned while its server runs. The comparison is
in ``bleepstore_upkeep.rescanning``.
"""

from __future__ import annotations

import asyncio
from argparse import ArgumentParser, Namespace
from collections.abc import AsyncIterator
from functools import partial
from importlib.util import find_spec

from bleepstore.config.data_directory import CLOUDS
from bleepstore.exchange import Services
from bleepstore.interprocess import system
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.store_listing import all_buckets, all_rows
from bleepstore.upkeep.upstream_listing import gateway_of, upstream_of

from bleepstore_transfer.command_runner import add_options, counting, run_on_store, warn_of_live_objects
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.verifying import verify_stored


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("--fix", action="store_true", help="update the metadata to match the cloud or folder")
    text = "also compare headers and metadata, read all data, and compare digests"
    parser.add_argument("--verify", action="store_true", help=text)
    add_options(parser, copies=False)


def run(options: Namespace) -> int:
    if find_spec("bleepstore_upkeep") is None:
        raise CommandFailed(
            "the rescan command needs the upkeep plugin, which is not installed: reinstall bleepstore-core"
        )
    backend = options.settings.storage.backend
    # The section of a third party's backend can have a setting with this name and another meaning.
    cloud = options.settings.sections.get(f"storage.{backend}") if backend in CLOUDS else None
    as_bucket = getattr(cloud, "as_bucket", None)
    is_served = backend == "files" or as_bucket is not None
    store = partial(options.open_store, shared=is_served)
    return asyncio.run(run_on_store(options, store, partial(_rescan, options)))


async def _rescan(options: Namespace, services: Services, report: Report) -> None:
    from bleepstore_upkeep.rescanning.rescan import Rescan  # the help works without this package
    from bleepstore_upkeep.rescanning.restore_rescan import record_rescan

    gateway = gateway_of(services)
    if gateway is None:
        remedy = "check this store with `bleepstore scrub`"
        raise CommandFailed(
            system.not_on_windows("served folders to rescan", remedy)
            or f"only a gateway can be rescanned: {remedy}"
        )
    warn_of_live_objects(services)

    async def sizes(_: Report) -> AsyncIterator[int]:  # an estimate: it has only objects that have a row
        async for bucket in all_buckets(services, options.bucket):
            async for entry in all_rows(services, bucket):
                yield entry.size if options.verify else 0

    verify = partial(verify_stored, services, report=report) if options.verify else None
    rescan = Rescan(upstream_of(services, gateway, report, options.bucket), fix=options.fix, verify=verify)
    async with counting(report, sizes):
        await rescan.run()
    if options.fix and not options.bucket:
        await record_rescan(services)
