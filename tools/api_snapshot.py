"""Records the published API for plugins, and finds changes that break plugins.

``python tools/api_snapshot.py`` writes ``specs/api-snapshot.json``. The tests of releases compare it
with the snapshot of the last release.

griffe finds changes that break callers, for example a removed name or a new required parameter. In addition,
this script finds changes that break plugins which *implement* a contract: a changed or a new abstract method.
Docstrings, values, private names and the tests of kits are not recorded, and may change in any version.
"""

from __future__ import annotations

import functools
import json
import logging
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import griffe
from bleepstore.plugin import API_VERSION
from bleepstore_testing.kits.published import PUBLISHED, PUBLISHED_FUNCTIONS

ROOT = Path(__file__).parent.parent
SOURCES = [ROOT / "core" / "src", *sorted(ROOT.glob("plugins/*/src"))]
SNAPSHOT = ROOT / "specs" / "api-snapshot.json"
HARMLESS = {
    "hookspecs": {griffe.BreakageKind.PARAMETER_ADDED_REQUIRED},
    "pytest_plugin": {griffe.BreakageKind.PARAMETER_ADDED_REQUIRED, griffe.BreakageKind.PARAMETER_REMOVED},
}
"""Changes that break no plugin. A hook gets only the arguments that it names. Only pytest calls fixtures."""
PARTS = ("EventReads", "UsageReads", "VersionReads")
"""Base classes that only divide a long class into files."""
PRIVATE_BASES = ("Value", "HashableValue")
"""They only provide the methods that each dataclass has."""
LABELS = {"abstractmethod", "async", "dataclass", "property"}
Json = dict[str, Any]


@functools.cache
def _packages() -> griffe.ModulesCollection:
    """The core and the test tools that it re-exports, read by griffe. This takes seconds."""
    logging.getLogger("griffe").setLevel(logging.ERROR)
    loader = griffe.GriffeLoader(search_paths=SOURCES, allow_inspection=False)
    loader.load("bleepstore_testing")
    loader.load("bleepstore")
    loader.resolve_aliases()
    return loader.modules_collection


def _source(name: str) -> Any:
    """The definition of a name below ``bleepstore``."""
    # griffe does not follow the conditional ``import *`` of the pytest plugin.
    if name == "pytest_plugin":
        return _packages()["bleepstore_testing.fixtures.pytest_plugin"]
    return _packages()[f"bleepstore.{name}"]


@functools.cache
def _published_paths() -> frozenset[str]:
    """Where the members of the published modules are defined."""
    return frozenset(member.path for name in PUBLISHED for _, member in _members(_source(name)))


def snapshot() -> Json:
    """The snapshot of the present sources."""
    modules = {name: _pruned(_source(name)) for name in PUBLISHED}
    for path in PUBLISHED_FUNCTIONS:
        name, _, function = path.rpartition(".")
        module = modules.setdefault(name, {"kind": "module", "members": {}})
        module["members"][function] = _pruned(_source(path).final_target)
    return {"api_version": list(API_VERSION), "modules": modules}


def dump(taken: Json) -> str:
    """The JSON text of a snapshot, with one line for each member of a module."""
    lines = [f'{{"api_version": {json.dumps(taken["api_version"])}, "modules": {{']
    modules = taken["modules"]
    for n, (name, module) in enumerate(modules.items(), 1):
        head = {key: value for key, value in module.items() if key != "members"}
        lines.append(f'{json.dumps(name)}: {json.dumps(head)[:-1]}, "members": {{')
        lines.append(
            ",\n".join(f" {json.dumps(key)}: {json.dumps(value)}" for key, value in module["members"].items())
        )
        lines.append("}}" + ("," if n < len(modules) else ""))
    return "\n".join([*lines, "}}"]) + "\n"


def _pruned(thing: griffe.Object) -> Json:
    """The compared properties of an object."""
    tree: Json = {"kind": thing.kind.value}
    if labels := sorted(thing.labels & LABELS):
        tree["labels"] = labels
    if isinstance(thing, griffe.Class):
        tree["bases"] = [str(base) for base in thing.bases if str(base) not in (*PARTS, *PRIVATE_BASES)]
    if isinstance(thing, griffe.Function):
        tree["parameters"] = [_parameter(parameter) for parameter in thing.parameters]
        tree["returns"] = _text(thing.returns)
    elif isinstance(thing, griffe.Attribute):
        tree["annotation"] = _text(thing.annotation)
    else:
        tree["members"] = {name: _pruned(member) for name, member in sorted(_members(thing))}
    return tree


def _members(thing: griffe.Object) -> Iterator[tuple[str, griffe.Object]]:
    """The public members. Imported names belong to their own module, except those in ``__all__``.

    A class also has the members of its private base classes, which are recorded nowhere else.
    """
    exports = thing.exports or () if isinstance(thing, griffe.Module) else ()
    members = dict(thing.members)
    for base in thing.resolved_bases if isinstance(thing, griffe.Class) else ():
        is_test_group = base.path.startswith("bleepstore_testing.kits.")
        if base.path not in _published_paths() and base.name not in PRIVATE_BASES and not is_test_group:
            members = dict(_members(base)) | members
    for name, found in members.items():
        private = name.startswith("_") and name not in ("__init__", "__call__", "__aiter__")
        if (
            private
            or name.startswith("test_")
            or (found.is_alias and name not in exports and not _is_own(found))
        ):
            continue
        member = found.final_target if isinstance(found, griffe.Alias) else found
        if not isinstance(member, griffe.Module) and name != "pytestmark":
            yield name, member


