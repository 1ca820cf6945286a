"""The set-up for the tests of all distributions. tests/README.md has the rules."""

import fcntl
import functools
import gc
import logging
import os
import resource
import socket
from collections.abc import Generator
from contextlib import suppress
from importlib.util import find_spec

import pytest

from tests.support import preloading, shell

pytest_plugins = [f"tests.support.runs.{name}" for name in ("empty_directory", "levels", "system_programs")]
if find_spec("hypothesis"):  # tests/smoke and tests/performance also run with only their own requirements
    pytest_plugins.append("tests.support.runs.chance")

with suppress(ModuleNotFoundError):
    from tests.support.runs import sdk_caches

    sdk_caches.install()

with suppress(ModuleNotFoundError):
    preloading.cache_entry_points()


@pytest.hookimpl(trylast=True)
def pytest_configure() -> None:
    """pytest has chosen its own colours by now."""
    shell.isolate()
    _raise_open_file_limit()
    # Each server of http.server looks up its own name, which takes over 30 s on GitHub's runners with macOS
    # (https://github.com/actions/runner-images/issues/12162).
    socket.getfqdn = lambda name="": name or socket.gethostname()


def _raise_open_file_limit(wanted: int = 4096) -> None:
    """A shell on macOS allows 256 open files, and some tests open more connections."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard != resource.RLIM_INFINITY:
        wanted = min(wanted, hard)
    if soft < wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Only ``tests/e2e`` gets the keys of an endpoint that the user has named."""
    names = () if item.nodeid.startswith("tests/e2e/") else os.environ.keys() & shell.ENDPOINT_KEYS
    hidden = {name: os.environ.pop(name) for name in names}
    try:
        return (yield)
    finally:
        os.environ.update(hidden)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Collect tests without the garbage collector, whose passes are slow and cannot free modules or tests."""
    gc.disable()
    with suppress(ModuleNotFoundError):
        from hypothesis import strategies

        # What this imports is compiled now: in a test with threads Python before 3.11.8 may fail to
        # (https://github.com/python/cpython/issues/106905).
        strategies.randoms().validate()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(10_000)  # with the default of 700, collections take 3 % of the time of the tests
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, object, object]:
    """Parallel processes take turns with each module and folder.

    In a fresh clone, the first one compiles it and its imports, and the others read the bytecode.
    """
    is_parallel = hasattr(collector.config, "workerinput")
    if not (is_parallel and isinstance(collector, pytest.Module | pytest.Directory)):
        return (yield)
    descriptor = os.open(collector.path, os.O_RDONLY)
    try:
        with suppress(OSError):  # the file system has no locks
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        return (yield)
    finally:
        os.close(descriptor)


def pytest_collection_finish(session: pytest.Session) -> None:
    """All conftest.py files are known now. pytest would select those of a test again for each hook call."""
    session.gethookproxy = functools.cache(session.gethookproxy)


def pytest_make_parametrize_id(val: object) -> str | None:
    """Data of gzip contain the time, and parallel processes must give their tests the same names."""
    return "gzip" if isinstance(val, bytes) and val.startswith(b"\x1f\x8b") else None


def pytest_runtest_teardown() -> None:
    """A command that ran in this process has left its log on a standard error that is gone."""
    root = logging.getLogger()
    for handler in root.handlers[:]:
        if type(handler).__name__ in ("StreamHandler", "StderrHandler"):  # pytest has other classes
            root.removeHandler(handler)
    logging.getLogger("bleepstore").setLevel(logging.NOTSET)
