"""``make docs``: the manual as a site. The whole manual needs minutes of processor, so CI omits it."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from bleepstore_testing.kits.published import PUBLISHED

from tests.support.repository import ROOT

pytestmark = [pytest.mark.system, pytest.mark.full]


def make_docs(folder: Path) -> subprocess.CompletedProcess[str]:
    """Run the Makefile's rule on the pages in a folder, with the Sphinx that is installed."""
    installed = ".tools/sphinx/.installed"
    assert (ROOT / installed).exists(), f"Sphinx is missing: make {installed}"
    command = ["make", "-f", ROOT / "tools/manual_site/site.mk", "--old-file", installed, "docs"]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True)


def small_manual(folder: Path, link: str) -> Path:
    for name in (".tools", "tools"):
        (folder / name).symlink_to(ROOT / name)
    (folder / "docs/use").mkdir(parents=True)
    (folder / "docs/README.md").write_text("# Manual\n\n## Use\n\n[B](use/b.md), [A](use/a.md)\n")
    (folder / "docs/use/a.md").write_text("# A\n\n## `server.tls` isn't set\n")
    (folder / "docs/use/b.md").write_text(f"# B\n\n[link]({link})\n")
    return folder


@pytest.mark.parametrize("link", ["none.md", "a.md#none", "#none", "../../none.yaml"])
def test_broken_link_fails_the_build(tmp_path, link):
    done = make_docs(small_manual(tmp_path, link))
    assert done.returncode != 0
    assert re.search(r"docs/use/b\.md:3: WARNING.*none", done.stderr)


def test_site_has_githubs_anchors_and_the_order_of_the_index(tmp_path):
    done = make_docs(small_manual(tmp_path, "a.md#servertls-isnt-set"))
    assert done.returncode == 0, done.stderr
    page = (tmp_path / "build/site/docs/use/a.html").read_text()
    assert 'id="servertls-isnt-set"' in page
    assert re.findall(r'class="toctree-l1.*?>(\w+)</a>', page) == ["B", "A"]


def check_reference(site: Path) -> None:
    reference = "".join(page.read_text() for page in site.glob("build/reference/bleepstore.*.html"))
    anchors = set(re.findall(r' id="([\w.-]+)"', reference))
    assert [name for name in PUBLISHED if f"module-bleepstore.{name}" not in anchors] == []
    recorded = json.loads((ROOT / "specs/api-snapshot.json").read_text())["modules"]
    members = (member for module in recorded.values() for member in module["members"].items())
    names = {name for name, member in members if member["kind"] != "module"}
    assert names - {anchor.rpartition(".")[2] for anchor in anchors} == set()
    assert "bleepstore.client.Reply.status" in anchors  # only __init__ sets it
    text = re.sub(r"<[^>]*>", "", reference)
    assert "bleepstore.testing.Server.redirect" in anchors
    assert "bleepstore_testing" not in text  # users import bleepstore.testing
    assert "abstractmethod async stage_upload(" in text
    assert "Makes it a target for backups." in text  # the docstring of a field
    assert "OLDEST_API_VERSION = (2, 5)" in text
    assert re.findall(r"``|:\w+:`|~\w+\.\w+|Bases: .*Value\b", text) == []
    assert "build/reference/index.html" in (site / "docs/README.html").read_text()
    assert '"stage_upload"' in (site / "searchindex.js").read_text()


@pytest.mark.timeout(1200)
def test_manual_builds_with_the_plugin_reference_and_loads_nothing_from_other_hosts():
    done = make_docs(ROOT)
    assert done.returncode == 0, done.stderr
    check_reference(ROOT / "build/site")
    remote = re.compile(r'<(?:script|link|img)\b[^>]*(?:src|href)="(?:https?:)?//')
    assert [page for page in (ROOT / "build/site").rglob("*.html") if remote.search(page.read_text())] == []
