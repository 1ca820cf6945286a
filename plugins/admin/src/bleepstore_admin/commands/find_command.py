"""``bleepstore find``: finds objects by a part of their keys, and the newest or the biggest ones."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Iterator
from itertools import chain, islice
from operator import itemgetter

from bleepstore.admin_calls import Json
from bleepstore.cli.options import add_server_options, admin_client
from bleepstore.client.blocking import BlockingClient
from bleepstore.terminal import (
    DONE,
    FOUND,
    CommandFailed,
    format_bytes,
    format_time,
    print_json_list,
    print_result,
)
from bleepstore.user_input.bucket_addresses import address

MEASURES = {"newest": "modified", "biggest": "size"}
"""The orders besides that by key, and the members of an object that they compare."""
SORTED = 20
"""Number of objects with ``--newest`` or ``--biggest``, if there is no ``--limit``."""
PAGE = 1000
"""The largest number of objects in a reply of the server."""


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("bucket", type=address, metavar="BUCKET[/PREFIX]")
    text = "part of the object key, case-insensitive (default: find all objects)"
    parser.add_argument("text", nargs="?", default="", metavar="TEXT", help=text)
    text = "words that the key must contain, in any order; accents are ignored, and * is a wildcard: '*.pdf'"
    parser.add_argument("--words", metavar="WORDS", help=text)
    parser.add_argument("--prefix", default="", help="only objects whose keys start with PREFIX")
    order = parser.add_mutually_exclusive_group()
    for name in MEASURES:
        text = f"show the {name} objects first (default: sorted by key)"
        order.add_argument(f"--{name}", dest="by", action="store_const", const=name, help=text)
    text = f"maximum number of objects (default: {SORTED} with --newest or --biggest, otherwise all)"
    parser.add_argument("--limit", type=int, metavar="N", help=text)
    parser.add_argument("--json", action="store_true", help="print JSON")
    add_server_options(parser)


def run(options: Namespace) -> int:
    """Print the matching objects. If there are none, the exit code is FOUND, as that of ``grep``."""
    if options.limit is not None and options.limit < 1:
        raise CommandFailed("--limit must be at least 1")
    options.bucket, options.prefix = options.bucket.with_key(options.prefix)
    with admin_client(options) as server:
        objects = _sorted(server, options) if options.by else _matching(server, options)
        first = [*islice(objects, 1)]
        objects = chain(first, objects)
        if options.json:
            print_json_list("objects", objects)
        else:
            for found in objects:
                print_result(
                    f"{format_time(found['modified'])}  {format_bytes(found['size']):>9}  {found['key']}"
                )
    return DONE if first else FOUND


def _text(options: Namespace) -> Json:
    return {"text": options.text, "words": options.words or None}


def _matching(server: BlockingClient, options: Namespace) -> Iterator[Json]:
    """Objects by key, as soon as the server finds them."""
    query = {**_text(options), "prefix": options.prefix, "limit": min(options.limit or PAGE, PAGE)}
    return islice(server.pages("objects", "buckets", options.bucket, "find", **query), options.limit)


def _sorted(server: BlockingClient, options: Namespace) -> Iterator[Json]:
    """The newest or the biggest objects of all pages. Each page has those of one part of the keys."""
    limit = options.limit or SORTED
    measure = itemgetter(MEASURES[options.by])
    query = {"by": options.by, **_text(options), "prefix": options.prefix, "limit": limit}
    best = list[Json]()
    for found in server.pages("objects", "buckets", options.bucket, "sorted", **query):
        best.append(found)
        if len(best) >= 2 * limit:
            best = sorted(best, key=measure, reverse=True)[:limit]
    yield from sorted(best, key=measure, reverse=True)[:limit]
