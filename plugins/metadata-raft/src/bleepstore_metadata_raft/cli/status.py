"""``bleepstore cluster status``: shows the state and the problems of the nodes and of their log."""

from __future__ import annotations

import asyncio
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, replace

from bleepstore.backups.recorded_runs import with_backup_problems
from bleepstore.problems import NodeStatus as NodeProblems
from bleepstore.problems import Problem
from bleepstore.settings import Settings
from bleepstore.terminal import DONE, FOUND, print_json, print_result, table

from bleepstore_metadata_raft.cli.cluster_client import (
    client_of,
    nodes_keep_files,
    status_of_first_store,
    warnings,
)
from bleepstore_metadata_raft.files.reports.node_shares import NodeShares
from bleepstore_metadata_raft.membership.node_site import Site
from bleepstore_metadata_raft.problems.other_stores import SEPARATE_STORES, separate_stores
from bleepstore_metadata_raft.status.cluster_status import ClusterStatus, NodeStatus
from bleepstore_metadata_raft.status.other_nodes import ask_problems, silent


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Show the state of all nodes, as reported by the nodes in the configuration. Exits with 1 if a node "
        "has a problem or is out of service, or if the Raft log has no majority. Exits with 2 if no node "
        "responds."
    )
    parser.add_argument("--json", action="store_true", help="as JSON")


def run(options: Namespace) -> int:
    """Run ``bleepstore cluster status``. Raises CommandFailed."""
    status, problems, advice = asyncio.run(_ask(options.settings, options.complete))
    if options.json:
        listed = [{"id": problem.id, **asdict(problem), "node": node} for node, problem in problems]
        facts = asdict(status)
        del facts["too_old"], facts["mismatches"]  # the problems name these nodes
        print_json({**facts, "problems": listed}, indent=2)
    else:
        uses_postgres = options.settings.sections["cluster"].log == "postgres"
        print_result(*describe(status, uses_postgres=uses_postgres), *advice, *_problem_lines(problems))
    is_whole = status.log and all(node.in_service and node.version for node in status.nodes)
    return DONE if is_whole and not problems else FOUND


async def _ask(
    settings: Settings, complete: Callable[[str], str]
) -> tuple[ClusterStatus, list[tuple[str, Problem]], list[str]]:
    """The status, the problems with the ids of their nodes (critical ones first), and advice."""
    with client_of(settings) as (client, known):
        status = await status_of_first_store(client, known)
        answering = [node.member for node in status.nodes if node.version]
        nodes = await asyncio.gather(*(ask_problems(client, member) for member in answering))
        keeps_files = await nodes_keep_files(client, status, settings)
    absent = [node.member for node in status.nodes if not node.version]
    nodes += [silent(member, status.mismatches.get(member.address, "")) for member in absent]
    replicas = settings.storage.replicas if keeps_files else 0
    shares = _shares(status, replicas)
    checked = with_backup_problems(shares.with_problems(nodes))
    problems = [(node.node, problem) for node in checked for problem in _completed(node, complete)]
    if status.other_stores and not any(problem.kind == SEPARATE_STORES for _, problem in problems):
        problems.append((answering[0].id, separate_stores(status.other_stores)))  # its own check may be older
    problems.sort(key=lambda pair: pair[1].severity != "critical")
    advice = [*_third_copy(status, replicas), *warnings(status, settings, keeps_files=keeps_files)]
    return _with_shares(status, nodes, shares), problems, advice


def _completed(node: NodeProblems, complete: Callable[[str], str]) -> Sequence[Problem]:
    """The problems of a node, with commands that run as printed. A node that answers completes its own."""
    if node.answers:
        return node.problems
    return [replace(problem, remedy=complete(problem.remedy)) for problem in node.problems]


def _shares(status: ClusterStatus, replicas: int) -> NodeShares:
    return NodeShares(
        members=[node.member for node in status.nodes],
        sites={node.id: Site(node.weight, node.zone) for node in status.nodes},
        draining=[node.id for node in status.nodes if node.draining],
        replicas=replicas,
        healed={node.id: node.healed for node in status.nodes},
    )


def _with_shares(status: ClusterStatus, answers: Sequence[NodeProblems], shares: NodeShares) -> ClusterStatus:
    by_id = {answer.node: answer for answer in shares.add_to(answers)}
    nodes = [
        replace(node, share=by_id[node.id].share, suggested_weight=by_id[node.id].suggested_weight)
        for node in status.nodes
    ]
    return replace(status, nodes=nodes)


def _problem_lines(problems: Sequence[tuple[str, Problem]]) -> Iterator[str]:
    """Each problem once, with all the nodes that report it."""
    reporters: dict[tuple[str, str, str], list[str]] = {}
    for node, problem in problems:
        words = (f"{problem.severity}: {problem.id}", problem.text, problem.remedy)
        reporters.setdefault(words, []).append(node)
    for (title, text, remedy), nodes in reporters.items():
        yield from ("", f"{title} on {', '.join(nodes)}", f"  {text}", f"  {remedy}")


def describe(status: ClusterStatus, *, uses_postgres: bool = False) -> list[str]:
    """The status as lines of text."""
    last = max(node.applied for node in status.nodes)
    rows = [("NODE", "ADDRESS", "STATE", "BEHIND", "VERSION", "WEIGHT", "ZONE", "SHARE")]
    for node in status.nodes:
        behind = f"{last - node.applied} entries" if node.version else ""
        state = _state(node) + ", no new files" * node.draining
        site = str(node.weight), node.zone or "-", "-" if node.share is None else f"{node.share:.1%}"
        rows.append((node.id, node.address, state, behind, node.version, *site))
    return [
        *table(rows),
        *(f"{node.id}: {node.refusal}" for node in status.nodes if node.refusal),
        _log(status, uses_postgres=uses_postgres),
        *_suggestion(status),
    ]


def _suggestion(status: ClusterStatus) -> Iterator[str]:
    if weights := [f"{node.suggested_weight} on {node.id}" for node in status.nodes if node.suggested_weight]:
        yield f"the disks differ in size: to store more, set cluster.weight to {', '.join(weights)}"


def _third_copy(status: ClusterStatus, replicas: int) -> Iterator[str]:
    """Advise a third copy of files from five nodes on, because the log then survives two failures."""
    if 0 < replicas < 3 and len(status.nodes) >= 5:
        yield "if two nodes fail, some files may be unreadable: set storage.replicas to 3 on all nodes"


def _state(node: NodeStatus) -> str:
    if not node.version:
        return "does not answer"
    return "in service" if node.in_service else "out of service"


def _log(status: ClusterStatus, *, uses_postgres: bool) -> str:
    log = status.log
    if log is None and uses_postgres:
        return "log: no node can use PostgreSQL at cluster.dsn"
    if log is None:
        return "log: does not answer, because it is electing a leader or has no majority"
    size = f"{log['size'] / 1_000_000:.1f} MB, entries {log['first']} to {log['last']}"
    members = ", ".join(sorted(log["members"]))
    return f"log: {size}, kept by {members or 'unknown nodes'}, led by {log['leader'] or 'no node yet'}"
