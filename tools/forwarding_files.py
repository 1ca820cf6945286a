"""Finds the forwarding files of the core, for tools that read the source of published modules."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path

SOURCES = Path(__file__).parent.parent / "core" / "src"
CALL = re.compile(r'^ *(?:forward|mirror)\(\s*__name__,\s*"([\w.]+)"', re.MULTILINE)
"""The calls of ``bleepstore.old_names.forwarding``."""


@cache
def targets() -> Mapping[str, str]:
    """The target of each forwarding file, by the file's module name."""
    modules = {}
    for file in sorted(SOURCES.rglob("*.py")):
        call = CALL.search(file.read_text(encoding="utf-8"))
        if call:
            parts = file.relative_to(SOURCES).with_suffix("").parts
            modules[".".join(parts).removesuffix(".__init__")] = call[1]
    return modules


def source_module(name: str) -> str:
    """The module that has the code of the module ``name``."""
    return targets().get(name, name)


def public_module(name: str) -> str:
    """The name by which users import the module ``name``."""
    for public_name, target in targets().items():
        if target == name:
            return public_name
    return name
