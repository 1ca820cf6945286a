"""``bleepstore export``: copies objects of a store or a backup to a directory or another S3 server.

Objects that the destination already has are skipped, so that an interrupted export can be continued.
"""

from __future__ import annotations

import asyncio
import re
from argparse import ArgumentParser, Namespace
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

from bleepstore.auth.policies.named_buckets import NEEDS_OWNER
from bleepstore.backups.folder_records import check_outside
from bleepstore.backups.point_options import add_point_options, check_apart, open_backup, refuse_point_options
from bleepstore.exchange import Services
from bleepstore.interprocess import system
from bleepstore.metadata import BucketRecord, MetadataDamaged
from bleepstore.sqlite.files.folder_kinds import check_ordinary_folder, is_backup, refuse_path_of_target
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.upkeep.store_listing import PAGE, all_buckets, all_objects, older_versions, readable_buckets
from bleepstore.upkeep.upstream_listing import gateway_of
from bleepstore.user_input.bucket_addresses import merge_prefixes

from bleepstore_transfer import s3_endpoint
from bleepstore_transfer.command_runner import (
    add_options,
    counting,
    run_on_store,
    warn_of_live_objects,
)
from bleepstore_transfer.export_targets import Target
from bleepstore_transfer.object_export import Export
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.self_copies import check_export
from bleepstore_transfer.store_folders import is_data_directory
from bleepstore_transfer.tree_target import TreeTarget
from bleepstore_transfer.unseen_objects import report_unseen

LISTING_ERRORS = (MetadataDamaged, TypeError, AttributeError, ValueError, LookupError)
"""Listings check only keys, so a damaged value can cause any of these."""


def configure(parser: ArgumentParser) -> None:
    text = "a directory, which gets a subdirectory for each bucket, or s3://[BUCKET[/PREFIX]]"
    parser.add_argument("destination", metavar="DEST", help=text)
    s3_endpoint.add_options(parser)
    add_options(parser)
    add_point_options(parser)
    text = "key file for the backups, if DIR is a backup URL (default: backup.key_file)"
    parser.add_argument("--key-file", metavar="FILE", type=Path, help=text)
    parser.set_defaults(arrange=_arrange, url=None)


def _arrange(options: Namespace) -> None:
    if options.directory is not None and re.match(r"[a-z][a-z0-9]*://", options.directory):
        options.url = options.directory
        options.directory = None
    refuse_path_of_target(options.directory)


def run(options: Namespace) -> int:
    reason = system.not_on_windows("export to a folder", "download the objects with `aws s3 sync`")
    if reason and not options.destination.startswith(s3_endpoint.SCHEME):
        raise CommandFailed(reason)
    merge_prefixes(options)
    if options.url is None:
        refuse_point_options(options, "the source is a data directory: give the URL before DEST")
        store = partial(options.open_store, shared=True)
    else:
        if not options.destination.startswith(s3_endpoint.SCHEME):
            check_apart(options.url, Path(options.destination))
        store = partial(open_backup, options, options.url)
    return asyncio.run(run_on_store(options, store, partial(_export, options)))


async def _export(options: Namespace, services: Services, report: Report) -> None:
    if gateway_of(services) is not None and _is_backup(options, services):
        raise CommandFailed(
            f"{services.directory}: contains only the metadata of a gateway or a served folder, and no "
            "objects: export from that store"
        )
    if is_backup(services.directory) and services.settings.storage.backend != "local":
        # The export would read the blobs of the original, and seem to prove that the backup has them.
        raise CommandFailed(f"{services.directory}: is a metadata-only backup: export from its store")
    warn_of_live_objects(services)
    buckets, damaged = await _buckets(services, options.bucket)
    missing = sorted(set(options.bucket) - {bucket.name for bucket in buckets} - set(damaged))
    if missing:
        hint = "; to export a snapshot, fork it first" if "@" in missing[0] else ""
        raise CommandFailed(f"--bucket {missing[0]}: this bucket does not exist{hint}")
    target = _target(options, services, len(buckets) + len(damaged))
    for name in damaged:
        text = f"a bucket whose row cannot be read is not exported: {_rescue(services)} may recover it"
        report.add_finding("damaged", name, "", text)
    await check_export(options, services, [bucket.name for bucket in buckets])
    searches_backup = options.prefix and _is_backup(options, services)
    if searches_backup and not await _has_prefix(options, services, buckets):
        hint = ": `bleepstore backups find` searches all backups" if options.url else ""
        for name in options.bucket or ["*"]:
            report.add_finding("not found", name, options.prefix, f"the backup has no such key{hint}")
        return
    export = Export(services, target, report, options)

    async def sizes(silent: Report) -> AsyncIterator[int]:
        for bucket in buckets:
            async for _, size in _keys(services, bucket, options.prefix, silent):
                yield size * (2 if options.verify else 1)

    await target.start(report, dry_run=options.dry_run)
    try:
        async with counting(report, sizes):
            for bucket in buckets:
                await target.bucket(bucket)
                keys = _keys(services, bucket, options.prefix, report)
                await for_each(keys, partial(export.export_object, bucket), at_once=target.at_once)
                await _report_older(services, bucket, options.prefix, report)
    finally:
        await target.stop()
    await _report_hidden(options, services, buckets, report)
    await report_unseen(options, services, report)
    if not options.bucket and not options.prefix:
        await _mention_rest(services, buckets, report, has_object_acls=export.has_seen_acl)


