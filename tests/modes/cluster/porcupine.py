"""A second check of histories, by Porcupine (https://pkg.go.dev/github.com/anishathalye/porcupine).

It shares only the type ``Operation`` with ``linearizability.py``, and checks the same promises for each key:

- The writes and the strong reads are linearizable.
- The writes are linearizable together with each single read from a node in service.
"""

from __future__ import annotations

import json
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from math import inf
from typing import Any, Literal, TypeAlias

from tests.modes.cluster.linearizability import ANYTHING, Operation
from tests.support.repository import ROOT

PROGRAM = ROOT / ".tools" / "porcupine" / "porcupine"
TIMEOUT = 30.0
"""Seconds for one history. The work can double with each write that has no answer."""
Verdict: TypeAlias = Literal["passed", "failed", "unknown"]
_VERDICTS: dict[str, Verdict] = {"Ok": "passed", "Illegal": "failed", "Unknown": "unknown"}


class Porcupine:
    """The running program."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def verdicts(self, history: Iterable[Operation]) -> dict[str, Verdict]:
        """Whether the promises were kept, by key."""
        keys = defaultdict(list)
        for operation in history:
            if operation.promise != "none":
                keys[operation.key].append(operation)
        return {key: self._verdict(operations) for key, operations in keys.items()}

    def _verdict(self, operations: Sequence[Operation]) -> Verdict:
        # Usually all reads fit into one order, which is more than is promised.
        if self.check(_without_unseen_writes(operations)) == "passed":
            return "passed"
        writes = [one for one in operations if one.kind == "write"]
        strong = [one for one in operations if one.kind == "read" and one.promise == "strong"]
        local = [one for one in operations if one.promise == "local"]
        verdict = self._check_twice([*writes, *strong])
        return self._each_read(writes, local) if verdict == "passed" else verdict

    def _each_read(self, writes: Sequence[Operation], reads: Sequence[Operation]) -> Verdict:
        """Reads that fit into one order also fit singly, so only groups that do not are halved."""
        if len(reads) <= 1:
            return self._check_twice([*writes, *reads])
        if self.check(_without_unseen_writes([*writes, *reads])) == "passed":
            return "passed"
        middle = len(reads) // 2
        verdict = self._each_read(writes, reads[:middle])
        return self._each_read(writes, reads[middle:]) if verdict == "passed" else verdict

    def _check_twice(self, operations: Sequence[Operation]) -> Verdict:
        fewer = _without_unseen_writes(operations)
        if len(fewer) < len(operations) and self.check(fewer) == "passed":
            return "passed"
        return self.check(operations)

    def check(self, operations: Sequence[Operation]) -> Verdict:
        """Whether these operations on one key are linearizable."""
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        print(json.dumps([_document(one) for one in operations]), file=self._process.stdin, flush=True)
        return _VERDICTS[self._process.stdout.readline().strip()]


@contextmanager
def running_porcupine(timeout: float = TIMEOUT) -> Iterator[Porcupine]:
    """``timeout``: seconds after which the verdict on a history is ``unknown``."""
    assert PROGRAM.exists(), f"{PROGRAM} is missing: make porcupine"
    command = [PROGRAM, f"-timeout={timeout:f}s"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield Porcupine(process)


def _without_unseen_writes(operations: Sequence[Operation]) -> list[Operation]:
    """Assume that a write without an answer had no effect, unless an answer shows its value.

    This is faster to check. If it is linearizable, so is the whole history; if not, nothing follows.
    """
    answered = [one for one in operations if one.end < inf and not one.refused]
    seen = {one.value if one.kind == "read" else one.expected for one in answered}
    return [one for one in operations if one.end < inf or one.value in seen]


def _document(operation: Operation) -> dict[str, Any]:
    return {
        "write": operation.kind == "write",
        "value": operation.value or "",
        "expected": None if operation.expected == ANYTHING else operation.expected or "",
        "refused": operation.refused,
        "start": round(operation.start * 1e9),
        "end": None if operation.end == inf else round(operation.end * 1e9),
    }
