"""``bleepstore snapshot list``: lists the snapshots of a bucket."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Iterator

from bleepstore.cli.output import Json, Shown, add_options, answer, table
from bleepstore.terminal import format_bytes, format_time
from bleepstore.user_input.bucket_addresses import whole_bucket


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("bucket", type=whole_bucket, metavar="BUCKET")
    add_options(parser)


def run(options: Namespace) -> int:
    def show(reply: Json) -> Iterator[Shown]:
        head = ("name", "created", "objects", "size", "version", "note")
        rows = [_row(snapshot) for snapshot in reply["snapshots"]]
        yield table(head, rows, right=(2, 3)) if rows else f"{options.bucket} has no snapshots"

    return answer(options, lambda server: server.call("GET", "buckets", options.bucket, "snapshots"), show)


def _row(snapshot: Json) -> tuple[str, ...]:
    state = "" if snapshot["state"] == "ready" else f"copying, at most {snapshot['remaining']:,} objects left"
    return (
        snapshot["name"],
        format_time(snapshot["created"]),
        f"{snapshot['objects']:,}",
        format_bytes(snapshot["bytes"]),
        snapshot["version"],
        "; ".join(filter(None, (state, snapshot["label"]))),
    )
