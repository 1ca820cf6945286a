"""The tests depend on their order: the first one needs a process that has imported no library."""

import importlib
import sys

import boto3
from bleepstore.testing import mock_aws, mock_s3

LIBRARIES = (
    "aiobotocore",
    "deltalake",
    "duckdb",
    "obstore",
    "pandas",
    "polars",
    "pyarrow",
    "pyiceberg",
    "s3fs",
)
MODULES = (*LIBRARIES, "aiobotocore.session", "pyarrow.fs", "pyarrow.parquet", "pyiceberg.io.pyarrow")


def patches():
    """The names in all modules and their classes whose value is code of the mock."""
    found = []
    for name, module in tuple(sys.modules.items()):
        if name.startswith(("boto", "multiprocessing", *LIBRARIES)):
            classes = [value for value in vars(module).values() if isinstance(value, type)]
            for owner in (module, *classes):
                found += [(owner, key) for key, value in vars(owner).items() if is_patch(value)]
    return found


def is_patch(value):
    if isinstance(value, type):
        return "bleepstore" in type(value).__module__
    function = value.fget if isinstance(value, property) else value
    function = function.__func__ if isinstance(function, classmethod | staticmethod) else function
    return type(function) is type(is_patch) and "bleepstore" in function.__code__.co_filename


def test_mocks_import_no_library():
    for mock in (mock_aws, mock_s3):
        with mock():
            boto3.client("s3").list_buckets()
    assert sys.modules.keys().isdisjoint(LIBRARIES)


def test_libraries_that_are_imported_during_the_mock_are_restored():
    finders = list(sys.meta_path)
    with mock_aws():
        for name in MODULES:
            importlib.import_module(name)
        assert patches()
    assert patches() == []
    assert [
        finder for finder in sys.meta_path if "bleepstore" in repr(finder) and finder not in finders
    ] == []


def test_libraries_that_were_imported_earlier_are_restored():
    with mock_aws():
        assert patches()
    assert patches() == []
