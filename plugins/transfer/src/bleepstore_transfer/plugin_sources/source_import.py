"""Imports the buckets of a plugin's source: first all versions, then the settings that act on them."""

from __future__ import annotations

import asyncio
from argparse import Namespace
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from dataclasses import replace

from bleepstore.exchange import Services
from bleepstore.imports import ImportSource, SourceBucket, Unreadable
from bleepstore.metadata import BucketRecord, Refused
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.findings import INTO_HINT, is_selected
from bleepstore.upkeep.missing_buckets import find_bucket

from bleepstore_transfer.command_runner import counting
from bleepstore_transfer.plugin_sources.bucket_import import BucketImport, preview
from bleepstore_transfer.plugin_sources.bucket_state import BucketState
from bleepstore_transfer.plugin_sources.source_items import items_of, key_problem, source_keys
from bleepstore_transfer.plugin_sources.source_settings import SourceSettings
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.settings_import import StoreSettings
from bleepstore_transfer.source_dialects import Translator


async def import_source(
    options: Namespace, source: ImportSource, services: Services | None, report: Report
) -> None:
    """Import the selected buckets of a plugin's source.

    ``services`` is ``None`` for a dry run without a store. Raises CommandFailed and the errors of the
    engines.
    """
    if options.verify:
        report.promise_verdict()
    translator = Translator(options, source.dialect, services)
    is_in_use = await _report_activity(options, source, report)
    buckets = await _buckets(options, source, report)
    store = StoreSettings(services, report)

    async def sizes(_: Report) -> AsyncIterator[int]:
        for bucket in buckets:
            with suppress(ObjectFault):
                async for key in source_keys(source, bucket.name, options.prefix):
                    for version in key.versions:
                        yield version.size * (2 if options.verify else 1)

    complete = []
    async with counting(report, sizes):
        for bucket in buckets:
            settings = SourceSettings(services, store, bucket, translator, report, options)
            try:
                is_complete = await _import_bucket(options, source, bucket, settings, services, report)
            except Refused as refused:
                raise CommandFailed(f"the bucket {bucket.name} cannot be imported: {refused}") from refused
            if options.prefix:
                settings.omit_late("an import without --prefix copies them")
            elif is_complete:
                complete.append(settings)
            else:
                await settings.postpone()
    is_in_use = is_in_use or await _report_activity(options, source, report)
    for settings in complete:
        if is_in_use:
            settings.omit_late("the next import copies them, when the source is no longer in use")
        else:
            await settings.set_late(services)
    if source.has_identities:
        await _import_identities(options, source, services, report, is_in_use=is_in_use)
    for name, remedy in source.omitted.items():
        report.add_omission(options.source, [name], remedy)


async def _import_identities(
    options: Namespace, source: ImportSource, services: Services | None, report: Report, *, is_in_use: bool
) -> None:
    if options.bucket or options.prefix:
        report.add_omission(options.source, ["users"], "an import of the whole source copies them")
    elif is_in_use:  # a later import would not correct a user that was read in the middle of a change
        report.add_omission(
            options.source, ["users"], "the next import copies them, when the source is no longer in use"
        )
    else:
        try:
            await source.import_identities(
                options.settings, services, report.add_identity, dry_run=options.dry_run
            )
        except Refused as refused:
            raise CommandFailed(f"the users cannot be imported: {refused}") from refused


async def _report_activity(options: Namespace, source: ImportSource, report: Report) -> bool:
    activity = await asyncio.to_thread(source.activity)
    if activity:
        report.add_finding("in use", options.source, "", activity)
    return bool(activity)


async def _buckets(options: Namespace, source: ImportSource, report: Report) -> Sequence[SourceBucket]:
    """The selected buckets. Raises CommandFailed."""
    try:
        buckets = await asyncio.to_thread(lambda: list(source.buckets()))
    except (Unreadable, OSError) as error:
        raise CommandFailed(f"{options.source}: {error}") from error
    missing = set(options.bucket) - {bucket.name for bucket in buckets}
    if missing:
        raise CommandFailed(f"{options.source} has no bucket {min(missing)}")
    if options.into is not None:  # its own name may be invalid here
        return [bucket for bucket in buckets if bucket.name in options.bucket]
    return [bucket for bucket in buckets if is_selected(bucket.name, options.bucket, report, INTO_HINT)]


async def _import_bucket(
    options: Namespace,
    source: ImportSource,
    bucket: SourceBucket,
    settings: SourceSettings,
    services: Services | None,
    report: Report,
) -> bool:
    """Import one bucket. Returns whether all keys were listed, and none was postponed."""
    name = options.into or bucket.name
    if bucket.problem:
        report.add_finding("unreadable", name, "", bucket.problem)
    record = None
    if services is not None:
        record = await _find_bucket(services, name, bucket, make=not options.dry_run)
    if services is None or record is None:
        if options.verify:
            report.add_note("to create", name, "", "the store lacks this bucket")
        await settings.set_early()
        await _preview_bucket(source, bucket.name, name, options.prefix, report)
        return True
    state = BucketState(services, record)
    if not options.dry_run:
        await state.restore_versioning()  # after an import that was killed
    await settings.set_early()
    await state.reload()
    versions = BucketImport(services, state, (source, bucket.name), report, options)
    await versions.add_versions()
    await settings.enable_lock()
    await versions.add_locks()
    if options.verify:
        await versions.name_extra_objects()
    return versions.is_complete


async def _find_bucket(
    services: Services, name: str, bucket: SourceBucket, *, make: bool
) -> BucketRecord | None:
    """Find a bucket, or with ``make`` create it.

    A new bucket gets the creation date that it has at the source.
    """
    created = min(bucket.created or services.clock(), services.clock())
    return await find_bucket(replace(services, clock=lambda: created), name, make=make)


async def _preview_bucket(
    source: ImportSource, source_bucket: str, name: str, prefix: str, report: Report
) -> None:
    """A dry run for a bucket that the store does not have."""
    try:
        async for key in source_keys(source, source_bucket, prefix):
            problem = key_problem(key)
            if problem is not None:
                kind, detail = problem
                report.progress.objects += 1
                report.add_finding(kind, name, key.key, detail)
                continue
            report.progress.objects += len(key.versions)
            for item in items_of(name, key):
                preview(report, item)
    except ObjectFault as error:
        report.add_finding("unreadable", name, "", str(error))
