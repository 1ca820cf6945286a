"""Records the published API for plugins, and finds changes that break plugins.

``python tools/api_snapshot.py`` writes ``specs/api-snapshot.json``. It refuses this if the API has changed
incompatibly and the major number of ``bleepstore.plugin.API_VERSION`` is still the same.

griffe finds changes that break callers, for example a removed name or a new required parameter. In addition,
this script finds changes that break plugins which *implement* a contract: a changed or a new abstract method.
Docstrings, values, private names and the tests of kits are not recorded, and may change in any version.
"""

from __future__ import annotations

import functools
import json
import logging
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import griffe
from bleepstore.old_names.renamed_modules import RENAMED
from bleepstore.plugin import API_VERSION
from bleepstore_testing.kits.published import PUBLISHED, PUBLISHED_FUNCTIONS
from forwarding_files import source_module, targets

ROOT = Path(__file__).parent.parent
SOURCES = [ROOT / "core" / "src", *sorted(ROOT.glob("plugins/*/src"))]
SNAPSHOT = ROOT / "specs" / "api-snapshot.json"
HARMLESS = {
    "hookspecs": {griffe.BreakageKind.PARAMETER_ADDED_REQUIRED},
    "pytest_plugin": {griffe.BreakageKind.PARAMETER_ADDED_REQUIRED, griffe.BreakageKind.PARAMETER_REMOVED},
}
"""Changes that break no plugin. A hook gets only the arguments that it names. Only pytest calls fixtures."""
PARTS = ("EventReads", "UsageReads", "VersionReads")
"""Base classes that divide a long class into files. Their members are recorded with that class."""
PRIVATE_BASES = ("Value", "HashableValue")
"""They only provide the methods that each dataclass has."""
LABELS = {"abstractmethod", "async", "dataclass", "property"}
Json = dict[str, Any]


@functools.cache
def _packages() -> griffe.ModulesCollection:
    """The core and the packages to which it forwards, read by griffe. This takes seconds."""
    logging.getLogger("griffe").setLevel(logging.ERROR)
    loader = griffe.GriffeLoader(search_paths=SOURCES, allow_inspection=False)
    parts = {target.partition(".")[0] for target in targets().values()}
    for name in (*sorted(parts), "bleepstore"):
        loader.load(name)
    loader.resolve_aliases()
    return loader.modules_collection


def _source(name: str) -> Any:
    """The definition of a name below ``bleepstore``, which can be old or forwarded. Raises KeyError."""
    full_name = f"bleepstore.{name}"
    return _packages()[source_module(RENAMED.get(full_name, full_name))]


SUBCLASSES = {"dict[type[Any], Any]": "SharedState"}
"""Types of attributes that became a subclass without new behavior."""


def snapshot() -> Json:
    """The snapshot of the present sources."""
    modules = {name: _pruned(_source(name)) for name in PUBLISHED}
    for path in PUBLISHED_FUNCTIONS:
        name, _, function = path.rpartition(".")
        module = modules.setdefault(name, {"kind": "module", "members": {}})
        module["members"][function] = _pruned(_source(path).final_target)
    return {"api_version": list(API_VERSION), "modules": modules}


def as_published(recorded: Json) -> Json:
    """The snapshot of the present sources, with the names of a recorded one: also old and inherited names."""
    modules = {}
    for name, module in recorded["modules"].items():
        try:
            members = _source(name).members
        except KeyError:
            members = {}
        modules[name] = {
            **module,
            "members": {
                key: _like(members[key], tree)
                for key, tree in _renamed(name, module["members"]).items()
                if key in members
            },
        }
    return {"api_version": list(API_VERSION), "modules": modules}


def _renamed(name: str, members: Json) -> Json:
    """Members of a recorded module, with the new names of submodules that can be imported by both names."""
    return {
        RENAMED.get(f"bleepstore.{name}.{key}", key).rpartition(".")[2]: tree for key, tree in members.items()
    }


def _like(found: griffe.Object | griffe.Alias, recorded: Json) -> Json:
    """The compared properties of an object. Includes inherited members that the recorded object had
    itself."""
    thing = found.final_target if isinstance(found, griffe.Alias) else found
    tree = _pruned(thing)
    if isinstance(thing, griffe.Class):
        for name, member in thing.inherited_members.items():
            if name in recorded.get("members", ()):
                tree["members"].setdefault(name, _pruned(member.final_target))
    return tree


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
    """The public members. Imported names belong to their own module, except those in ``__all__``."""
    exports = thing.exports or () if isinstance(thing, griffe.Module) else ()
    members = dict(thing.members)
    for base in thing.resolved_bases if isinstance(thing, griffe.Class) else ():
        if base.name in PARTS:
            members = base.members | members
    for name, found in members.items():
        private = name.startswith("_") and name not in ("__init__", "__call__", "__aiter__")
        if (
            private
            or name.startswith("test_")
            or (found.is_alias and name not in exports and not _is_own(found))
        ):
            continue
        member = found.final_target if isinstance(found, griffe.Alias) else found
        if isinstance(member, griffe.Module):
            if not thing.path.startswith("bleepstore_testing.kits."):
                continue
            yield name, member
        elif name != "pytestmark":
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
        now, was = new["modules"][name], {**was, "members": _renamed(name, was["members"])}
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
    """Whether an attribute has its old type or a subclass, or is a Literal with further values."""
    if old and new and old.startswith("Literal[") and new.startswith(f"{old.removesuffix(']')}, "):
        return True
    return new in (old, SUBCLASSES.get(old or ""))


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


def main() -> int:
    """Write the snapshot, unless it would break plugins."""
    new = snapshot()
    if SNAPSHOT.exists():
        old = json.loads(SNAPSHOT.read_text(encoding="utf-8"))
        broken = incompatible(old, new)
        if broken and old["api_version"][0] == new["api_version"][0]:
            sys.stderr.write(
                "\n".join(
                    [*broken, "", "These changes break plugins: increase the major number of API_VERSION.\n"]
                )
            )
            return 1
    SNAPSHOT.write_text(dump(new), encoding="utf-8", newline="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
