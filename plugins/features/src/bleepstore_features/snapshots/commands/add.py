"""``bleepstore snapshot add``: takes a snapshot of a bucket."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.cli.output import Json, add_options, answer
from bleepstore.client.blocking import BlockingClient
from bleepstore.user_input.bucket_addresses import whole_bucket

from bleepstore_features.snapshots.commands.progress import contents, wait_until_ready


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("bucket", type=whole_bucket, metavar="BUCKET")
    text = "letters, digits, dots, dashes and underscores (default: a 19-digit number)"
    parser.add_argument("name", nargs="?", metavar="NAME", help=text)
    add_options(parser)


def run(options: Namespace) -> int:
    path = ("buckets", options.bucket, "snapshots")

    def add(server: BlockingClient) -> Json:
        snapshot = server.call("POST", *path, content={"name": options.name})
        return wait_until_ready(server, snapshot, "snapshot", *path, snapshot["version"])

    return answer(
        options, add, lambda added: [f"took the snapshot {options.bucket}@{added['name']}: {contents(added)}"]
    )
