"""Runs ``bleepstore cluster`` with the configuration of a node."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from contextlib import redirect_stderr, redirect_stdout
from io import StringIO
from typing import Any

from bleepstore.cli.main import main

from tests.support.cluster.cluster_nodes import Node
from tests.support.waiting import wait_for

PATIENCE = 180.0
AFTER_UPGRADE = {"cluster-not-encrypted", "upgrade-not-finished"}
"""The problems that a cluster of an earlier release has until the operator takes their steps."""


def cluster(node: Node, *arguments: str) -> tuple[int, str]:
    """Run an action, and return its exit code and output."""
    action, *others = arguments
    text = StringIO()
    with redirect_stdout(text), redirect_stderr(text):
        code = main(["cluster", action, "--config", str(node.configure()), *others])
    return code, text.getvalue()


def finish_upgrade(node: Node) -> tuple[int, str]:
    """Run ``finish-upgrade`` until it succeeds or names older nodes. A slow node makes it fail."""
    code, text = 2, ""

    def is_decided() -> bool:
        nonlocal code, text
        code, text = cluster(node, "finish-upgrade")
        return code == 0 or "still run an older release" in text

    wait_for(is_decided, lambda: f"another result than {text}")
    return code, text


def node_id(node: Node) -> str:
    return (node.directory / "data" / "metadata.db-node").read_text().split()[0]


def wait_until_green(node: Node) -> None:
    """Wait until ``cluster status`` exits with 0. Raises TimeoutError."""
    _wait_for_status(node, lambda code, _: code == 0)


def wait_until_upgraded(node: Node) -> None:
    """Like :func:`wait_until_green`, for a cluster that an earlier release has created."""
    status: dict[str, Any] = {}

    def is_met() -> bool:
        nonlocal status
        code, text = cluster(node, "status", "--json")
        status = json.loads(text[text.index("{") :]) if code != 2 else {}
        return is_upgraded(status)

    wait_for(is_met, lambda: f"another status of the cluster than {status}", PATIENCE)


def is_upgraded(status: Mapping[str, Any]) -> bool:
    """Whether the JSON of ``cluster status`` shows nothing wrong but :data:`AFTER_UPGRADE`."""
    if not status.get("log") or not all(node["in_service"] and node["version"] for node in status["nodes"]):
        return False
    return {problem["kind"] for problem in status["problems"]} <= AFTER_UPGRADE


def wait_for_kind(node: Node, kind: str, subject: str = "") -> dict[str, Any]:
    """Wait until any node has a problem of this kind, and return it. Raises TimeoutError."""

    def matches(problem: dict[str, Any]) -> bool:
        return problem["kind"] == kind and subject in ("", problem["subject"])

    return next(filter(matches, _wait_for_status(node, lambda _, problems: any(map(matches, problems)))))


def _wait_for_status(
    node: Node, condition: Callable[[int, list[dict[str, Any]]], bool]
) -> list[dict[str, Any]]:
    text = ""
    problems: list[dict[str, Any]] = []

    def is_met() -> bool:
        nonlocal text, problems
        code, text = cluster(node, "status", "--json")
        problems = json.loads(text[text.index("{") :])["problems"] if code != 2 else []
        return condition(code, problems)

    wait_for(is_met, lambda: f"another status of the cluster than {text}", PATIENCE)
    return problems
