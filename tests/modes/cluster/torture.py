"""Nodes under load that fail, and a check of all answers that their clients got.

    python -m tests.modes.cluster.torture [--minutes N] [--log postgres] [--backend aws] [--seed TEXT]
        [--only FAULT...]

Each fault happens at least once. The output ends with the counts for ``docs/benchmarks/faults.md``.
The exit code is 1 if a promise of that page was broken, or if Porcupine could not decide. The files of the
nodes are then kept. ``--planted`` runs nodes with a known fault, which must make the run fail.
"""

from __future__ import annotations

import argparse
import random
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from itertools import pairwise
from math import inf
from pathlib import Path
from typing import Any

from tests.modes.cluster.abandoned_writes import pause_in_mid_write
from tests.modes.cluster.cluster_clients import BUCKET, Client, Load
from tests.modes.cluster.faults import DISKS, LINKS, NODES, POSTGRES, Fault, Scene, two_at_once
from tests.modes.cluster.linearizability import violations
from tests.modes.cluster.log_faults import LOG_FILES
from tests.modes.cluster.member_faults import MEMBERS, MOST_MEMBERS, drain_node
from tests.modes.cluster.operator_steps import wait_until_safe
from tests.modes.cluster.porcupine import running_porcupine
from tests.modes.cluster.postgres_failover import fail_over_postgres
from tests.modes.cluster.power_failure import cut_power
from tests.modes.cluster.shared_cloud import SharedCloud, shared_cloud
from tests.modes.cluster.starvation import starve
from tests.modes.cluster.torture_report import Report
from tests.modes.cluster.traffic import Traffic
from tests.support.cluster import planted_faults
from tests.support.cluster.cluster_nodes import Node, running
from tests.support.cluster.node_disk import why_no_disk
from tests.support.cluster.postgres_pair import PostgresPair
from tests.support.cluster.virtual_network import Network, make_network
from tests.support.repository import ROOT
from tests.support.waiting import wait_for

LASTS = (1.0, 4.0, 12.0)
"""Seconds of a fault: shorter and longer than a node may be silent and stay in service."""
CALM = 3.0
"""Seconds between two faults, by default."""
QUIET = 300.0
"""Seconds in which nodes have to agree, and to tidy up, when nobody asks them any more: a few are usual."""
HEAL_AFTER = "2s"
"""``cluster.heal_after``. It is so short that healing begins and is interrupted during the faults."""
SHOWN = 5
"""Violations that are printed with all that happened to their key."""
STALLS = (starve, pause_in_mid_write)
OWN_DISKS = (*DISKS, cut_power)
"""These faults need a disk for each node."""
DATABASE = (*POSTGRES, fail_over_postgres)
"""These faults need a log in PostgreSQL."""


def torture(
    folder: Path,
    network: Network | None,
    *,
    seconds: float,
    faults: Sequence[Fault],
    seed: str,
    lasts: Sequence[float] = LASTS,
    calm: float = CALM,
    postgres: PostgresPair | None = None,
    cloud: SharedCloud | None = None,
    asks_status: bool = False,
    **store: Any,
) -> Report:
    """Let faults happen by turns, in an order by chance, and judge; each happens at least once.

    ``lasts``: seconds of a fault, by chance. ``calm``: seconds between two. ``store``: see ``running``.
    ``asks_status``: ``bleepstore status`` must become green at the end.
    """
    report = Report()
    if postgres is not None:
        store["cluster"] = {**store.get("cluster", {}), "log": "postgres", "dsn": postgres.dsn}
    if cloud is not None:
        store |= cloud.store
    with running(folder, network, upkeep={"interval": 1}, **store) as nodes:
        traffic = Traffic()
        scene = Scene(nodes, network, postgres, random.Random(seed), Load(traffic))
        with closing(Client(traffic, nodes[0], "first")) as client:
            nodes[0].call(client.create_bucket)
        try:
            for node in nodes:
                scene.load.add(node)
            for fault in _turns(faults, scene.chance, seconds):
                pause = _suffer(fault, scene, scene.chance.choice(lasts), calm)
                report.pauses[fault.__name__].append(pause)
            if asks_status:
                wait_until_safe(scene)
                report.is_safe = True
        except (AssertionError, RuntimeError, TimeoutError) as error:  # the answers so far are still judged
            traffic.faults.append(f"the run ended early: {error}")
        finally:
            scene.load.end()
        _judge(scene, report)
        if cloud is not None and report.is_good:
            report.faults += [f"the cloud has {name} of an empty store" for name in cloud.objects(BUCKET)]
    return report


def _turns(faults: Sequence[Fault], chance: random.Random, seconds: float) -> Iterator[Fault]:
    """Rounds of all faults: one, and more until the time is over."""
    end = time.monotonic() + seconds
    while True:
        yield from reversed(chance.sample(faults, len(faults)))
        if time.monotonic() >= end:
            return


def _judge(scene: Scene, report: Report) -> None:
    traffic = scene.load.traffic
    nodes = scene.nodes
    print(f"{traffic.now():7.1f} reading all keys through each node, and checking the answers", flush=True)
    report.answers = dict(sorted(traffic.answers.items()))
    report.remedies = scene.remedies
    report.recoveries = scene.recoveries
    for node in nodes:
        with closing(Client(traffic, node, "last")) as reader:
            try:
                node.call(reader.read_all)
            except (AssertionError, TimeoutError) as error:
                traffic.faults.append(f"{node.name}: {error}")
    report.history = traffic.history
    report.faults = list(traffic.faults)
    report.violations = list(violations(traffic.history))
    with running_porcupine() as porcupine:
        report.verdicts = porcupine.verdicts(traffic.history)
    if report.is_good:  # a failed run need not wait for nodes that never agree
        report.faults += _differences(nodes)
    everyone = (*nodes, *scene.former)
    report.faults += [f"{node.name} printed {text}" for node in everyone for text in node.tracebacks]
    if report.is_good:  # else the nodes stay as they are, to be looked at
        print(f"{traffic.now():7.1f} deleting all keys, and waiting until no file is left", flush=True)
        with closing(Client(traffic, nodes[0], "last")) as client:
            nodes[0].call(client.delete_all)
        report.faults += _leftovers(nodes)


