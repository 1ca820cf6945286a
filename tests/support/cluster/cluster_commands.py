"""Runs ``bleepstore cluster`` with the configuration of a node."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from contextlib import redirect_stderr, redirect_stdout
from io import StringIO
from typing import Any

from bleepstore.cli.main import main

from tests.support.cluster.cluster_nodes import Node

PATIENCE = 180.0


def cluster(node: Node, *arguments: str) -> tuple[int, str]:
    """Run an action, and return its exit code and output."""
    action, *others = arguments
    text = StringIO()
    with redirect_stdout(text), redirect_stderr(text):
        code = main(["cluster", action, "--config", str(node.configure()), *others])
    return code, text.getvalue()


def node_id(node: Node) -> str:
    return (node.directory / "data" / "metadata.db-node").read_text().split()[0]


def wait_until_green(node: Node) -> None:
    """Wait until ``cluster status`` exits with 0. Raises TimeoutError."""
    _wait(node, lambda code, _: code == 0)


def wait_for_kind(node: Node, kind: str, subject: str = "") -> dict[str, Any]:
    """Wait until any node has a problem of this kind, and return it. Raises TimeoutError."""

    def matches(problem: dict[str, Any]) -> bool:
        return problem["kind"] == kind and subject in ("", problem["subject"])

    return next(filter(matches, _wait(node, lambda _, problems: any(map(matches, problems)))))


def _wait(node: Node, condition: Callable[[int, list[dict[str, Any]]], bool]) -> list[dict[str, Any]]:
    end = time.monotonic() + PATIENCE
    while True:
        code, text = cluster(node, "status", "--json")
        problems = json.loads(text[text.index("{") :])["problems"] if code != 2 else []
        if condition(code, problems):
            return problems
        if time.monotonic() > end:
            raise TimeoutError(f"the status of the cluster is still: {text}")
        time.sleep(0.3)
