"""The page on writing a plugin: one backend is tested, served and changed, and another holds a backup."""

import sys
from pathlib import Path

import pytest
from bleepstore_testing.templates.distribution import Skeleton

from tests.release.pages.manual_pages import ROOT
from tests.release.pages.page_run import run_page
from tests.release.releases.test_release_plugins import install

pytestmark = [pytest.mark.system, pytest.mark.full]

PAGE = ROOT / "docs/extend/write-a-plugin.md"
INSTALL = {
    "shelf": "pip install -e './bleepstore-backend-shelf[test]'",
    "attic": "pip install -e ./bleepstore-backend-attic",
}
"""They need a network. ``tests/release/install/test_third_parties.py`` installs the wheel of a backend."""


def test_backends_of_the_page_pass_the_kit_serve_and_hold_a_backup(tmp_path, aws_cli):
    replaced = {}
    for name, command in INSTALL.items():
        assert f"\n{command}\n" in PAGE.read_text(encoding="utf-8")
        Skeleton(name).write(tmp_path / name)
        install(tmp_path / name, site := tmp_path / f"{name}-site")
        # `site` has the entry point. The sources of the page come first, as after an editable installation.
        replaced[command] = f'export PYTHONPATH="$PWD/bleepstore-backend-{name}/src:{site}"'
    output = run_page(PAGE, tmp_path, Path(sys.executable).with_name("bleepstore"), aws_cli, replaced)
    assert output.count(" passed in ") == 2
    here = tmp_path / "here"
    assert (here / "attic/cloud.db").stat().st_size > (here / "large.bin").stat().st_size
    assert (here / "copy/photos/large.bin").read_bytes() == (here / "large.bin").read_bytes()
