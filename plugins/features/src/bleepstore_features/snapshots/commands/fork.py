"""``bleepstore fork``: copies a bucket or a snapshot to a new bucket that shares its data."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.cli.output import Json, add_options, answer
from bleepstore.client.blocking import BlockingClient
from bleepstore.terminal import print_error
from bleepstore.user_input.bucket_addresses import whole_bucket

from bleepstore_features.snapshots.commands.progress import contents, wait_until_ready


def configure(parser: ArgumentParser) -> None:
    text = "the bucket to copy; with @NAME, one of its snapshots"
    parser.add_argument("source", type=whole_bucket, metavar="BUCKET[@NAME]", help=text)
    parser.add_argument("new_bucket", type=whole_bucket, metavar="NEW", help="the name of the new bucket")
    add_options(parser)


def run(options: Namespace) -> int:
    bucket, has_snapshot, snapshot = options.source.partition("@")
    path = ("buckets", bucket, "forks")
    name = options.new_bucket

    def add(server: BlockingClient) -> Json:
        content = {"name": name, "snapshot": snapshot if has_snapshot else None}
        fork = server.call("POST", *path, content=content)
        for warning in fork["warnings"]:
            print_error(f"warning: {warning}")
        return {**wait_until_ready(server, fork, "fork", *path, name), "warnings": fork["warnings"]}

    return answer(options, add, lambda fork: [f"forked {options.source} to {name}: {contents(fork)}"])
