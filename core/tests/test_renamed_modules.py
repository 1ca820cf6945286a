"""Modules that were renamed can still be imported by their old names."""

import importlib
import pickle
import subprocess
import sys

import pytest
from bleepstore.metadata.commands import Barrier
from bleepstore.old_names.renamed_modules import RENAMED, VERSION_1
from bleepstore.settings import Settings
from forwarding_files import source_module


@pytest.mark.parametrize(("old", "new"), RENAMED.items())
def test_import_by_old_name_gives_the_renamed_module(old, new):
    assert importlib.import_module(old) is importlib.import_module(new)
    assert importlib.import_module(new).__spec__.name in (new, source_module(new))


def test_old_name_of_a_module_has_the_old_names_of_its_members():
    from bleepstore.sqlite.ddl.checksum_tables import row_checksum
    from bleepstore.sqlite.ddl.seal_tables import seal

    assert seal is row_checksum


def test_import_of_unknown_module_still_fails():
    with pytest.raises(ModuleNotFoundError, match=r"bleepstore\.sqlite\.never_existed"):
        importlib.import_module("bleepstore.sqlite.never_existed")


def test_modules_of_version_1_are_found_in_each_way():
    """The test uses a new process, which has not imported them yet."""
    program = f"""
import importlib.util, pickle
assert all(importlib.util.find_spec(f"bleepstore.{{name}}") for name in {[*VERSION_1]})
assert pickle.loads(b"cbleepstore.native_staging\\nThreadedStaged\\n.").__name__ == "ThreadedStaged"
import bleepstore.native
from bleepstore import commands
from bleepstore.operations import *
print(bleepstore.native.NativeBackend, commands.Checksum, Clash)
"""
    subprocess.run([sys.executable, "-c", program], check=True)


@pytest.mark.parametrize(("module", "kind"), [("metadata.commands", Barrier), ("settings", Settings)])
def test_pickles_name_the_published_module_of_a_class(module, kind):
    assert pickle.dumps(kind, 0).startswith(f"cbleepstore.{module}\n".encode())
