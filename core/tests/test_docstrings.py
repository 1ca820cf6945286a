"""No docstring in the repository begins with a fragment that lacks its subject, such as "Of a session."."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
FOLDERS = ("core", "plugins", "examples", "tools", "packaging", "tests")
REFUSED = "Of|For|Also|Without|That of|The same|Those|Like|Per|Such as|And|But|Or|So|Else|Otherwise"
"""No docstring may begin with one of these words."""
INTRODUCTORY = (
    "Above|After|Although|As|At(?! most| least)|Because|Before|Behind|Below|Between|By|During|From|In"
    "|Into|On|Over|Since|Through|To|Under|Unless|Unlike|Until|Up to|While|With|Within"
)
"""A docstring may begin with one of these words if a comma leads on to the main clause."""
FRAGMENT = re.compile(
    rf'^ *r?"""(?:(?:{REFUSED})(?![\w-])|(?:{INTRODUCTORY})\s[^,]*?(?:\.\s|"""))', re.MULTILINE
)
"""A pattern is much faster than a parser, and also reads the templates for new plugins."""


def fragment_lines(source: str) -> list[int]:
    return [source.count("\n", 0, match.start()) + 1 for match in FRAGMENT.finditer(source)]


def test_docstrings_begin_with_their_subject():
    """Name the subject ("The size in bytes."), or delete a docstring that only repeats name and type."""
    paths = [*ROOT.glob("*.py"), *(path for name in FOLDERS for path in (ROOT / name).rglob("*.py*"))]
    sources = [path for path in paths if path.name.endswith((".py", ".py.in")) and path != Path(__file__)]
    assert len(sources) > 1000
    fragments = [
        f"{path.relative_to(ROOT)}:{line}"
        for path in sources
        for line in fragment_lines(path.read_text(encoding="utf-8"))
    ]
    assert not fragments, "these docstrings lack a subject, or a comma before it:\n" + "\n".join(fragments)


@pytest.mark.parametrize(
    ("source", "lines"),
    [
        ('"""For commands that read a backup."""', [1]),
        ('NAME = "x"\n"""Of a session."""', [2]),
        ('class Part:\n    """Without quotes."""\n\n    etag: str\n    """That of the version."""', [2, 5]),
        ('def read():\n    r"""Also, it reads\n    the rest."""', [2]),
        ('def read():\n    """The same for tasks."""', [2]),
        ('"""By pid."""\nworkers = 1, 2', [1]),
        ('"""In bytes. If it is unknown, it is 0."""', [1]),
        ('"""As in :class:`CommitObject`.\n\nIt is optional, too."""', [1]),
        ('"""After a restart, the rows are read again."""', []),
        ('"""With versioning in\n    ``a.b``, each version counts."""', []),
        ('"""The size in bytes. Without a body, it is 0."""', []),
        ('"""Offsets of the parts."""\n"""Per-user limits."""\n"""Index of a row."""', []),
        ('TEXT = """Of course."""', []),
    ],
)
def test_fragment_is_found_with_its_line(source, lines):
    assert fragment_lines(source) == lines
