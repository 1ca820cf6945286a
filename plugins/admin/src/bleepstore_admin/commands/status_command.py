"""``bleepstore status``: shows whether the store is safe, and what to do if it is not."""

from __future__ import annotations

import time
from argparse import ArgumentParser, Namespace
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from bleepstore.cli.chosen_server import StoreNotServed
from bleepstore.cli.options import admin_client, completed_by_options
from bleepstore.cli.output import Json, Shown, add_options, facts, print_shown, styled, table
from bleepstore.client.blocking import BlockingClient, Refusal
from bleepstore.monitoring.client_text import shown_id
from bleepstore.monitoring.replaced_code import RESTART_NEEDED, UPGRADED
from bleepstore.problems import NodeStatus, Problem
from bleepstore.terminal import (
    DONE,
    FOUND,
    CommandFailed,
    counted,
    format_bytes,
    print_error,
    print_json,
    printable,
)

from bleepstore_admin.calls.status_calls import status_document
from bleepstore_admin.commands.disk_table import disk_table, node_disk_table
from bleepstore_admin.commands.protection_lines import ago, protection_rows, verdict_without_problems
from bleepstore_admin.commands.scheme_check import check_scheme

OUTAGES = ("ServiceUnavailable", "SlowDown", "InternalError")
"""Error codes that are the fault of the server, and not of the command."""
STOPPED = (
    "Start the server, or check its log to see why it stopped. A new cluster node logs the peers that it is "
    "waiting for. If the cluster is running, query another node."
)
RUNNING = (
    "The server is running: check its log, and restart it if BleepStore was upgraded since its start. In a "
    "cluster, query another node."
)
SHOWN = 3
"""Problems of one kind that are shown without ``--all``."""
TRIAL = "This store is a test restore: it sends nothing out, expires nothing, and changes no shared storage."
COLOURS = {"critical": "bold red", "warning": "bold yellow"}


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Show whether the store of a running server is safe, on all its nodes, and how to fix each problem. "
        "Exits with code 1 if there is a problem or the server does not answer."
    )
    text = "data directory of a server on this machine (default: the configured server)"
    parser.add_argument("directory", nargs="?", metavar="DIR", help=text)
    text = "remove a past loss from the list first; specify its id, its kind, or all"
    parser.add_argument("--acknowledge", metavar="NAME", help=text)
    parser.add_argument("--all", action="store_true", help=f"show more than {SHOWN} problems of one kind")
    add_options(parser)


def run(options: Namespace) -> int:
    try:
        with admin_client(options) as server:
            if options.acknowledge is not None:
                _acknowledge(server, options.acknowledge)
            return _report(_ask(server), options)
    except StoreNotServed as error:
        if options.acknowledge is not None:
            raise CommandFailed(f"{error}: start it first") from error
        return _report(_silent(str(error)), options)


def _acknowledge(server: BlockingClient, name: str) -> None:
    reply = server.call("POST", "status", "acknowledgements", content={"name": name})
    print_error(f"acknowledged: {', '.join(reply['acknowledged']) or 'nothing'}")


def _report(status: Json, options: Namespace) -> int:
    """Print the status, and return the exit code."""
    if options.json:
        print_json(status, indent=2)
    else:
        print_shown(*_show(status))
        complete = partial(completed_by_options, options=options)
        print_shown(*_not_served(status, complete, shows_all=options.all), wrap=False)
        print_shown(*_problems(status["problems"], complete, shows_all=options.all), wrap=False)
    return DONE if status["safe"] else FOUND


def _ask(server: BlockingClient) -> Json:
    """The status. A server that cannot answer is a problem. Raises CommandFailed if it refuses the keys."""
    try:
        return server.call("GET", "status")
    except CommandFailed as error:
        if isinstance(error, Refusal) and error.code not in OUTAGES:
            raise
        if UPGRADED in str(error):
            return _only(RESTART_NEEDED)
        if isinstance(error, Refusal):
            return _silent(str(error), RUNNING)
        check_scheme(server, error)
        return _silent(str(error))


def _silent(text: str, remedy: str = STOPPED) -> Json:
    return _only(Problem(kind="server-silent", severity="critical", text=text, remedy=remedy))


