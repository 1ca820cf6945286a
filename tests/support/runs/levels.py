"""Gives each test its level, and selects tests with ``--levels``. ``tests/README.md`` has the rules."""

from __future__ import annotations

from pathlib import Path

import pytest

LEVELS = ("quick", "ci", "full")

# `make test` collects only these paths.
QUICK = (
    # Unit tests of requests and permissions
    "core/tests/auth",
    "core/tests/http",
    "core/tests/xml",
    # The store, and the code that deletes data
    "core/tests/metadata",
    "core/tests/objects",
    "core/tests/sqlite",
    "core/tests/storage",
    "core/tests/upkeep",
    "plugins/backup/tests/backups/test_pruning_policy.py",
    "plugins/backend-local/tests/test_writing.py",
    "plugins/upkeep/tests",
    # One real server: the S3 API, and the permissions of users
    "tests/e2e",
    "tests/access/iam/test_object_rights.py",
    # One real run of each other mode
    "tests/modes/cluster/test_cluster_dev.py",
    "tests/modes/folders/test_changes_seen_by_requests.py",
    "tests/modes/gateways/test_gateway_website.py",
    # The layout of the repository
    "tests/release/install/test_required_paths.py",
)

# Most tests in these folders are slow, and guard neither data nor access.
FULL = (
    "tests/features/browser",
    "tests/performance",
    "tests/protocol/clients",
)


def is_inside(path: str, parents: tuple[str, ...]) -> bool:
    return any(path == parent or path.startswith(f"{parent}/") for parent in parents)


def level_of(item: pytest.Item) -> str:
    # The nearest marker wins: that of a parameter, then those of the function, the class and the module.
    for node in reversed(item.listchain()):
        for marker in reversed(node.own_markers):
            if marker.name in LEVELS:
                return marker.name
    if is_inside(_file_of(item), FULL):
        return "full"
    if _can_be_quick(item):
        return "quick"
    return "ci"


def _file_of(item: pytest.Item) -> str:
    return item.nodeid.partition("::")[0]


def _can_be_quick(item: pytest.Item) -> bool:
    return is_inside(_file_of(item), QUICK) and not item.get_closest_marker("system")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--levels",
        type=lambda text: text.split(","),
        default=LEVELS,
        help=f"run only these of {','.join(LEVELS)}",
    )


def pytest_configure(config: pytest.Config) -> None:
    for level in config.option.levels:
        if level not in LEVELS:
            raise pytest.UsageError(f"--levels: {level} is not one of {', '.join(LEVELS)}")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if config.option.levels != ["quick"] or not collection_path.is_relative_to(config.rootpath):
        return None
    path = collection_path.relative_to(config.rootpath).as_posix()
    has_quick_paths = any(listed.startswith(f"{path}/") for listed in QUICK)
    if has_quick_paths or is_inside(path, QUICK):
        return None  # pytest's own rules still apply
    return True


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    selected = []
    deselected = []
    for item in items:
        level = level_of(item)
        if level == "quick" and not _can_be_quick(item):
            # Without this error, neither `make test` nor CI would run the test.
            raise pytest.UsageError(
                f"{item.nodeid} is marked `quick`, so it must be in a path of QUICK "
                "(tests/support/runs/levels.py), and must not be marked `system`"
            )
        if level in config.option.levels:
            selected.append(item)
        else:
            deselected.append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    if config.option.levels == ["quick"]:
        # The paths that were not collected do not count as deselected, even if the user has named them.
        terminalreporter.write_line("Only quick tests are selected. For all levels: .venv/bin/pytest PATH")
