"""``bleepstore admin analytics``: writes the storage class analyses of a bucket now."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Iterator

from bleepstore.cli.output import Json, Shown, add_options, answer, table
from bleepstore.client.blocking import BlockingClient
from bleepstore.terminal import DONE, FAILED, format_bytes
from bleepstore.user_input.bucket_addresses import whole_bucket

TIMEOUT = 3600.0
"""Seconds that the command waits for the exports."""


def configure(parser: ArgumentParser) -> None:
    actions = parser.add_subparsers(metavar="ACTION", required=True)
    now = actions.add_parser("run", help="write a bucket's storage class analyses now")
    now.add_argument("bucket", type=whole_bucket, metavar="BUCKET", help="the bucket to analyze")
    add_options(now)


def run(options: Namespace) -> int:
    failed = False

    def ask(server: BlockingClient) -> Json:
        nonlocal failed
        server.wait(TIMEOUT)
        reply = server.call("POST", "buckets", options.bucket, "analytics")
        failed = any(export["problem"] for export in reply["exports"])
        return reply

    answer(options, ask, _show)
    return FAILED if failed else DONE


def _show(reply: Json) -> Iterator[Shown]:
    rows = [
        (
            export["id"],
            f"{export['objects']:,}",
            format_bytes(export["bytes"]),
            export["problem"] or f"s3://{export['destination']}/{export['key']}",
        )
        for export in reply["exports"]
    ]
    yield table(("ID", "OBJECTS", "SIZE", "REPORT"), rows, right=(1, 2))