def _only(problem: Problem) -> Json:
    """The status of a server that cannot report its own."""
    dated = replace(problem, since=time.time_ns() // 1_000_000)
    return status_document([NodeStatus(answers=False, problems=[dated])])


def _show(status: Json) -> Iterator[Shown]:
    count = len(status["problems"])
    nodes = status["nodes"]
    if status.get("trial"):
        yield styled((TRIAL, COLOURS["warning"]))
    if count:
        verdict = f"The store is not safe: {count} problem{'s' if count > 1 else ''}."
        yield styled((verdict, COLOURS[status["problems"][0]["severity"]]))
    else:
        yield verdict_without_problems(status)
    if not any(node["answers"] for node in nodes):
        return
    is_cluster = nodes[0]["name"] is not None
    objects = status["objects"]
    size = "unknown" if objects is None else f"{counted(objects, 'object')}, {format_bytes(status['bytes'])}"
    rows = [("size", size), *(() if is_cluster else [("free space", _free(nodes[0]))])]
    if folder := status.get("folder"):
        mode = "read-only" if folder["read_only"] else "writable"
        rows[1:] = [("folder", f"{printable(folder['path'])}, {mode}"), ("free space", _free(folder))]
    if cloud := status.get("cloud"):
        mode = "read-only" if cloud["read_only"] else "writable"
        rows.append(("cloud", f"{printable(cloud['url'])}, {mode}"))
    yield ""
    yield facts([*protection_rows(status), *rows])
    if folder and (warning := folder.get("warning")):
        yield ""
        yield styled((f"Warning: {printable(warning)}", COLOURS["warning"]))
    if is_cluster:
        yield ""
        yield table(("NODE", "FREE SPACE", "LAST CHECK", "WEIGHT", "ZONE", "SHARE"), map(_node, nodes))
        yield from _suggestion(nodes)
        yield from _large_zones(nodes)
        yield from _third_copy(status)
    yield from node_disk_table(nodes) if is_cluster else disk_table(nodes[0].get("disks", ()))


def _suggestion(nodes: list[Json]) -> Iterator[Shown]:
    weights = [f"{one['suggested_weight']} on {one['name']}" for one in nodes if one["suggested_weight"]]
    if weights:
        yield ""
        yield f"The disks differ in size. To store more, set `cluster.weight` to {', '.join(weights)}."


def _third_copy(status: Json) -> Iterator[Shown]:
    """Advise a third copy of files from five nodes on, because the log then survives two failed nodes."""
    copies = status["protection"]["copies"]  # a gateway has none
    if copies is not None and copies < 3 and len(status["nodes"]) >= 5:
        yield ""
        yield "If two nodes fail, some files may be unreadable. Set `storage.replicas` to 3 on all nodes."


def _large_zones(nodes: list[Json]) -> Iterator[Shown]:
    sizes = Counter(node["zone"] for node in nodes if node["zone"])
    for zone, size in sorted(sizes.items()):
        if 1 < size < len(nodes) <= 2 * size:
            yield ""
            yield (
                f"Warning: zone {zone} has {size} of the {len(nodes)} nodes, so its failure leaves no "
                "majority. Give each zone fewer than half of the nodes."
            )


def _node(node: Json) -> tuple[str, ...]:
    state = (_free(node), ago(node["last_scrub"])) if node["answers"] else ("does not answer", "")
    share = "-" if node["share"] is None else f"{node['share']:.1%}"
    return node["name"], *state, str(node["weight"] or "-"), node["zone"] or "-", share


def _not_served(status: Json, complete: Callable[[str], str], *, shows_all: bool) -> Iterator[Shown]:
    """The names in a served folder that cannot be buckets or keys. They are not a problem."""
    if count := status.get("not_served", {}).get("count"):
        shown = status["not_served"]["examples"][: None if shows_all else SHOWN]
        yield ""
        yield f"Not served: {counted(count, 'name')} in the folder."
        yield from (f"  {case}" for case in shown)
        if count > len(shown):
            yield complete("  `bleepstore rescan` lists them all.")
        if command := status["not_served"].get("command"):
            yield f"  {status['not_served']['remedy']}"
            yield f"  {command}"


def _problems(problems: list[Json], complete: Callable[[str], str], *, shows_all: bool) -> Iterator[Shown]:
    """Each problem once, with all nodes that have it."""
    by_kind: dict[str, dict[tuple[str, str], list[Json]]] = {}
    for problem in problems:
        by_kind.setdefault(problem["kind"], {}).setdefault((problem["id"], problem["text"]), []).append(
            problem
        )
    for kind, different in by_kind.items():
        for same in list(different.values())[: None if shows_all else SHOWN]:
            first = same[0]
            nodes = ", ".join(sorted(filter(None, (one["node"] for one in same))))
            where = f" on {nodes}" if nodes else ""
            yield ""
            yield styled(
                (first["severity"], COLOURS[first["severity"]]),
                (f"  {shown_id(first['id'])}", "bold"),
                (f"{where}, since {ago(first['since'])}", ""),
            )
            yield f"  {first['text']}"
            remedies = {one["remedy"]: one["node"] for one in reversed(same)}
            for remedy, node in sorted(remedies.items(), key=lambda pair: pair[1] or ""):
                yield f"  What to do{f' on {node}' if len(remedies) > 1 else ''}: {remedy}"
            if first["is_loss"] and "--acknowledge" not in first["remedy"]:
                yield "  Then run: " + complete(f"`bleepstore status --acknowledge {kind}`").strip("`")
        if not shows_all and len(different) > SHOWN:
            yield ""
            more = len(different) - SHOWN
            yield complete(f"Run `bleepstore status --all` for {more} more of the kind {kind}.")


def _free(node: Json) -> str:
    if node["disk_bytes"] is None:
        return "unknown"
    least = f"{format_bytes(node['disk_free_bytes'])} of {format_bytes(node['disk_bytes'])}"
    if node.get("storage_bytes") in (None, node["disk_bytes"]):
        return least
    objects = f"{format_bytes(node['storage_free_bytes'])} of {format_bytes(node['storage_bytes'])}"
    return f"{objects} for objects, {least} for metadata"
