"""What documentation and docstrings name is there: files, modules and what is in them, settings, loggers."""

from __future__ import annotations

import json
import pkgutil
import re
from functools import cache
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "core" / "src" / "bleepstore"
PACKAGES = {"bleepstore", *(path.parent.name for path in ROOT.glob("plugins/*/src/*/__init__.py"))}
ROOMS = {path.name for path in PACKAGE.iterdir() if path.is_dir()}
FOLDERS = ("core", "docs", "examples", "packaging", "plugins", "schemas", "specs", "tests", "tools")
PAGES = ("*.md", "specs/**/*.md", "docs/**/*.md", "core/*.md", "plugins/*/*.md", "examples/**/*.md")
SOURCES = ("core/src/**/*.py", "plugins/*/src/**/*.py", "examples/*/src/**/*.py", "tools/*.py")
TEXTS = sorted(path for pattern in (*PAGES, *SOURCES) for path in ROOT.glob(pattern))
TEXTS.remove(ROOT / "CHANGELOG.md")  # it names what was removed
NAME = re.compile(r"`~?([\w./-]*\w)[^`\n]*`")
"""The first word between backquotes."""
NO_NAMES = {
    *("metadata.db", "bleepstore.yaml", "bleepstore.toml", "blocks.py"),
    *("s3.localhost", "s3.amazonaws.com", "storage.objects.create", "storage.shelf", "storage.sqlitefs"),
    *("s3.endpoint", "s3.region", "storage.s3", "test_moto.py", "s3_test.py", "storage.sftp"),
}
"""Files, hosts, a right of Google's, sections of examples and options of other programs are not modules."""


@cache
def files() -> str:
    """The path of every file and folder, a line each."""
    found = [path for folder in FOLDERS for path in (ROOT / folder).rglob("*")]
    return "".join(f"/{path.relative_to(ROOT)}\n" for path in found if "__pycache__" not in path.parts)


@cache
def others() -> set[str]:
    """Settings by their paths, and loggers."""
    names = set(re.findall(r'getLogger\("([\w.]+)"\)', "".join(path.read_text() for path in TEXTS)))

    def walk(schema: dict[str, Any], at: str) -> None:
        for name, inner in schema.get("properties", {}).items():
            names.add(f"{at}{name}")
            walk(inner, f"{at}{name}.")

    walk(json.loads((ROOT / "schemas" / "bleepstore.schema.json").read_text()), "")
    return names


def is_there(name: str) -> bool:
    """Whether a name is one of the repository's, if it looks like one."""
    first, *rest = re.split(r"[./]", name)
    if not rest or name in NO_NAMES or re.search("NAME|AREA", name):
        return True
    if name.endswith(".py") or name.startswith(tuple(f"{folder}/" for folder in FOLDERS)):
        return f"/{name.strip('/')}\n" in files()
    if not re.fullmatch(r"[\w.]+", name) or first not in ROOMS | PACKAGES or name in others():
        return True
    known = re.sub(r"(\.[A-Z]\w*)\..*", r"\1", name)  # a class may have no more than annotations
    try:
        pkgutil.resolve_name(known if first in PACKAGES else f"bleepstore.{known}")
    except (ImportError, AttributeError):
        return False
    return True


def test_names_in_backquotes_are_there() -> None:
    missing = []
    for path in TEXTS:
        for number, line in enumerate(path.read_text().splitlines(), 1):
            names = [name for name in NAME.findall(line) if not is_there(name)]
            if names:
                missing.append(f"{path.relative_to(ROOT)}:{number}: {', '.join(names)}")
    assert not missing, "\n".join(missing)
