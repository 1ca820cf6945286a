"""What holds for the tests of every distribution."""

import functools
import gc
import logging
import os
import sys
from collections.abc import Generator
from contextlib import suppress
from pathlib import Path

import pytest

pytest_plugins = [
    f"tests.support.runs.{name}" for name in ("empty_directory", "selection", "system_programs")
]

with suppress(ModuleNotFoundError):  # some suites also run where there is nothing but them
    from hypothesis import settings

    # How long one example takes is the machine's load, and no property of what is tested.
    settings.register_profile("bleepstore", deadline=None)
    settings.load_profile("bleepstore")
    # Tests run pytest in other folders, and each run would compute the tables of Unicode again.
    os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", str(Path(__file__).with_name(".hypothesis")))

with suppress(ModuleNotFoundError):
    from tests.support.runs import sdk_caches

    sdk_caches.install()

with suppress(ModuleNotFoundError):
    import importlib_metadata

    _find_entry_points = importlib_metadata.entry_points

    def _entry_points(**chosen: str) -> object:
        """Hundreds of servers start in this process, and each would look for plugins everywhere."""
        folders = (Path(folder or ".") for folder in sys.path)
        found = tuple((folder, folder.stat().st_mtime_ns) for folder in folders if folder.exists())
        return _entry_points_in(found, **chosen)

    @functools.lru_cache(8)
    def _entry_points_in(_: object, **chosen: str) -> object:
        return _find_entry_points(**chosen)

    importlib_metadata.entry_points = _entry_points


# Before any conftest.py imports them: the kits say what they compared.
pytest.register_assert_rewrite("bleepstore.testing")


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Modules and tests stay to the end: looking for garbage among them took a third of the collection."""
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


def pytest_make_parametrize_id(val: object) -> str | None:
    """Data of gzip contain the time, and parallel processes must give their tests the same names."""
    return "gzip" if isinstance(val, bytes) and val.startswith(b"\x1f\x8b") else None


def pytest_runtest_teardown() -> None:
    """A command that ran in this process has left its log on a standard error that is gone."""
    root = logging.getLogger()
    for handler in root.handlers[:]:
        if type(handler) is logging.StreamHandler:  # those of pytest are of classes of their own
            root.removeHandler(handler)
    logging.getLogger("bleepstore").setLevel(logging.NOTSET)
