"""``bleepstore admin usage``: shows usage and quotas of buckets and accounts."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Iterator

from bleepstore.cli.output import Json, Shown, add_options, answer, bar, table
from bleepstore.client.blocking import BlockingClient
from bleepstore.terminal import format_bytes

HEAD = ("OBJECTS", "SIZE", "UPLOADS", "QUOTA", "")


configure = add_options


def run(options: Namespace) -> int:
    return answer(options, _ask, _show)


def _ask(server: BlockingClient) -> Json:
    return {
        "accounts": server.call("GET", "accounts")["accounts"],
        "buckets": [*server.pages("buckets", "buckets")],
    }


def _show(reply: Json) -> Iterator[Shown]:
    names = {account["id"]: account["name"] for account in reply["accounts"]}
    rows = [(account["name"], *cells(account)) for account in reply["accounts"]]
    yield table(("ACCOUNT", *HEAD), rows, right=(1, 2, 3))
    yield ""
    rows = [
        (bucket["name"], names.get(bucket["owner"], bucket["owner"]), *cells(bucket))
        for bucket in reply["buckets"]
    ]
    yield table(("BUCKET", "OWNER", *HEAD), rows, right=(2, 3, 4))
    if sources := [bucket for bucket in reply["buckets"] if bucket["snapshots"]]:
        rows = [
            (bucket["name"], names.get(bucket["owner"], bucket["owner"]), *_snapshot_cells(bucket))
            for bucket in sources
        ]
        yield ""
        yield table(("SNAPSHOTS OF", "OWNER", "NUMBER", "OBJECTS", "SIZE"), rows, right=(2, 3, 4))
        yield "Each snapshot counts in full toward its account's usage, although it shares its data."


def _snapshot_cells(bucket: Json) -> tuple[str, ...]:
    return str(bucket["snapshots"]), f"{bucket['snapshot_objects']:,}", format_bytes(bucket["snapshot_bytes"])


def cells(holder: Json) -> Iterator[Shown]:
    """Usage and quota of a bucket or an account, for the columns of HEAD."""
    is_known = holder["objects"] is not None  # a served cloud bucket is not counted
    yield f"{holder['objects']:,}" if is_known else "unknown"
    yield format_bytes(holder["bytes"]) if is_known else "unknown"
    yield format_bytes(holder["part_bytes"])
    limits = [(holder["max_bytes"], format_bytes), (holder["max_objects"], objects)]
    quota = ", ".join(text(limit) for limit, text in limits if limit is not None)
    yield quota or "-"
    if not quota:
        yield ""
    elif not is_known:
        yield "not enforced"
    else:
        shares = [
            (holder["bytes"] + holder["part_bytes"], holder["max_bytes"]),
            (holder["objects"], holder["max_objects"]),
        ]
        yield bar(*max((share for share in shares if share[1] is not None), key=_share))


def objects(count: int) -> str:
    return f"{count:,} object{'' if count == 1 else 's'}"


def _share(quota: tuple[int, int]) -> float:
    used, limit = quota
    return used / limit if limit else 1
