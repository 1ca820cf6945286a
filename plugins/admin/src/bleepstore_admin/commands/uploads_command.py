"""``bleepstore admin uploads``: shows unfinished multipart uploads and their sizes, or aborts one."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Iterator, Sequence

from bleepstore.cli.output import Json, Shown, add_options, answer, answer_list, table
from bleepstore.client.blocking import BlockingClient
from bleepstore.terminal import CommandFailed, format_bytes, format_time
from bleepstore.user_input.bucket_addresses import Address, address


def configure(parser: ArgumentParser) -> None:
    text = "only uploads to this bucket, or to its keys with this prefix"
    parser.add_argument("bucket", nargs="?", type=address, metavar="BUCKET[/PREFIX]", help=text)
    parser.add_argument("--abort", metavar="ID", help="abort the upload with this id and delete its parts")
    add_options(parser)


def run(options: Namespace) -> int:
    if options.abort is None:
        return answer_list(options, "uploads", lambda server: _uploads(server, options.bucket), _show)

    def abort(server: BlockingClient) -> Json:
        upload = next(
            (upload for upload in _uploads(server, options.bucket) if upload["id"] == options.abort), None
        )
        if upload is None:
            raise CommandFailed(f"no unfinished upload has the id {options.abort}")
        path = ("buckets", upload["bucket"], "uploads", upload["id"])
        return {"aborted": server.call("DELETE", *path, key=upload["key"])}

    return answer(options, abort, lambda reply: ("aborted:", *_show([reply["aborted"]])))


def _uploads(server: BlockingClient, place: Address | None) -> Iterator[Json]:
    """The uploads to one bucket or prefix, or to all buckets."""
    buckets = [place.bucket] if place else [entry["name"] for entry in server.pages("buckets", "buckets")]
    for name in buckets:
        for upload in server.pages("uploads", "buckets", name, "uploads"):
            if place is None or upload["key"].startswith(place.key):
                yield upload


def _show(uploads: Sequence[Json]) -> Iterator[Shown]:
    rows = [
        (
            f"{upload['bucket']}/{upload['key']}",
            format_time(upload["begun"]),
            format_time(upload["last_part"]) if upload["last_part"] else "-",
            str(upload["parts"]),
            format_bytes(upload["bytes"]),
            upload["id"],
        )
        for upload in uploads
    ]
    yield table(("OBJECT", "BEGUN", "LAST PART", "PARTS", "SIZE", "ID"), rows, right=(3, 4))
