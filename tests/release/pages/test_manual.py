"""The manual: its code runs, its links lead somewhere, and its index names every page."""

import ast
import re
import sys
from functools import cache
from pathlib import Path

import pytest

from tests.release.pages.manual_pages import ROOT, TESTED_ELSEWHERE, blocks, other_machines, pages, shown
from tests.release.pages.page_run import run_page
from tests.support.repository import core_sources

COMMAND = Path(sys.executable).with_name("bleepstore")
PAGES = pages()
MARKDOWN = (
    *("*.md", "docs/**/*.md", "specs/**/*.md", "core/*.md", "plugins/*/*.md", "examples/*.md"),
    *("examples/*/*.md", "tests/*.md", "tests/*/*.md", "tests/*/*/*.md"),
)
LINKED = sorted(path for pattern in MARKDOWN for path in ROOT.glob(pattern))
SOURCES = (
    *("core/src/**/*", "plugins/*/src/**/*", "examples/**/*", "deploy/**/*", "packaging/**/*", "schemas/*"),
    *("tools/**/*", "Makefile", "Dockerfile", "tests/**/*.mk"),
)
"""These files name pages in messages, docstrings, comments and templates."""
PAGE_NAME = re.compile(r"(?:/manual/|\.\./|(?<![\w/.-]))((?:docs|specs)/[\w/.-]+\.md)\b(?:#([\w-]+))?")
LANGUAGES = {"sh", "console", "python", "yaml", "toml", "json", "hcl", "ini", "nginx", "powershell", "text"}


def name(page: Path) -> str:
    return str(page.relative_to(ROOT))


def with_level(page):
    """CI runs the pages that a new user follows first."""
    is_first = name(page) in ("README.md", "docs/start/quickstart.md", "docs/use/declare-storage.md")
    return pytest.param(page, marks=() if is_first else pytest.mark.full)


@pytest.mark.system
@pytest.mark.parametrize("page", [with_level(page) for page in PAGES], ids=name)
def test_code_of_the_page_runs(page, tmp_path, aws_cli, quick_command):
    run_page(page, tmp_path, COMMAND, aws_cli, quick_command=quick_command)


@pytest.mark.system
def test_backup_guide_runs_up_to_plain_folders(tmp_path, aws_cli, quick_command):
    """CI runs this part. The rest needs restic, so only the full suite runs the whole page."""
    guide = (ROOT / "docs/operate/backup.md").read_text(encoding="utf-8")
    page = tmp_path / "backup.md"
    page.write_text(guide[: guide.index("\n## Back up to a plain folder\n")], encoding="utf-8")
    run_page(page, tmp_path, COMMAND, aws_cli, quick_command=quick_command)


@pytest.mark.parametrize("page", PAGES, ids=name)
def test_blocks_have_a_language_and_skipped_ones_a_reason(page):
    for block in blocks(page):
        assert block.language in LANGUAGES, block
        assert not block.skipped or len(block.skipped.split()) > 2, block


@pytest.mark.parametrize("page", PAGES, ids=name)
def test_commands_that_are_run_name_no_other_machine(page):
    assert [(block.line, found) for block in blocks(page) if (found := other_machines(block))] == []


def texts_of_the_product() -> str:
    """All string literals of the core, the features and transfer."""
    nodes = (node for source in core_sources() for node in ast.walk(ast.parse(source.read_text())))
    constants = (node.value for node in nodes if isinstance(node, ast.Constant))
    return "\n".join(re.sub(r"%[a-z]", "...", text) for text in constants if isinstance(text, str))


@pytest.mark.full
def test_warnings_on_the_troubleshooting_page_are_those_of_the_product():
    page = (ROOT / "docs/reference/troubleshooting.md").read_text()
    section = page.partition("\n## Warnings in the log\n")[2].partition("\n## ")[0]
    messages = re.findall(r"^\| `([^`]+)`", section, re.MULTILINE)
    texts = texts_of_the_product()
    assert messages
    assert [message for message in messages if message not in texts] == []


def test_output_matches_with_other_widths_and_values():
    assert shown("ID  SIZE\na ... 3 KB\n", "first\nID      SIZE\na  x y  3 KB\n")
    assert not shown("ID SIZE\n", "ID COUNT\n")


def test_pages_that_are_tested_elsewhere_exist():
    for page, test in TESTED_ELSEWHERE.items():
        assert (ROOT / page).exists()
        assert (ROOT / test).exists()


@cache
def anchors(page: Path) -> set[str]:
    """What a link can name after ``#``, by GitHub's rule."""
    text = re.sub(r"^```.*?^```$", "", page.read_text(encoding="utf-8"), flags=re.MULTILINE | re.DOTALL)
    headings = re.findall(r"^#+ (.+)$", text, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("page", LINKED, ids=name)
def test_links_lead_to_pages_and_headings(page):
    wrong = []
    for link in re.findall(r"\]\(([^)\s]+)\)", page.read_text(encoding="utf-8")):
        if "://" in link:
            continue
        path, _, anchor = link.partition("#")
        target = (page.parent / path) if path else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            wrong.append(link)
    assert wrong == []


def test_pages_and_headings_that_the_source_names_exist():
    named = {
        (name(path), page, anchor)
        for pattern in SOURCES
        for path in ROOT.glob(pattern)
        if path.suffix not in (".pyc", ".md") and path.is_file()
        if re.search(rb"\.md\b", content := path.read_bytes())
        for page, anchor in PAGE_NAME.findall(content.decode(errors="replace"))
    }
    assert {Path(source).suffix for source, _, _ in named} >= {".py", ".html", ".yaml", ""}
    missing = [
        (source, page, anchor)
        for source, page, anchor in sorted(named)
        if not (ROOT / page).exists() or (anchor and anchor not in anchors(ROOT / page))
    ]
    assert missing == []


def test_index_names_every_page():
    index = ROOT / "docs" / "README.md"
    linked = {(index.parent / link).resolve() for link in re.findall(r"\]\(([^):#]+\.md)", index.read_text())}
    benchmarks = ROOT / "docs" / "benchmarks"
    expected = {page for page in (ROOT / "docs").rglob("*.md") if page.parent != benchmarks}
    assert expected - {index} <= linked
