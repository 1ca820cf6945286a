"""``bleepstore admin inventory``: lists inventory configurations, or writes reports now."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Iterator, Sequence

from bleepstore.cli.output import Json, Shown, add_options, answer_list, table
from bleepstore.client.blocking import BlockingClient
from bleepstore.terminal import CommandFailed, format_bytes, format_duration
from bleepstore.user_input.bucket_addresses import whole_bucket

TIMEOUT = 3600.0
"""Seconds that the command waits for a report."""


def configure(parser: ArgumentParser) -> None:
    actions = parser.add_subparsers(metavar="ACTION", required=True)
    listing = actions.add_parser("list", help="show the inventory configurations of all buckets")
    listing.set_defaults(act=_list)
    now = actions.add_parser("run", help="write inventory reports now, and wait until they are complete")
    now.set_defaults(act=_run)
    now.add_argument("bucket", type=whole_bucket, metavar="BUCKET", help="the bucket to report on")
    now.add_argument("id", nargs="?", metavar="ID", help="only this configuration (default: all enabled)")
    for action in (listing, now):
        add_options(action)


def run(options: Namespace) -> int:
    act: int = options.act(options)
    return act


def _list(options: Namespace) -> int:
    return answer_list(options, "inventories", _inventories, _show)


def _run(options: Namespace) -> int:
    def write(server: BlockingClient) -> Iterator[Json]:
        server.wait(TIMEOUT)
        ids = [options.id] if options.id else _enabled(server, options.bucket)
        for id in ids:
            yield server.call("POST", "buckets", options.bucket, "inventories", id)

    return answer_list(options, "reports", write, _show_reports)


def _inventories(server: BlockingClient) -> Iterator[Json]:
    return server.pages("inventories", "inventories")


def _enabled(server: BlockingClient, bucket: str) -> Sequence[str]:
    """The ids of the enabled configurations of a bucket. Raises CommandFailed if there are none."""
    found = [one for one in _inventories(server) if one["bucket"] == bucket]
    if not found:
        server.call("GET", "buckets", bucket)  # fails if there is no such bucket
    if not any(one["enabled"] for one in found):
        raise CommandFailed(
            f"{bucket} has no enabled inventory configuration: send a PutBucketInventoryConfiguration"
        )
    return [one["id"] for one in found if one["enabled"]]


def _show(inventories: Sequence[Json]) -> Iterator[Shown]:
    rows = [
        (
            one["bucket"],
            one["id"],
            one["frequency"] if one["enabled"] else "disabled",
            one["format"],
            one["destination"],
            one["last_manifest"] or "-",
        )
        for one in inventories
    ]
    yield table(("BUCKET", "ID", "SCHEDULE", "FORMAT", "DESTINATION", "LAST REPORT"), rows)


def _show_reports(reports: Sequence[Json]) -> Iterator[Shown]:
    rows = [
        (
            one["id"],
            f"{one['rows']:,}",
            str(one["files"]),
            format_bytes(one["bytes"]),
            format_duration(one["seconds"]),
            f"{one['destination']}/{one['manifest']}",
        )
        for one in reports
    ]
    yield table(("ID", "ROWS", "FILES", "SIZE", "TIME", "REPORT"), rows, right=(1, 2, 3, 4))
