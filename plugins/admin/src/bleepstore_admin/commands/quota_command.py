"""``bleepstore admin quota``: shows or sets the quota of a bucket or an account."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Iterator

from bleepstore.cli.output import Json, Shown, add_options, answer, table
from bleepstore.client.blocking import BlockingClient
from bleepstore.config.parsing.setting_values import Place, convert
from bleepstore.settings import ByteSize
from bleepstore.terminal import CommandFailed, counted, format_bytes
from bleepstore.user_input.bucket_addresses import whole_bucket

from bleepstore_admin.commands.usage_command import HEAD, cells, objects

NONE = "none"


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("bucket", nargs="?", type=whole_bucket, metavar="BUCKET", help="the bucket")
    parser.add_argument(
        "--account", metavar="ACCESS_KEY", help="combined quota for all of this account's buckets"
    )
    parser.add_argument("--size", metavar="SIZE", help=f"maximum size, such as 50GiB, or {NONE}")
    parser.add_argument("--objects", metavar="N", help=f"maximum number of objects, or {NONE}")
    add_options(parser)


def run(options: Namespace) -> int:
    if (options.bucket is None) == (options.account is None):
        raise CommandFailed("specify either a bucket or --account")
    changes = {
        name: _value(option, given, kind)
        for name, option, given, kind in (
            ("max_bytes", "--size", options.size, ByteSize),
            ("max_objects", "--objects", options.objects, int),
        )
        if given is not None
    }

    def ask(server: BlockingClient) -> Json:
        current = _find(server, options)
        if not changes:
            return current
        before = {name: current[name] for name in ("max_bytes", "max_objects")}
        path = ("buckets", options.bucket) if options.bucket else ("accounts", options.account)
        return server.call("PUT", *path, "quota", content={**before, **changes})

    return answer(options, ask, _show)


def _value(option: str, text: str, kind: type) -> int | None:
    place = Place((option,), lambda _: "command line")
    return None if text == NONE else int(convert(text, kind, place))


def _find(server: BlockingClient, options: Namespace) -> Json:
    if options.bucket:
        return server.call("GET", "buckets", options.bucket)
    for account in server.call("GET", "accounts")["accounts"]:
        if options.account in (account["access_key"], account["id"]):
            return dict(account)
    raise CommandFailed(f"no account has the access key {options.account}")


def _show(holder: Json) -> Iterator[Shown]:
    yield table(("NAME", *HEAD), [(holder["name"], *cells(holder))], right=(1, 2, 3))
    if "access_key" in holder and holder["snapshots"]:
        used = f"{objects(holder['snapshot_objects'])} and {format_bytes(holder['snapshot_bytes'])}"
        yield f"This includes {used} in {counted(holder['snapshots'], 'snapshot')}."
