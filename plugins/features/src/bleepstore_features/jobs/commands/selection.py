"""The options that select the objects of a job: a prefix with filters, a list of keys, or a manifest.

``--keys`` reads a local list of literal keys, and sends it to the job as its manifest.
"""

from __future__ import annotations

import codecs
import csv
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from pathlib import Path
from statistics import mode

from bleepstore.client.job_requests import uploaded_keys
from bleepstore.objects.name_rules import MAX_KEY_BYTES, is_bucket_name
from bleepstore.terminal import CommandFailed, print_error
from bleepstore.user_input.bucket_addresses import Address
from bleepstore.xml import job_shapes as shapes

from bleepstore_features.jobs.commands import values
from bleepstore_features.jobs.commands.client import JobClient
from bleepstore_features.jobs.commands.output import wait_for
from bleepstore_features.jobs.values import CSV, INVENTORY

_FILTERS = (
    ("--suffix", values.text, "append", "TEXT", "the key ends with TEXT (repeatable: any may match)"),
    ("--larger-than", values.size, "store", "SIZE", "larger than SIZE, such as 100, 500KB or 2GiB"),
    ("--smaller-than", values.size, "store", "SIZE", "smaller than SIZE"),
    ("--older-than", values.past_time, "store", "TIME", "written before TIME: 30d (ago) or 2026-01-31T10:05"),
    ("--newer-than", values.past_time, "store", "TIME", "written after TIME"),
    ("--storage-class", str.upper, "append", "CLASS", "in this storage class (repeatable: any may match)"),
    ("--tag", values.tag, "append", "KEY=VALUE", "with this tag (repeatable: all must match)"),
)


def add_selection_options(parser: ArgumentParser) -> None:
    text = "s3://BUCKET[/PREFIX]: all objects whose keys begin with the prefix"
    parser.add_argument("source", nargs="?", type=values.address, metavar="SOURCE", help=text)
    text = "instead of SOURCE: s3://BUCKET/KEY of a CSV file, or of an inventory's manifest.json"
    parser.add_argument("--manifest", type=values.address, metavar="URL", help=text)
    text = "a local file of literal object keys in the SOURCE bucket, one per line; - reads standard input"
    parser.add_argument("--keys", type=values.text, metavar="FILE", help=text)
    filters = parser.add_argument_group("filters for SOURCE")
    for flag, kind, action, metavar, text in _FILTERS:
        filters.add_argument(flag, type=kind, action=action, metavar=metavar, help=text)


def check_selection(options: Namespace) -> None:
    """Check that the options select the objects in exactly one way. Raises CommandFailed."""
    if options.keys and (options.source is None or options.source.key or options.manifest):
        raise CommandFailed("--keys needs the bucket as s3://BUCKET, without a prefix or --manifest")
    if (options.source is None) == (options.manifest is None):
        raise CommandFailed("select the objects either with s3://BUCKET[/PREFIX] or with --manifest")
    for flag, *_ in _FILTERS if options.manifest or options.keys else ():
        if getattr(options, flag[2:].replace("-", "_")) is not None:
            listed = "--keys" if options.keys else "a manifest"
            raise CommandFailed(f"{flag} cannot filter {listed}: remove the lines from the file instead")


def generator_of(options: Namespace) -> shapes.JobManifestGenerator:
    def listed(name: str) -> tuple[str, ...] | None:
        return tuple(getattr(options, name) or ()) or None

    prefixes = (options.source.key,) if options.source.key else None
    conditions = shapes.JobManifestGeneratorFilter(
        key_name_constraint=shapes.KeyNameConstraint(
            match_any_prefix=prefixes, match_any_suffix=listed("suffix")
        ),
        object_size_greater_than_bytes=options.larger_than,
        object_size_less_than_bytes=options.smaller_than,
        created_before=options.older_than,
        created_after=options.newer_than,
        match_any_storage_class=listed("storage_class"),
        match_all_tags=tuple(options.tag) if options.tag else None,
    )
    generator = shapes.S3JobManifestGenerator(
        source_bucket=options.source.bucket_arn, filter=conditions, enable_manifest_output=False
    )
    return shapes.JobManifestGenerator(s3_job_manifest_generator=generator)


