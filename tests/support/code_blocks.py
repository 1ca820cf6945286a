"""Code of documentation pages, as the files that it is meant to be."""

from __future__ import annotations

import re
from pathlib import Path

from tests.support.repository import ROOT

DOCS = ROOT / "docs"
_BLOCK = re.compile(r"^```\w+\n(?:#|//) (\S+)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
_CHANGE = re.compile(r"^```diff\n-(.*)\n\+(.*)\n```$", re.MULTILINE)
_HEADING = re.compile(r"^## ", re.MULTILINE)


def files(page: str, *sections: str) -> dict[str, str]:
    """The blocks of a page below ``docs`` that begin with a comment ``# FILE`` or ``// FILE``, by file.

    ``sections``: headings of the second level, to which the start of the page is added; default: all.
    """
    start, *parts = _HEADING.split((DOCS / page).read_text())
    chosen = [part for part in parts if not sections or part.partition("\n")[0] in sections]
    assert len(chosen) == len(sections or parts), f"{page}: sections are missing"
    return {name: text for part in (start, *chosen) for name, text in _BLOCK.findall(part)}


def changed(text: str, page: str, *sections: str) -> str:
    """A text after the changes that the blocks of the language ``diff`` in sections of a page show."""
    for section in sections:
        changes = _CHANGE.findall(section_of(page, section))
        assert changes, f"{page}: no changes in {section}"
        for old, new in changes:
            assert f"\n{old}\n" in text, f"{page}: the line is missing: {old}"
            text = text.replace(f"\n{old}\n", f"\n{new}\n")
    return text


def section_of(page: str, heading: str) -> str:
    """The text below a heading of the second level."""
    (text,) = (part for part in _HEADING.split((DOCS / page).read_text()) if part.startswith(f"{heading}\n"))
    return text


def write(folder: Path, page: str, *sections: str) -> None:
    """Write the files of a page into a folder."""
    found = files(page, *sections)
    assert found, f"{page}: no files"
    for name, text in found.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