def _suffer(fault: Fault, scene: Scene, seconds: float, calm: float) -> float:
    """Let a fault last so long; returns for how many seconds no write was acknowledged."""
    traffic = scene.load.traffic
    began = traffic.now()
    scene.victims.clear()
    with fault(scene) as what:
        print(f"{traffic.now():7.1f} {fault.__name__}: {what}", flush=True)
        time.sleep(seconds)
    for node in scene.nodes:
        node.wait_until_ready()
    healed = traffic.now()
    wait_for(lambda: traffic.last_write > healed, "write")
    time.sleep(calm)
    ends = [one.end for one in traffic.history if one.kind == "write" and began <= one.end < inf]
    return max(b - a for a, b in pairwise([began, *sorted(ends)]))


def _differences(nodes: Sequence[Node]) -> Iterator[str]:
    """Tables that are not the same on all nodes."""
    hashes: list[dict[str, str]] = []

    def are_equal() -> bool:
        hashes[:] = [node.tables() for node in nodes]
        return all(one == hashes[0] for one in hashes)

    try:
        wait_for(are_equal, "equal tables", QUIET)
    except TimeoutError:
        for table in hashes[0]:
            if len(values := {one[table] for one in hashes}) > 1:
                yield f"table {table} differs between nodes: {values}"


def _leftovers(nodes: Sequence[Node]) -> Iterator[str]:
    """Files that stay when all objects are gone."""
    for node in nodes:
        if node.in_flight():
            node.stop()
            node.start()
    try:
        wait_for(lambda: not any(node.files() for node in nodes), "empty folders", QUIET)
    except TimeoutError:
        for node in nodes:
            if files := node.files():
                yield f"{node.name} has {len(files)} files of an empty store, such as {files[0]}"


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--seed", default=str(time.time_ns()))
    faults = (*NODES, *STALLS, *LINKS, *OWN_DISKS, *DATABASE, *LOG_FILES, *MEMBERS, two_at_once)
    parser.add_argument("--only", nargs="+", choices=[fault.__name__ for fault in faults], default=[])
    parser.add_argument("--backend", choices=["local", "aws"], default="local")
    parser.add_argument("--log", choices=["nats", "postgres"], default="nats")
    parser.add_argument("--planted", choices=planted_faults.FAULTS, default="")
    return parser.parse_args()


def _make_command(options: argparse.Namespace) -> str:
    words = [f"make torture MINUTES={options.minutes:g} SEED={shlex.quote(options.seed)}"]
    words += [f"LOG={options.log}"] if options.log != "nats" else []
    words += [f"BACKEND={options.backend}"] if options.backend != "local" else []
    words += [f"FAULTS={shlex.quote(' '.join(options.only))}"] if options.only else []
    return " ".join(words)


def _commit() -> str:
    command = ["git", "describe", "--always", "--dirty", "--exclude=*"]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()


def main() -> int:
    """Run from the command line."""
    options = _options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that no node outlives this
    folder = Path(tempfile.mkdtemp(prefix="torture-"))
    commit = _commit()
    print(f"seed {options.seed}, files in {folder}")
    postgres = None
    network = None
    no_disk = why_no_disk(folder)
    with ExitStack() as ending:
        if options.log == "postgres":
            postgres = PostgresPair(folder / "postgres")
            no_network = "the database has no such network"
            ending.callback(postgres.kill)
            postgres.start()
        else:
            network, no_network = make_network(MOST_MEMBERS)
            if network is not None:
                ending.callback(network.close)
        chosen = [*NODES, *STALLS, *(DATABASE if postgres else LOG_FILES), *MEMBERS, two_at_once]
        cloud = None
        if options.backend == "aws":
            cloud = ending.enter_context(shared_cloud(folder / "cloud", network))
            chosen.remove(drain_node)  # the nodes have no files
        for faults, why in ((LINKS, no_network), (OWN_DISKS, no_disk)):
            if why:
                print(f"NOT TESTED: {', '.join(fault.__name__ for fault in faults)}: {why}")
            else:
                chosen += faults
        if options.only:
            if impossible := set(options.only) - {fault.__name__ for fault in chosen}:
                print(f"NOT TESTED: {', '.join(sorted(impossible))}: not possible in this run")
            chosen = [fault for fault in chosen if fault.__name__ in options.only]
        if not chosen:
            return 1
        report = torture(
            folder,
            network,
            seconds=options.minutes * 60,
            faults=chosen,
            seed=options.seed,
            postgres=postgres,
            cloud=cloud,
            asks_status=True,
            own_disks=not no_disk,
            planted=options.planted,
            cluster={"heal_after": HEAL_AFTER},
        )
    print(f"\n`{_make_command(options)}` at commit `{commit}`:\n\n{report}")
    for violation in report.violations[:SHOWN]:
        print(f"\n{violation}")
    if report.is_proven:
        shutil.rmtree(folder)
    return not report.is_proven


if __name__ == "__main__":
    sys.exit(main())
