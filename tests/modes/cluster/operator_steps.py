"""The commands that an operator runs during ``torture.py``."""

from __future__ import annotations

import json
import shutil
import tempfile
from collections.abc import Callable, Mapping
from subprocess import CompletedProcess
from typing import Any

from tests.modes.cluster.faults import Scene
from tests.support.cluster.cluster_nodes import Node
from tests.support.commands import run_command
from tests.support.shell import environment
from tests.support.waiting import wait_for

TIMEOUT = 300.0
"""Seconds in which a step must succeed. Repair can pause for a minute between two rounds."""


def command(node: Node, *words: object) -> CompletedProcess[str]:
    """Run ``bleepstore WORDS`` on the machine of a node, with its configuration."""
    environ = {name: value for name, value in environment().items() if not name.startswith("AWS_")}
    prelude = node.machine.entering if node.machine else ""
    # Not ``configure()``, which would write the file while a starting node reads it.
    configuration = node.directory / "bleepstore.yaml"
    return run_command(*words, "--config", configuration, env=environ, timeout=TIMEOUT, prelude=prelude)


def cluster_action(scene: Scene, *words: str) -> CompletedProcess[str]:
    """Run ``bleepstore cluster WORDS`` once."""
    return command(scene.nodes[0], "cluster", *words)


def repeat_action(scene: Scene, *words: str) -> None:
    """Run ``bleepstore cluster WORDS`` until it succeeds. Raises AssertionError."""
    _repeat(lambda: cluster_action(scene, *words))


def wait_until_safe(scene: Scene) -> None:
    """Wait until ``bleepstore status`` exits with 0. Raises AssertionError."""
    for member in scene.nodes:  # a node that a fault has restarted has a new port
        member.wait_until_ready()
    node = scene.nodes[0]
    _repeat(lambda: command(node, "status", "--endpoint", node.url))


def follow_remedies(scene: Scene) -> None:
    """Take the steps that the problems of the log name, until the store is safe. Raises AssertionError."""

    def check_and_mend() -> CompletedProcess[str]:
        for node in scene.nodes:
            assert not node.has_ended, f"{node.name} has ended:\n{node.log.read_text()[-2000:]}"
            node.learn_port()
        result = cluster_action(scene, "status", "--json")
        if result.returncode and result.stdout:
            _mend(scene, json.loads(result.stdout))
        return result

    _repeat(check_and_mend)
    wait_until_safe(scene)


def _mend(scene: Scene, status: Mapping[str, Any]) -> None:
    """Follow the first remedy that needs the operator. Other problems must end without one."""
    by_address = {node.address: node for node in scene.nodes}
    nodes = {member["id"]: by_address[member["address"]] for member in status["nodes"]}
    for problem in status["problems"]:
        kind = problem["kind"]
        remedy = problem["remedy"]
        node = nodes[problem["node"]]
        if "bleepstore cluster restart-log" in remedy:
            if cluster_action(scene, "restart-log").returncode:
                continue  # the nodes may have elected a leader with the whole log
            step = "ran `cluster restart-log`"
        elif kind == "log-server-failing" and "metadata.db-log" in remedy:
            step = _restart_without(node, "metadata.db-log")
        elif kind == "log-shortened" and "metadata.db*" in remedy:
            step = _restart_without(node, "metadata.db*")
        else:
            continue
        print(f"{scene.load.traffic.now():7.1f} {kind} on {node.name}: {step}", flush=True)
        scene.remedies[step] += 1
        return


def _restart_without(node: Node, pattern: str) -> str:
    node.stop()
    aside = tempfile.mkdtemp(prefix="aside-", dir=node.directory)
    for path in list((node.directory / "data").glob(pattern)):
        shutil.move(path, aside)
    node.launch()
    return f"restarted a node without `{pattern}`"


def _repeat(step: Callable[[], CompletedProcess[str]]) -> None:
    results: list[CompletedProcess[str]] = []

    def succeeds() -> bool:
        results.append(step())
        return results[-1].returncode == 0

    wait_for(succeeds, lambda: f"the success of {results[-1]}", TIMEOUT)