def _is_own(imported: griffe.Alias) -> bool:
    """Whether a package has the name by ``import *``, and one of its modules defines it."""
    return imported.wildcard_imported and any(
        imported.name in module.members and not module.members[imported.name].is_alias
        for module in imported.parent.members.values()
        if not module.is_alias and module.is_module
    )


def _parameter(parameter: griffe.Parameter) -> list[str | None]:
    """Name, kind, annotation, and ``...`` if there is a default."""
    assert parameter.kind is not None
    default = None if parameter.default is None else "..."
    return [parameter.name, parameter.kind.value, _text(parameter.annotation), default]


def _text(expression: griffe.Expr | str | None) -> str | None:
    return None if expression is None else str(expression)


# --- comparing --------------------------------------------------------------------------------------


def incompatible(old: Json, new: Json) -> list[str]:
    """One line for each change that breaks plugins for ``old``."""
    found: list[str] = []
    for name, was in old["modules"].items():
        if name not in new["modules"]:
            found.append(f"bleepstore.{name} is no longer published")
            continue
        now = new["modules"][name]
        for breakage in griffe.find_breaking_changes(_module(name, was), _module(name, now)):
            if breakage.kind not in HARMLESS.get(name, ()):
                found.append(f"bleepstore.{name}.{_explained(breakage)}")
        found += [f"bleepstore.{name}.{text}" for text in _beyond(was, now)]
    return found


def _module(name: str, tree: Json) -> griffe.Module:
    """The snapshot of a module as an object of griffe."""
    module = griffe.Module.from_json(json.dumps(_whole(name, tree)))
    assert isinstance(module, griffe.Module)
    return module


def _whole(name: str, tree: Json) -> Json:
    whole = {**tree, "name": name, "lineno": 0, "decorators": [], "filepath": f"{name}.py"}
    if "bases" in tree:
        whole["bases"] = []  # griffe cannot explain a base that is only text, so `_beyond` compares them
    if "members" in tree:
        whole["members"] = {key: _whole(key, value) for key, value in tree["members"].items()}
    if "parameters" in tree:
        fields = ("name", "kind", "annotation", "default")
        whole["parameters"] = [dict(zip(fields, given, strict=True)) for given in tree["parameters"]]
    return whole


def _explained(breakage: griffe.Breakage) -> str:
    text: str = breakage.explain(griffe.ExplanationStyle.ONE_LINE)
    return re.sub(r"\x1b\[\d+m", "", text).partition(": ")[2]


def _is_compatible(old: str | None, new: str | None) -> bool:
    """Whether an attribute has its old type, or is a Literal with further values."""
    if old and new and old.startswith("Literal[") and new.startswith(f"{old.removesuffix(']')}, "):
        return True
    return new == old


def _beyond(old: Json, new: Json) -> Iterator[str]:
    """Changes that griffe does not check: types, bases, coroutines and abstract methods."""
    for name, tree in new.get("members", {}).items():
        was = old.get("members", {}).get(name)
        abstract = "abstractmethod" in tree.get("labels", ())
        if was is None:
            if abstract:
                yield f"{name}: a new abstract method"
        elif was["kind"] != tree["kind"]:
            continue  # griffe reports this
        elif tree["kind"] == "function":
            before = _signature(was)
            after = _signature(tree)
            if before != after and (abstract or _outcome(was) != _outcome(tree)):
                yield f"{name}: was {before}, is {after}"
        elif tree["kind"] == "attribute":
            if not _is_compatible(was["annotation"], tree["annotation"]):
                yield f"{name}: was {was['annotation']}, is {tree['annotation']}"
        else:
            if gone := set(was.get("bases", ())) - set(tree.get("bases", ())):
                yield f"{name}: is no longer a {', '.join(sorted(gone))}"
            yield from (f"{name}.{text}" for text in _beyond(was, tree))


def _outcome(tree: Json) -> tuple[Any, ...]:
    return ("async" in tree.get("labels", ()), "property" in tree.get("labels", ()), tree["returns"])


def _signature(tree: Json) -> str:
    given = []
    bare = False
    for name, kind, annotation, default in tree["parameters"]:
        if kind == "keyword-only" and not bare:
            given.append("*")
        bare = bare or kind in ("keyword-only", "variadic positional")
        given.append(name + (f": {annotation}" if annotation else "") + (f" = {default}" if default else ""))
    labels = " ".join((*tree.get("labels", ()), "def"))
    return f"{labels}({', '.join(given)}) -> {tree['returns']}"


if __name__ == "__main__":
    SNAPSHOT.write_text(dump(snapshot()), encoding="utf-8", newline="\n")