async def _mention_rest(
    services: Services, buckets: Sequence[BucketRecord], report: Report, *, has_object_acls: bool
) -> None:
    """Say what else the store has, because an export of all objects could be taken for a backup."""
    names = []
    with suppress(*LISTING_ERRORS):  # damaged users do not concern an export
        if (await services.metadata.iam_documents("user/", limit=1)).entries:
            names.append("users")
    if any(bucket.documents - {NEEDS_OWNER} for bucket in buckets):
        names.append("bucket settings")
    if has_object_acls or any(bucket.acl is not None for bucket in buckets):
        names.append("ACLs")
    if names:
        report.mention(names, "an export contains only objects: `bleepstore backup` saves the rest")


async def _buckets(services: Services, only: Sequence[str]) -> tuple[list[BucketRecord], list[str]]:
    """The selected buckets, and the names of the damaged ones. ``*`` stands for names that are unknown."""
    with suppress(*LISTING_ERRORS):
        return [bucket async for bucket in all_buckets(services, only)], []

    intact = [bucket async for bucket in readable_buckets(services) if not only or bucket.name in only]
    if not only:
        return intact, ["*"]
    return intact, sorted(set(only) - {bucket.name for bucket in intact})


def _rescue(services: Services) -> str:
    return "`bleepstore salvage`" if services.settings.storage.backend == "local" else "a restore"


async def _keys(
    services: Services, bucket: BucketRecord, prefix: str, report: Report
) -> AsyncIterator[tuple[str, int]]:
    """Yield the keys and sizes of the objects. If a damaged row ends the listing, go on without it."""
    after = ""
    try:
        async for entry in all_objects(services, bucket, prefix=prefix):
            after = entry.key
            yield entry.key, int(entry.size)
    except LISTING_ERRORS:
        if services.objects._lists_cloud:
            raise  # the remaining rows are not the remaining objects
        text = f"objects whose rows cannot be read are not exported: {_rescue(services)} may recover them"
        report.add_finding("damaged", bucket.name, "", text)
        while page := await services.metadata.upstream_states(bucket, after=after, limit=PAGE):
            after = page[-1][0]
            for key, size, _, _ in page:
                if key.startswith(prefix):
                    yield key, size if isinstance(size, int) else 0


async def _report_older(services: Services, bucket: BucketRecord, prefix: str, report: Report) -> None:
    try:
        older = await older_versions(services, bucket, prefix=prefix)
    except LISTING_ERRORS:
        report.add_finding("damaged", bucket.name, "", "its older versions cannot be counted")
        return
    if older:
        text = (
            f"{older:,} {'is' if older == 1 else 'are'} not exported: an export contains only the latest "
            "versions"
        )
        report.add_note("older versions", bucket.name, "", text, number=older, versions=older)


def _is_backup(options: Namespace, services: Services) -> bool:
    return options.url is not None or is_backup(services.directory)


async def _has_prefix(options: Namespace, services: Services, buckets: Sequence[BucketRecord]) -> bool:
    for bucket in buckets:
        page = await services.metadata.list_objects(
            bucket.id, prefix=options.prefix, delimiter="", after="", limit=1
        )
        if page.entries:
            return True
    return False


async def _report_hidden(
    options: Namespace, services: Services, buckets: Sequence[BucketRecord], report: Report
) -> None:
    """Name the snapshots of the exported buckets, and the forks that are still being copied."""
    reads = services.metadata.copy_reads
    if reads is None:
        return
    for bucket in buckets:
        count = len(await reads.snapshots(bucket))
        if count:
            text = f"{count:,} {'is' if count == 1 else 'are'} not exported: to export one, fork it first"
            report.add_note("snapshots", bucket.name, "", text, number=count, snapshots=count)
    if options.bucket:
        return
    for copy in await reads.unfinished():
        if copy.state == "copying" and copy.origin.kind == "fork":
            text = "not exported, because it is still being copied"
            report.add_note("unfinished forks", copy.origin.name, "", text)


def _target(options: Namespace, services: Services, buckets: int) -> Target:
    if not options.destination.startswith(s3_endpoint.SCHEME):
        check_ordinary_folder(options.destination, "the path of an ordinary folder, or s3://BUCKET")
        root = Path(options.destination).absolute()
        if is_data_directory(root):
            raise CommandFailed(f"{root} is a BleepStore data directory: export to another directory")
        check_outside(services.settings, root)
        return TreeTarget(root, services)
    place = s3_endpoint.parse_url(options.destination)
    if place.bucket is not None and buckets > 1:
        raise CommandFailed(
            f"{place} is for one bucket: select it with --bucket, or export all buckets to s3://"
        )
    from bleepstore_transfer.endpoint_target import EndpointTarget

    return EndpointTarget(s3_endpoint.Endpoint(options), place)
