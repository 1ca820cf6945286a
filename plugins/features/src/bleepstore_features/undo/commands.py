"""``bleepstore undo``: makes the objects of a bucket what they were at an earlier time, or in a snapshot."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta

from bleepstore.backups.point_options import requested_time
from bleepstore.cli.options import admin_client
from bleepstore.cli.output import Json, Shown, add_options, facts, print_shown
from bleepstore.terminal import (
    DONE,
    FOUND,
    CommandFailed,
    counted,
    format_bytes,
    format_time,
    print_error,
    print_json,
)
from bleepstore.user_input.bucket_addresses import address
from bleepstore.user_input.time_arguments import PAST_TIMES, read_time

TIMEOUT = 24 * 3600.0
"""Seconds that the command waits for the server."""
UNDATED = "rekeyed or imported by an earlier release"


def configure(parser: ArgumentParser) -> None:
    text = "the bucket or folder; BUCKET@NAME is the same as --snapshot NAME"
    parser.add_argument("bucket", type=address, metavar="BUCKET[@NAME][/PREFIX]", help=text)
    goal = parser.add_mutually_exclusive_group()
    goal.add_argument("--to", metavar="TIME", help=f"the time to go back to: {PAST_TIMES}")
    text = "like --to, but a time without fractional seconds includes that whole second, as in listings"
    goal.add_argument("--at", metavar="TIME", help=text)
    goal.add_argument("--snapshot", metavar="NAME", help="the snapshot to go back to; needs no versioning")
    parser.add_argument("--prefix", default="", help="only objects whose keys begin with this prefix")
    parser.add_argument(
        "--dry-run", action="store_true", help="show what would change without changing anything"
    )
    add_options(parser)


def run(options: Namespace) -> int:
    source, prefix = options.bucket.with_key(options.prefix)
    bucket, snapshot = _bucket_and_snapshot(source, options)
    content: Json = {"prefix": prefix, "dry_run": True}
    if snapshot is None:
        moment = _moment(options)
        content["to"] = moment.isoformat()
        path = ["buckets", bucket, "undo"]
        goal = f"at {format_time(moment)}"
        again = f"To continue, run the command again with --to {moment.isoformat()}"
    else:
        path = ["buckets", bucket, "snapshots", snapshot, "restore"]
        goal = f"in the snapshot {snapshot}"
        again = "To continue, run the command again"
    with admin_client(options) as server:
        server.wait(TIMEOUT)
        reply = server.call("POST", *path, content=content)
        if not options.json:
            place = f"{bucket}/{prefix}" if prefix else bucket
            print_shown(f"{place} {goal}:", *_show(reply, done=False))
        if not options.dry_run:
            planned_at = reply["before"]
            reply = server.call("POST", *path, content={**content, "dry_run": False})
            if not options.json:
                print_shown("", *_show(reply, done=True))
                if between := reply["between_runs"]:
                    state = (
                        format_time(between, milliseconds=True)
                        if reply["before"]
                        else f"the snapshot {between}"
                    )
                    print_shown(f"resuming an unfinished undo; the state between the runs is {state}")
                if reply.get("kept_as"):
                    print_shown(f"to undo this, use --snapshot {reply['kept_as']}")
                elif reply["restored"] or reply["deleted"] or (reply["before"] or "") < (planned_at or ""):
                    # An earlier time is that of a run that the server finished after its command was killed.
                    print_shown(f"to undo this, use --to {reply['before']}")
    if options.json:
        print_json(reply, indent=2)
    if reply["stopped"]:
        raise CommandFailed(f"the undo has stopped: {reply['stopped']} {again}")
    if not options.dry_run and (unchanged := reply["denied"] + reply["lost"]):
        print_error(f"the undo is incomplete: it could not change {counted(unchanged, 'object')}")
        return FOUND
    return DONE


def _bucket_and_snapshot(source: str, options: Namespace) -> tuple[str, str | None]:
    """Read the bucket and the snapshot from the options.

    The snapshot is ``None`` for an undo to a time. Raises CommandFailed unless there is one goal.
    """
    bucket, has_snapshot, snapshot = source.partition("@")
    goals = {"--to": options.to, "--at": options.at, "--snapshot": options.snapshot}
    given = [f"{option} {value}" for option, value in goals.items() if value is not None]
    if not has_snapshot:
        if not given:
            raise CommandFailed(
                "specify the state to go back to: --at TIME, --to TIME, --snapshot NAME or BUCKET@NAME"
            )
        return bucket, options.snapshot
    if not bucket or not snapshot:
        raise CommandFailed(f"{source}: expected BUCKET@NAME, with the name of a snapshot")
    if given and options.snapshot != snapshot:
        raise CommandFailed(f"{source} and {given[0]}: specify only one of them")
    return bucket, snapshot


def _moment(options: Namespace) -> datetime:
    """The time of ``--to`` or ``--at``. Raises CommandFailed."""
    if (at := requested_time(options)) is None:
        return read_time(options.to, datetime.now().astimezone())
    # The second that ``--at`` includes may not have ended yet.
    moment = min(datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=at), datetime.now(UTC))
    with suppress(OSError):  # Windows has no local time before 1970
        moment = moment.astimezone()
    return moment


def _show(reply: Json, *, done: bool) -> Iterator[Shown]:
    """A line for each count that is not zero."""
    size = format_bytes(reply["bytes"])
    lines = {
        "restored": f"restored ({size}, using no extra disk space)" if done else f"to restore ({size})",
        "restored_undated": f"of these may not have existed: {UNDATED}",
        "deleted": "deleted (did not exist at that time)"
        if done
        else "to delete (did not exist at that time)",
        "lost": "unchanged (the version from that time was not kept, or cannot be read)",
        "undated": f"unchanged (may not have existed: {UNDATED})",
        "denied": "unchanged (permission denied)",
        "newer": "unchanged (written after the undo began)",
        "missing_objects": "more than the quota allows",
    }
    rows = [(f"{reply[name]:,}", text) for name, text in lines.items() if reply.get(name, 0) > 0]
    if reply["missing_bytes"] > 0:
        rows.append((format_bytes(reply["missing_bytes"]), "more than the quota allows"))
    yield facts(rows) if rows else "no objects differ"