def manifest_of(jobs: JobClient, address: Address) -> shapes.JobManifest:
    """Describe the manifest that is stored at an address. Raises CommandFailed."""
    if not address.key:
        raise CommandFailed("--manifest needs an object key: s3://BUCKET/KEY")
    etag, beginning = jobs.read_beginning(address)
    if address.key.endswith(".json"):
        spec = shapes.JobManifestSpec(format=INVENTORY)
    else:
        spec = shapes.JobManifestSpec(format=CSV, fields=_fields(beginning))
    location = shapes.JobManifestLocation(object_arn=f"{address.bucket_arn}/{address.key}", e_tag=etag)
    return shapes.JobManifest(spec=spec, location=location)


def _fields(beginning: bytes) -> tuple[str, ...]:
    """The columns that most lines have, so that a title or a wrong first line does not spoil the others.

    Columns after the third are ignored, so the report of a job is a manifest.
    """
    lines = beginning.replace(b"\0", b"").lstrip(b"\xef\xbb\xbf\xfe\xff \t\r\n").splitlines()
    rows = (next(csv.reader([line.decode("latin-1")]), []) for line in lines)
    count = mode([len(row) for row in rows if row and is_bucket_name(row[0].strip())] or [2])
    return ("Bucket", "Key", "VersionId", *["Ignore"] * (count - 3))[: max(count, 2)]


def read_keys(file: str) -> list[str]:
    """The keys in a file, or in standard input for ``-``, without repetitions. Raises CommandFailed.

    Only the line end is removed: spaces, quotes, ``+`` and ``%`` belong to the key.
    """
    name = "standard input" if file == "-" else file
    try:
        data = sys.stdin.buffer.read() if file == "-" else Path(file).read_bytes()
    except OSError as error:
        raise CommandFailed(f"{name}: {error.strerror}. --keys reads a local file") from error
    encoding = "utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
    try:
        lines = [line.removesuffix("\r") for line in data.decode(encoding).split("\n")]
    except UnicodeDecodeError as error:
        number = error.object[: error.start].count(b"\n") + 1
        raise CommandFailed(f"{name}, line {number}: the text is not UTF-8. Save it as UTF-8") from error
    for number, line in enumerate(lines, 1):
        if len(line.encode()) > MAX_KEY_BYTES or "\0" in line:
            raise CommandFailed(
                f"{name}, line {number}: contains a NUL or is longer than {MAX_KEY_BYTES:,} bytes. Write one "
                "key per line"
            )
    _note_white_space(name, lines)
    return list(dict.fromkeys(filter(None, lines)))


def _note_white_space(name: str, lines: Sequence[str]) -> None:
    """Say it before the job runs, because such a key is probably a mistake."""
    numbers = [number for number, line in enumerate(lines, 1) if line != line.strip() or "\r" in line]
    if numbers:
        others = f" and {len(numbers) - 1:,} more" if numbers[1:] else ""
        print_error(
            f"{name}, line {numbers[0]}{others}: leading and trailing spaces and embedded carriage returns "
            "are part of the key"
        )


def uploaded_manifest(source: Address) -> shapes.JobManifest:
    """Describe a manifest whose keys the command uploads. Raises CommandFailed."""
    if not is_bucket_name(source.bucket):
        raise CommandFailed(f"{source.bucket!r} is not a valid bucket name")
    return uploaded_keys(source.bucket)


def send_keys(jobs: JobClient, job_id: str, bucket: str, keys: Sequence[str]) -> None:
    """Wait until the job accepts tasks, and send them. Raises CommandFailed."""
    if wait_for(jobs, job_id, ("Preparing",)).status == "Preparing":
        jobs.send_keys(job_id, bucket, keys)
