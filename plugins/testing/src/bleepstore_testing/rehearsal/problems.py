"""The problem of a store for tests that is served as a real one."""

from __future__ import annotations

from bleepstore.problems import Problem

STORE_FOR_TESTS = Problem(
    kind="store-for-tests",
    severity="warning",
    text="This store was created for tests. Starting it with --for-tests can end its object locks and expire "
    "its objects.",
    remedy="Keep real data in a new store: the `export` and `import` commands copy the objects.",
)
