"""Reads ``areas.toml`` and ``survivors.toml``."""

from __future__ import annotations

import tomllib
from collections.abc import Iterable
from pathlib import Path
from typing import Any


def _read(name: str) -> dict[str, Any]:
    return tomllib.loads(Path(__file__).with_name(name).read_text(encoding="utf-8"))


AREAS: dict[str, dict[str, list[str]]] = _read("areas.toml")
ACCEPTED_SURVIVORS: list[dict[str, str]] = _read("survivors.toml").get("survivor", [])


def modules_of(area: str) -> dict[str, list[str]]:
    """The path of each module, and the names of its selected functions. Without names, all are selected."""
    modules = {}
    for entry in AREAS[area]["modules"]:
        path, *functions = entry.split()
        modules[path] = functions
    return modules


def tests_of(modules: Iterable[str]) -> list[str]:
    """The tests of all areas that have one of the modules."""
    paths = set()
    for module in modules:
        for area in AREAS:
            if module in modules_of(area):
                paths.update(AREAS[area]["tests"])
    return sorted(paths)
