"""``bleepstore scrub``: checks all data of a store, also while its server runs."""

from __future__ import annotations

import asyncio
import json
from argparse import ArgumentParser, Namespace
from dataclasses import replace

from bleepstore.exchange import Services
from bleepstore.sqlite.damaged_keys import check_data_keys, damaged_key
from bleepstore.sqlite.files.folder_kinds import is_backup
from bleepstore.sqlite.key_rows import KeyRow, unchecked_keys
from bleepstore.storage import Layout
from bleepstore.terminal import DONE, FOUND, CommandFailed, Line, print_error

from bleepstore_upkeep.scrubbing.scrub import METADATA, Finding, Kind, Scrub
from bleepstore_upkeep.scrubbing.scrub_report import (
    UNCHECKED_ROWS,
    as_json,
    describe,
    summary,
    totals_as_json,
)


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("--quick", action="store_true", help="compare only file names")
    parser.add_argument("--quarantine", action="store_true", help="move damaged files to quarantine/")
    parser.add_argument("--trash", action="store_true", help="move files that belong to no object to trash/")
    parser.add_argument(
        "--json", action="store_true", help="print a JSON object for each finding, and a summary"
    )


def run(options: Namespace) -> int:
    """Run ``bleepstore scrub``. Raises CommandFailed."""
    return asyncio.run(_run(options))


async def _run(options: Namespace) -> int:
    async with options.open_store(shared=True) as services:
        if not services.storage.capabilities.scrub:
            if is_backup(services.directory):
                raise CommandFailed(
                    f"{services.directory}: is a metadata-only backup, so it has no objects to check. To "
                    "check the metadata, restore it into a new directory with --trial"
                )
            remedy = "its plugin does not declare the scrub capability"
            if services.storage.capabilities.layout is Layout.NATIVE:
                remedy = "check its objects with `bleepstore rescan --verify`"
            raise CommandFailed(f"this storage backend cannot be scrubbed: {remedy}")
        return await _scrub(options, services)


async def _scrub(options: Namespace, services: Services) -> int:
    line = Line()

    def report(finding: Finding) -> None:
        if finding.blob == METADATA and finding.kind is Kind.DAMAGED:
            finding = replace(finding, detail=options.complete(finding.detail))
        line.say(json.dumps(as_json(finding)) if options.json else describe(finding))

    scrub = Scrub(
        services,
        report,
        read=not options.quick,
        quarantine=options.quarantine,
        trash=options.trash,
        elsewhere=True,
    )
    async with line.ticking(lambda: f"{scrub.progress:4.0%}  {summary(scrub.totals)}"):
        await scrub.run()
    # Damaged metadata ends it before the first blob.
    keys = await check_data_keys(services) if scrub.progress else ()
    for finding in (_key_finding(row, options) for row in keys if row.is_fault):
        scrub.totals.findings[finding.kind] += 1
        report(finding)
    for text in unchecked_keys(keys):
        print_error(text)
    if scrub.totals.has_unchecked_rows and not options.json:
        print_error(UNCHECKED_ROWS)
    if not options.quick and scrub.progress and not scrub.totals.missing_disks:
        await services.storage.scrubbed()
    line.say(json.dumps(totals_as_json(scrub.totals)) if options.json else summary(scrub.totals))
    return DONE if scrub.totals.clean else FOUND


def _key_finding(row: KeyRow, options: Namespace) -> Finding:
    kind = Kind.MISSING if row.state == "missing" else Kind.DAMAGED
    detail = f"its objects cannot be read. {options.complete(damaged_key(row).remedy)}"
    return Finding(kind=kind, blob=f"data key {row.key.id}", detail=detail)
