"""The page on writing a plugin: its backend is created, tested, served and changed."""

import sys
from pathlib import Path

import pytest
from bleepstore.cli.skeleton.distribution import Skeleton

from tests.release.pages.manual_pages import ROOT
from tests.release.pages.page_run import run_page
from tests.release.releases.test_release_plugins import install

pytestmark = [pytest.mark.system, pytest.mark.full]

PAGE = ROOT / "docs/extend/write-a-plugin.md"
INSTALL = "pip install -e './bleepstore-backend-shelf[test]'"
"""It needs a network. ``tests/release/install/test_third_parties.py`` installs the wheel of a backend."""


def test_backend_of_the_page_passes_the_kit_and_serves(tmp_path, aws_cli):
    assert f"\n{INSTALL}\n" in PAGE.read_text(encoding="utf-8")
    Skeleton("shelf").write(tmp_path / "shelf")
    install(tmp_path / "shelf", tmp_path / "site")
    # `site` has the entry point. The sources of the page come first, as after an editable installation.
    replaced = {INSTALL: f'export PYTHONPATH="$PWD/bleepstore-backend-shelf/src:{tmp_path / "site"}"'}
    output = run_page(PAGE, tmp_path, Path(sys.executable).with_name("bleepstore"), aws_cli, replaced)
    assert output.count(" passed in ") == 2
