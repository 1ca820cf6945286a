"""``bleepstore snapshot remove``: deletes a snapshot."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.cli.options import admin_client
from bleepstore.cli.output import add_options
from bleepstore.terminal import DONE, FOUND, confirm, print_error, print_outcome
from bleepstore.user_input.bucket_addresses import whole_bucket


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("bucket", type=whole_bucket, metavar="BUCKET")
    parser.add_argument("name", metavar="NAME", help="snapshot name or version")
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    add_options(parser)


def run(options: Namespace) -> int:
    """Remove a snapshot. The exit code is FOUND if the user does not confirm."""
    snapshot = f"{options.bucket}@{options.name}"
    question = f"Remove the snapshot {snapshot}? Objects that exist only in this snapshot will be lost."
    if not options.yes and not confirm(question, f"to remove the snapshot {snapshot}, confirm with --yes"):
        print_error("cancelled; the snapshot was not removed")
        return FOUND
    with admin_client(options) as server:
        server.call("DELETE", "buckets", options.bucket, "snapshots", options.name)
    facts = {"bucket": options.bucket, "removed": options.name}
    print_outcome(facts, f"removed the snapshot {snapshot}", as_json=options.json)
    return DONE
