"""``bleepstore replication check``: compares a bucket with its targets, version by version."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from bleepstore.cli.options import admin_client
from bleepstore.cli.output import Json, add_options
from bleepstore.client.blocking import BlockingClient
from bleepstore.terminal import DONE, FAILED, FOUND, Line, counted, print_error, print_json, print_result
from bleepstore.user_input.bucket_addresses import address

from bleepstore_features.replication.commands import stored_rules

CALL_TIMEOUT = 24 * 3600.0
"""Seconds that the command waits for a page. With ``--deep``, the server reads whole objects for it."""
PROBLEMS = {
    "missing": "missing",
    "differs": "different",
    "not_latest": "not latest",
    "wrong_order": "in wrong order",
    "unreadable": "unreadable",
    "pending": "pending",
    "failed": "failed",
}
"""The kinds of findings that make the exit code 1, with their words in the summary."""
COUNTS = ("checked", *PROBLEMS, "excluded", "changed", "target_only", "target_only_latest")
EXCLUSIONS = {
    "filter": "outside the rules' filters",
    "older_than_rule": "older than the rule",
    "sse_kms": "with SSE-KMS",
    "delete_marker": "as delete markers",
    "lifecycle_marker": "as delete markers from lifecycle rules",
    "replica": "as replicas (see --replicas)",
}
"""The reasons for which versions are not compared, with their words in the summary."""
REPAIRS = ("queued", "not_repairable")


@dataclass(slots=True)
class Total:
    """The sums of all pages of one target."""

    target: str
    counts: Counter[str] = field(default_factory=Counter)
    exclusions: Counter[str] = field(default_factory=Counter)
    error: str | None = None

    @property
    def is_equal(self) -> bool:
        return self.error is None and not any(self.counts[kind] for kind in PROBLEMS)


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("bucket", type=address, metavar="BUCKET[/PREFIX]")
    parser.add_argument(
        "--target",
        type=stored_rules.target,
        metavar="NAME",
        help="only this target (default: all of the bucket's targets)",
    )
    parser.add_argument("--prefix", help="only objects whose keys begin with this prefix")
    for flag, text in (
        ("--deep", "also compare metadata, tags, retention, legal hold and bytes"),
        ("--repair", "queue missing, different and failed versions again"),
        ("--replicas", "include versions that this bucket received through replication"),
        ("--list-target-only", "list the versions that exist only on the target"),
    ):
        parser.add_argument(flag, action="store_true", help=text)
    add_options(parser)


def run(options: Namespace) -> int:
    options.bucket, options.prefix = options.bucket.with_key(options.prefix)
    line = Line()
    totals = dict[str, Total]()
    with admin_client(options) as server:
        server.wait(CALL_TIMEOUT)
        try:
            for page in _pages(server, options):
                total = totals.setdefault(page["target"], Total(page["target"]))
                line.show("")
                _add(total, page, options)
                checked = counted(total.counts["checked"], "version")
                line.show(f"{options.bucket} to {total.target}: {checked} checked")
        finally:
            line.show("")
    for total in totals.values():
        if options.json:
            counts = {name: total.counts[name] for name in (*COUNTS, *REPAIRS)}
            state = {"equal": total.is_equal, "error": total.error}
            scope = {"prefix": options.prefix, "deep": options.deep, "exclusions": total.exclusions}
            print_json({"kind": "summary", "target": total.target, **state, **counts, **scope})
        elif total.error is None:
            print_result(f"{options.bucket} to {total.target}: {_summary(total, options)}")
        if total.error is not None:
            print_error(f"{options.bucket} cannot be compared with {total.target}: {total.error}")
    if any(total.error is not None for total in totals.values()):
        return FAILED
    return DONE if all(total.is_equal for total in totals.values()) else FOUND


def _pages(server: BlockingClient, options: Namespace) -> Iterator[Json]:
    method, action = ("POST", "repair") if options.repair else ("GET", "check")
    query: Json = {
        "target": options.target,
        "prefix": options.prefix or None,
        "deep": int(options.deep),
        "replicas": int(options.replicas),
        "target_only": int(options.list_target_only),
    }
    while True:
        page = server.call(method, "buckets", options.bucket, "replication", action, **query)
        yield page
        if page["after"] is None:
            return
        query["after"] = page["after"]


def _add(total: Total, page: Json, options: Namespace) -> None:
    """Print the findings of a page, and count them."""
    total.counts.update(page["counts"])
    total.exclusions += Counter(page["exclusions"])
    total.error = page["error"]
    for finding in page["findings"]:
        total.counts.update([finding["kind"]] if finding["kind"] in PROBLEMS else [])
        total.counts.update(name for name in REPAIRS if finding[name])
        if options.json:
            print_json({"kind": finding["kind"], "target": total.target, **finding})
        else:
            print_result(_line(total.target, finding, repair=options.repair))


def _line(target: str, finding: Json, *, repair: bool) -> str:
    name = f"{'delete marker' if finding['delete_marker'] else 'version'} {finding['version']}"
    text = f"{finding['kind'].replace('_', ' '):<11}  {target}  {finding['key']}  {name}"
    if finding["detail"]:
        text += f": {finding['detail']}"
    if repair and finding["not_repairable"]:
        return f"{text} (not repaired: {finding['not_repairable']})"
    return f"{text} (queued again)" if finding["queued"] else text


def _summary(total: Total, options: Namespace) -> str:
    counts = total.counts

    def numbers(words: dict[str, str]) -> str:
        return ", ".join(f"{counts[name]:,} {word}" for name, word in words.items() if counts[name])

    checked = f"{counted(counts['checked'], 'version')} checked"
    latest = f" ({counts['target_only_latest']:,} latest)" if counts["target_only_latest"] else ""
    others = {
        "changed": "changed during the check",
        "target_only": f"only at the target{latest}",
    }
    repairs = numbers({"queued": "queued again", "not_repairable": "not repaired"}) if options.repair else ""
    scope = f" with the prefix {options.prefix!r}" if options.prefix else ""
    result = f"{checked}{scope}, {numbers(PROBLEMS) or 'equal'}"
    return "; ".join(filter(None, (result, repairs, _exclusions(total), numbers(others))))


def _exclusions(total: Total) -> str:
    reasons = (f"{count:,} {EXCLUSIONS.get(name, name)}" for name, count in sorted(total.exclusions.items()))
    return f"{total.counts['excluded']:,} excluded: {', '.join(reasons)}" if total.exclusions else ""
