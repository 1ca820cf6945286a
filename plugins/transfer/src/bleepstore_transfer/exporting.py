"""``bleepstore export``: copies objects of a store or a backup to a directory or another S3 server.

Objects that the destination already has are skipped, so that an interrupted export can be continued.
"""

from __future__ import annotations

import asyncio
import re
from argparse import ArgumentParser, Namespace
from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing, nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import Any

from bleepstore.backups.folder_records import check_outside
from bleepstore.backups.point_options import add_point_options, check_apart, open_backup, refuse_point_options
from bleepstore.exchange import Services
from bleepstore.interprocess import system
from bleepstore.metadata import BucketRecord, MetadataDamaged, ObjectRecord
from bleepstore.objects.current_rows import row_of_listed
from bleepstore.objects.store import CHANGED
from bleepstore.sqlite.files.folder_kinds import check_ordinary_folder, is_backup, refuse_path_of_target
from bleepstore.storage import StorageFault
from bleepstore.storage._cloud_bucket import cloud_of, served_cloud
from bleepstore.storage.native import NativeBackend
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.upkeep.store_listing import PAGE, all_buckets, all_objects, older_versions, readable_buckets
from bleepstore.upkeep.upstream_listing import gateway_of, is_same, upstream_of
from bleepstore.user_input.bucket_addresses import merge_prefixes

from bleepstore_transfer import s3_endpoint
from bleepstore_transfer.command_runner import (
    CircuitBreaker,
    add_options,
    counting,
    run_on_store,
    warn_of_live_objects,
)
from bleepstore_transfer.export_targets import State, Target
from bleepstore_transfer.import_sources import SMALL
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.self_copies import check_export
from bleepstore_transfer.store_folders import is_data_directory
from bleepstore_transfer.tree_target import TreeTarget
from bleepstore_transfer.verifying import VerificationFailed, fault_of, stored_pieces, verified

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
    try:
        await _report_omitted(options, services, report)
    except MetadataDamaged:
        text = "a damaged row has stopped the search for objects that only the cloud or folder has"
        report.add_finding("damaged", "*", "", text)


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


async def _report_omitted(options: Namespace, services: Services, report: Report) -> None:
    """Report the objects of a cloud or folder that have no rows. Raises MetadataDamaged."""
    if services.objects.is_watched or served_cloud(services.storage) is not None:
        await _report_unscanned(options, services, report)
        return
    gateway = gateway_of(services)
    if gateway is not None:
        await _warn_of_unimported(options, services, gateway.storage, report)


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


async def _warn_of_unimported(
    options: Namespace, services: Services, cloud: NativeBackend, report: Report
) -> None:
    text = "the export omits objects in the cloud that are not imported"
    try:
        example = await _first_unimported(options, services, cloud)
    except StorageFault as fault:
        report.warn(f"{text}, and could not look for them: {fault}")
        return
    if example is not None:
        complete = getattr(options, "complete", str)
        command = complete("`bleepstore import DIR`")
        report.warn(f"{text}, such as {example}: {command} adds them, or says why it cannot")


async def _first_unimported(options: Namespace, services: Services, cloud: NativeBackend) -> str | None:
    """Name one selected object that has no row. Counting all could take much longer than the export."""
    names = options.bucket or [name async for name in cloud.buckets()]
    for name in names:
        if name == "":
            return "those outside bucket folders"
        if await services.metadata.bucket(name) is None:
            return f"those in {name}/"
        async for key in _upstream_keys(cloud, name, options.prefix):
            with suppress(MetadataDamaged):  # the export has reported it
                _, row = await services.metadata.object(name, key)
                if row is None:
                    return f"{name}/{key}"
    return None


async def _upstream_keys(storage: NativeBackend, bucket: str, prefix: str) -> AsyncIterator[str]:
    """Yield the keys in the cloud. Our own backends also list those that cannot be imported."""
    cloud = cloud_of(storage)
    if cloud is None:
        async for upstream in storage.objects(bucket, prefix=prefix):
            yield upstream.key
        return
    async for page in cloud.entries(bucket, prefix=prefix):
        for entry in page:
            yield entry.key


