"""Tests see nothing of the user's shell."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.repository import ROOT

PROGRAM = """
import json, os, pathlib
from tests.support import shell
shell.isolate()
shell.isolate()
print(json.dumps([dict(os.environ), shell.installer_variables(), os.listdir(pathlib.Path.home())]))
"""
KEYS = {"AWS_ACCESS_KEY_ID": "mine", "AWS_SECRET_ACCESS_KEY": "secret"}
PROXIES = {"https_proxy": "http://proxy.invalid", "NO_PROXY": "inside"}
OTHERS = (
    *("AWS_PROFILE", "AWS_ENDPOINT_URL", "MINIO_ROOT_USER", "BLEEPSTORE_CONFIG", "AZURE_CLIENT_ID"),
    *("GOOGLE_APPLICATION_CREDENTIALS", "XDG_CONFIG_HOME", "FORCE_COLOR", "NO_COLOR", "COLUMNS"),
)
OF_SUITES = {"BLEEPSTORE_COMMAND": "other", "BLEEPSTORE_E2E_WORKERS": "2", "AWS_CLI": "aws2"}


@pytest.fixture
def isolated(tmp_path):
    (tmp_path / ".aws").mkdir()

    def isolated(**more):
        shell = {**KEYS, **PROXIES, **OF_SUITES, **dict.fromkeys(OTHERS, "1"), "HOME": str(tmp_path), **more}
        return json.loads(subprocess.check_output([sys.executable, "-S", "-c", PROGRAM], env=shell, cwd=ROOT))

    return isolated


def test_only_the_variables_of_the_suites_stay_and_installers_keep_the_proxy(isolated, tmp_path):
    variables, of_installers, in_home = isolated()
    assert not variables.keys() & {*KEYS, *PROXIES, *OTHERS}
    assert variables.items() >= OF_SUITES.items()
    assert not Path(variables["HOME"]).exists()
    assert in_home == []
    assert of_installers == {**PROXIES, "HOME": str(tmp_path), "XDG_CONFIG_HOME": "1"}


@pytest.mark.parametrize(
    ("endpoint", "kept"), [("http://127.0.0.1:9000", KEYS), ("https://s3.invalid", KEYS | PROXIES)]
)
def test_keys_stay_for_a_named_endpoint(isolated, endpoint, kept):
    variables, _, _ = isolated(BLEEPSTORE_ENDPOINT=endpoint)
    assert variables.keys() & {*KEYS, *PROXIES, *OTHERS} == kept.keys()


def test_this_run_has_no_keys_and_another_home():
    assert "AWS_ACCESS_KEY_ID" not in os.environ
    assert "bleepstore-home-" in os.environ["HOME"]
