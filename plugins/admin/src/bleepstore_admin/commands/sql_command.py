"""``bleepstore sql``: queries a CSV, JSON or Parquet object with SelectObjectContent."""

from __future__ import annotations

import asyncio
import codecs
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import AsyncIterable
from contextlib import aclosing
from http import HTTPStatus
from typing import Literal

from bleepstore.cli.options import add_server_options, s3_client
from bleepstore.client import (
    Client,
    ClientError,
    ObjectFormat,
    as_table,
    detect_format,
    is_text_encoding,
    result_rows,
)
from bleepstore.terminal import DONE, CommandFailed, print_error, print_result, table
from bleepstore.user_input.bucket_addresses import address

FIRST_ROWS = 20
START = 64 * 1024
"""Bytes that are read to detect the format."""
BZIP2_START = 1024 * 1024
"""bzip2 returns no text before the end of its first block."""
TABLE_ROWS = 1000
"""A longer result is printed as several tables, so that it is never held in memory."""
MAX_COLUMNS = 1000
MAX_CELL = 200
NOT_INSTALLED = (
    "the server cannot run queries: install the package bleepstore-select there and restart it; "
    "`bleepstore plugins` shows the command"
)


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("object", type=address, metavar="s3://BUCKET/KEY")
    text = f"an S3 Select SQL query (default: show the first {FIRST_ROWS} rows)"
    parser.add_argument("query", nargs="?", metavar="QUERY", help=text)
    text = (
        "json is one document, jsonl is one value per line (default: detected from the extension or content "
        "type)"
    )
    parser.add_argument("--format", choices=("csv", "json", "jsonl", "parquet"), help=text)
    text = "compression of CSV and JSON (default: detected from the first bytes)"
    parser.add_argument("--compression", choices=("none", "gzip", "bzip2"), help=text)
    text = "treat the first CSV line as data, and name the columns _1, _2 ..."
    parser.add_argument("--no-header", action="store_true", help=text)
    text = "CSV field delimiter, or 'tab' (default: detected from the first rows)"
    parser.add_argument("--delimiter", metavar="CHARACTER", help=text)
    text = "CSV character encoding, such as windows-1250 (default: detected from the first bytes)"
    parser.add_argument("--encoding", metavar="NAME", help=text)
    text = "number of lines to skip before the CSV header (default: skip a title and a sep=; line)"
    parser.add_argument("--skip-lines", type=int, metavar="NUMBER", help=text)
    output = parser.add_mutually_exclusive_group()
    output.add_argument("--csv", action="store_true", help="print CSV, without a header line")
    output.add_argument("--json", action="store_true", help="print one JSON object per line")
    add_server_options(parser)


def run(options: Namespace) -> int:
    bucket, key = options.object.of_object()
    if options.delimiter in ("tab", r"\t"):
        options.delimiter = "\t"
    if options.delimiter is not None and (len(options.delimiter) != 1 or options.delimiter in '"\r\n'):
        raise CommandFailed("--delimiter must be 'tab', or one character other than a quote or line break")
    if options.encoding is not None and not is_text_encoding(options.encoding):
        raise CommandFailed(f"the encoding {options.encoding} is unknown: use a name such as windows-1250")
    if (options.skip_lines or 0) < 0:
        raise CommandFailed("--skip-lines must not be negative")
    try:
        asyncio.run(_query(options, bucket, key))
    except ClientError as error:
        is_missing = error.status == HTTPStatus.NOT_IMPLEMENTED and "on Windows" not in error.message
        raise CommandFailed(NOT_INSTALLED if is_missing else str(error)) from None
    return DONE


async def _query(options: Namespace, bucket: str, key: str) -> None:
    async with aclosing(s3_client(options)) as client:
        source = await _format(client, options, bucket, key)
        if source.assumed:
            flags = ", ".join(f"--{name.replace('_', '-')}" for name in source.assumed)
            print_error(f"assumed that {source.assumptions()} (change with {flags})")
        query = options.query or source.first_rows(FIRST_ROWS)
        output: Literal["csv", "json"] = "csv" if options.csv else "json"
        result = client.select_object_content(bucket, key, query, source, output, on_note=print_error)
        try:
            async with aclosing(result):
                await (_print_records if options.csv or options.json else _print_tables)(result)
        except ClientError as error:
            if error.code == "InvalidTextEncoding" and source.type == "csv":
                raise CommandFailed(f"{error} If it is text, specify its encoding with --encoding.") from None
            raise


async def _format(client: Client, options: Namespace, bucket: str, key: str) -> ObjectFormat:
    start, content_type = await _start(client, bucket, key, START)
    if start.startswith(b"BZh") and len(start) == START:
        start, content_type = await _start(client, bucket, key, BZIP2_START)
    source = detect_format(
        key,
        content_type,
        start,
        type=options.format,
        compression=options.compression,
        has_header=not options.no_header,
        encoding=options.encoding,
        delimiter=options.delimiter,
        skip_lines=options.skip_lines,
    )
    if source is None:
        raise CommandFailed(f"the format of {key} is unknown: specify it with --format")
    if source.type != "csv" and (options.encoding or options.skip_lines):
        raise CommandFailed(f"--encoding and --skip-lines are for CSV, but {key} is read as {source.type}")
    return source


async def _start(client: Client, bucket: str, key: str, length: int) -> tuple[bytes, str]:
    """The first bytes of the object, and its content type."""
    try:
        reply = await client.get_object(bucket, key, headers={"range": f"bytes=0-{length - 1}"})
    except ClientError as error:
        if error.code == "InvalidRange":  # the object is empty
            return b"", ""
        raise
    return await reply.read(length), reply.headers.get("content-type", "")


async def _print_records(result: AsyncIterable[bytes]) -> None:
    """Print the result. Programs get the exact bytes. On a terminal, control characters are escaped."""
    decoder = codecs.getincrementaldecoder("utf-8")("replace")
    rest = ""
    async for piece in result:
        if sys.stdout.isatty():
            *lines, rest = (rest + decoder.decode(piece)).split("\n")
            print_result(*lines)
        else:
            sys.stdout.buffer.write(piece)
            sys.stdout.buffer.flush()
    if rest:
        print_result(rest)


async def _print_tables(result: AsyncIterable[bytes]) -> None:
    rows: list[dict[str, str]] = []
    async for row in result_rows(result):
        if len(rows) == TABLE_ROWS:
            print_result(*table(as_table(rows, MAX_COLUMNS, MAX_CELL)), "")
            rows.clear()
        rows.append({name: text[: MAX_CELL + 1] for name, text in row.items()})
    if any(rows):
        print_result(*table(as_table(rows, MAX_COLUMNS, MAX_CELL)))
    elif rows:
        print_error(f"{len(rows)} row(s) have none of the selected values: check the names in the query")
    else:
        print_error("the result has no rows")