async def _report_unscanned(options: Namespace, services: Services, report: Report) -> None:
    """Report the objects that the export has missed.

    The export follows the rows, and a served folder can have files that no scan has seen yet. The listing
    of a served bucket hides only the keys that cannot be served.
    """
    gateway = gateway_of(services)
    assert gateway is not None
    text = "not exported because no scan has seen this state: run `bleepstore rescan --fix`, and export again"
    findings = _Unreachable(report, serves_folder=services.objects.is_watched)
    upstream = upstream_of(services, gateway, findings, options.bucket)
    async for name in upstream.buckets():
        async for listed in upstream.objects(name, options.prefix):
            if services.objects._lists_cloud:
                continue
            with suppress(MetadataDamaged):  # the export has reported it
                _, row = await services.metadata.object(name, listed.key)
                if row is None or not is_same(row, listed):
                    report.add_finding("unknown", name, listed.key, text)


class _Unreachable:
    """Receives the findings of a scan, and reports the folders and objects that the export could not see."""

    def __init__(self, report: Report, *, serves_folder: bool) -> None:
        self._report = report
        self._serves_folder = serves_folder

    def count_object(self) -> None:
        """Do nothing, because the export has counted its objects."""

    def add_finding(self, kind: str, bucket: str, key: str, detail: str, **more: Any) -> None:
        is_closed_folder = kind == "unreadable" and (not key or key.endswith("/"))
        is_unserved_object = kind == "unusable" and not self._serves_folder
        if kind == "unmounted":
            self._report.add_finding("unreadable", bucket, key, "the folder is not mounted", **more)
        elif is_closed_folder or is_unserved_object:
            self._report.add_finding(kind, bucket, key, detail, **more)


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


class Export:
    def __init__(self, services: Services, target: Target, report: Report, options: Namespace) -> None:
        self._services = services
        self._target = target
        self._report = report
        self._overwrite: bool = options.overwrite
        self._verify: bool = options.verify
        self._dry_run: bool = options.dry_run
        self._breaker = CircuitBreaker()
        self._large = asyncio.Semaphore(s3_endpoint.AT_ONCE)

    async def export_object(self, bucket: BucketRecord, entry: tuple[str, int]) -> None:
        """Copy an object if the target does not have it. Report errors that concern only this object.

        Raises CommandFailed if the target is down.
        """
        key, size = entry
        async with self._large if size > SMALL else nullcontext():
            try:
                row = await row_of_listed(self._services.objects, bucket, key)
                if row is not None:
                    await self._take(bucket, row)
            except MetadataDamaged:
                text = "its metadata is damaged or does not match its checksum: not exported"
                self._report.add_finding("damaged", bucket.name, key, text)
            except StorageFault as error:
                self._report.add_finding("unreadable", bucket.name, key, str(error) or type(error).__name__)

    async def _take(self, bucket: BucketRecord, row: ObjectRecord) -> None:
        self._report.progress.objects += 1
        try:
            state = await self._target.state(bucket, row)
            if state is State.SAME:
                self._report.count("there already")
                self._report.progress.spared += row.size
            elif state is State.OTHER and not self._overwrite:
                text = "the destination has a different object with this key: --overwrite replaces it"
                self._report.add_finding("differs", bucket.name, row.key, text)
                return
            elif self._dry_run:
                self._report.count("to export")
                return
            else:
                row = await self._copy(bucket, row)
                self._report.count("exported")
            self._breaker.succeeded()
            if self._verify:
                fault = await fault_of(self._services, row, self._target.read(bucket, row), self._report)
                if fault:
                    self._report.add_finding("damaged", bucket.name, row.key, f"in the copy, {fault}")
        except ObjectFault as error:
            if not error.answered:
                self._breaker.failed(error)
            self._report.add_finding("unwritable", bucket.name, row.key, str(error))
        except VerificationFailed as error:
            self._report.add_finding("damaged", bucket.name, row.key, f"{error}: not exported")
        except StorageFault as error:
            self._report.add_finding("unreadable", bucket.name, row.key, str(error) or type(error).__name__)

    async def _copy(self, bucket: BucketRecord, row: ObjectRecord) -> ObjectRecord:
        """Copy an object, or its new state if it changed in the cloud. Returns the copied row."""
        try:
            await self._put(bucket, row)
        except CHANGED:
            renewed = await self._services.objects.renew(bucket, row)
            if renewed is None:
                raise
            row = renewed
            await self._put(bucket, row)
        return row

    async def _put(self, bucket: BucketRecord, row: ObjectRecord) -> None:
        stored = stored_pieces(self._services, bucket, row)
        async with aclosing(verified(self._services, row, stored, self._report)) as pieces:
            await self._target.put(bucket, row, pieces)
