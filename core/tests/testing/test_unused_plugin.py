"""The plugin for pytest does not break a project that does not use it."""

import os
import subprocess
import sys

WITH_BROKEN_IMPORTS = """
import sys, pytest

class Broken:
    def find_spec(self, name, path, target=None):
        needed = ("pytest_plugin", "testing", "settings_fixtures", "old_names", "renamed_modules")
        if name.startswith(("bleepstore.", "bleepstore_")) and name.rpartition(".")[2] not in needed:
            raise OSError(f"{name} is broken")

sys.meta_path.insert(0, Broken())
sys.exit(pytest.main(["-p", "bleepstore.pytest_plugin", "-p", "no:cacheprovider", "-W", "error"]))
"""
TESTS = """
def test_unrelated(): pass
def test_failing(): assert False
def test_with_server(s3_server): pass
"""


def test_broken_imports_fail_only_the_tests_that_use_a_fixture(tmp_path):
    (tmp_path / "test_it.py").write_text(TESTS)
    done = subprocess.run(
        [sys.executable, "-W", "error", "-c", WITH_BROKEN_IMPORTS],
        cwd=tmp_path,
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert "1 failed, 1 passed, 1 error" in done.stdout, done.stdout + done.stderr
    assert "OSError: bleepstore.testing.server is broken" in done.stdout
