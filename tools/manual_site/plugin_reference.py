"""A Sphinx extension that adds the reference for plugins to the site.

The modules and their names come from the recorded API, which follows ``bleepstore_testing.kits.published``.
This extension writes a page for each module below ``bleepstore``, and autodoc fills it from the code.
"""

from __future__ import annotations

import ast
import builtins
import json
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from importlib import import_module
from itertools import groupby
from types import ModuleType
from typing import Any

from bleepstore.optional.own_packages import is_built_in
from bleepstore_testing.kits.published import PUBLISHED
from docutils import nodes
from sphinx import addnodes
from sphinx.application import Sphinx
from sphinx.pycode import ModuleAnalyzer

SNAPSHOT = "specs/api-snapshot.json"
FOLDER = "build/reference"
INDEX = """\
Reference for plugins
=====================

These are the published modules. The :doc:`plugin API </specs/plugin-api>` explains their use. Plugins must
implement the methods that are marked as abstract. The other methods have a default.

.. toctree::
   :glob:
   :maxdepth: 2

   bleepstore.*
"""
MAX_VALUE_LENGTH = 400
"""The reference omits the value of a constant if it has more characters."""
Modules = Mapping[str, Mapping[str, Any]]
"""The recorded members of each published module, by their names."""


@cache
def definitions(module: str) -> Mapping[str, ast.stmt]:
    """The statement of each class, function and constant in the source of a module."""
    statements: dict[str, ast.stmt] = {}
    for statement in ast.parse(ModuleAnalyzer.for_module(module).code).body:
        match statement:
            case ast.ClassDef(name) | ast.FunctionDef(name) | ast.AsyncFunctionDef(name):
                statements[name] = statement
            case ast.Assign([target]) | ast.AnnAssign(target):
                statements |= {node.id: statement for node in ast.walk(target) if isinstance(node, ast.Name)}
    return statements


def defining_module(module: str, name: str) -> str:
    """The module whose source defines a name that ``module`` has, possibly by an import."""
    member = getattr(import_module(module), name)
    for candidate in (module, *sorted(sys.modules)):
        names = vars(sys.modules[candidate]) if is_built_in(candidate) else {}
        if name in names and names[name] is member and name in definitions(candidate):
            return candidate
    return module


def constant_lines(name: str, home: str) -> Iterator[str]:
    """A constant as its source has it. autodoc would show the ``repr`` and the docstring of its type."""
    yield f".. py:data:: {name}"
    statement = definitions(home).get(name)
    if isinstance(statement, ast.AnnAssign):
        yield f":type: {ast.unparse(statement.annotation)}"
    match statement:
        case ast.Assign([ast.Name()], expression) | ast.AnnAssign(value=ast.expr() as expression):
            value = ast.unparse(expression)
        case _:
            value = repr(getattr(sys.modules[home], name))
    if len(value) <= MAX_VALUE_LENGTH:
        yield f":value: {value}"
    yield from ("", *ModuleAnalyzer.for_module(home).find_attr_docs().get(("", name), ()))


def is_shown_by_autodoc(cls: type, field: str) -> bool:
    """Whether the class or one of its bases gives an attribute a value, a docstring or an annotation."""
    own_classes = [base for base in cls.__mro__ if is_built_in(base.__module__)]
    for base in own_classes:
        source = ModuleAnalyzer.for_module(base.__module__)
        key = (base.__name__, field)
        if key in source.find_attr_docs() or key in source.annotations:
            return True
    return hasattr(cls, field)


def class_lines(name: str, home: str, members: Mapping[str, Any]) -> Iterator[str]:
    """A class, with the attributes that autodoc omits because only ``__init__`` sets them."""
    cls = getattr(sys.modules[home], name)
    yield from (f".. autoclass:: {name}", ":members:", ":undoc-members:")
    yield ":special-members: __call__, __aiter__"
    if public_bases(cls):
        yield ":show-inheritance:"
    if not all(map(is_public, cls.__bases__)):
        yield f":inherited-members: {', '.join(base.__name__ for base in cls.__mro__[1:] if is_public(base))}"
    types = {field: tree["annotation"] or "" for field, tree in members.items() if "annotation" in tree}
    # autodoc cannot print the metadata of `Annotated`.
    if annotated := [field for field in types if types[field].startswith("Annotated[")]:
        yield f":exclude-members: {', '.join(annotated)}"
    docstrings = ModuleAnalyzer.for_module(home).find_attr_docs()
    for field, annotation in types.items():
        if field in annotated or not is_shown_by_autodoc(cls, field):
            yield from ("", f".. py:attribute:: {field}", f"   :type: {annotation}", "")
            yield from (f"   {line}" for line in docstrings.get((name, field), ()))


def module_section(module: str, published: Modules) -> Iterator[str]:
    """The paragraphs of a module. A name that another published module defines becomes a link."""
    yield f".. automodule:: {module}"
    homes = {name: defining_module(module, name) for name in published[module]}
    imported = [name for name, home in homes.items() if home != module and name in published.get(home, ())]
    if imported:
        links = ", ".join(f":obj:`~{homes[name]}.{name}`" for name in imported)
        yield f"You can also import these names from this module: {links}."
    lines = {name: getattr(definitions(home).get(name), "lineno", 0) for name, home in homes.items()}
    for name in sorted(homes.keys() - imported, key=lambda name: (homes[name], lines[name], name)):
        record = published[module][name]
        if record["kind"] == "class":
            yield "\n   ".join(class_lines(name, homes[name], record["members"]))
        elif record["kind"] == "attribute":
            yield "\n   ".join(constant_lines(name, homes[name]))
        else:
            yield f".. autofunction:: {name}"


def write_pages(app: Sphinx) -> None:
    if not (app.srcdir / SNAPSHOT).exists():
        return
    recorded = json.loads((app.srcdir / SNAPSHOT).read_text(encoding="utf-8"))["modules"]
    published = {
        f"bleepstore.{module}": {
            name: member for name, member in tree["members"].items() if member["kind"] != "module"
        }
        for module, tree in sorted(recorded.items())
    }
    folder = app.srcdir / FOLDER
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "index.rst").write_text(INDEX, encoding="utf-8")
    for page, modules in groupby(published, lambda module: ".".join(module.split(".")[:2])):
        paragraphs = [f"{page}\n{'=' * len(page)}"]
        for module in modules:
            if module != page:
                paragraphs.append(f"{module}\n{'-' * len(module)}")
            paragraphs += module_section(module, published)
        (folder / f"{page}.rst").write_text("\n\n".join(paragraphs) + "\n", encoding="utf-8")


def add_to_navigation(app: Sphinx, name: str, source: list[str]) -> None:
    if name == app.config.root_doc and f"{FOLDER}/index" in app.env.found_docs:
        source[0] += f"\n```{{toctree}}\n:hidden:\n:caption: Python API\n\n/{FOLDER}/index\n```\n"


def is_public(cls: type) -> bool:
    """Whether a class is from another project, or a published module has it."""
    if not is_built_in(cls.__module__):
        return True
    modules = (import_module(f"bleepstore.{name}") for name in PUBLISHED)
    return any(cls.__name__ in getattr(module, "__all__", ()) or _defines(module, cls) for module in modules)


def _defines(module: ModuleType, cls: type) -> bool:
    """Whether a class is in this module, or in a submodule from which this package imports it."""
    is_inside = f"{cls.__module__}.".startswith(f"{module.__name__}.")
    return is_inside and hasattr(module, cls.__name__)


def public_bases(cls: type) -> Sequence[type]:
    bases = vars(cls).get("__orig_bases__", cls.__bases__)
    return [base for base in bases if base is not object and is_public(base)]


def hide_private_bases(app: Sphinx, name: str, cls: type, options: object, bases: list[type]) -> None:
    bases[:] = public_bases(cls)


def skip_tests(app: Sphinx, kind: str, name: str, member: object, skip: bool, options: object) -> bool | None:
    """The tests of the kits are not part of the API."""
    return True if name.startswith("test_") or name == "pytestmark" else None


def correct_signature(
    app: Sphinx,
    kind: str,
    name: str,
    member: object,
    options: object,
    signature: str | None,
    returns: str | None,
) -> tuple[str, str | None] | None:
    """Make a signature valid Python. Otherwise Sphinx shows it without links and splits it at each comma."""
    if not signature:
        return None
    signature = re.sub(r"<class '([\w.]+)'>", r"\1", signature.replace("<factory>", "..."))
    signature = re.sub(r"\*(args|kwargs): ~typing\.~(\w+)", r"*\1: \2.\1", signature)
    return re.sub(r"\[~(_?P)\]", r"\1", signature), returns


def unlink_builtins(app: Sphinx, doctree: nodes.document) -> None:
    """Sphinx would link the type ``bytes`` to any field with that name."""
    for link in list(doctree.findall(addnodes.pending_xref)):
        if link["refdomain"] == "py" and link["reftype"] == "class" and hasattr(builtins, link["reftarget"]):
            link.replace_self(nodes.Text(link["reftarget"]))


def setup(app: Sphinx) -> None:
    app.setup_extension("sphinx.ext.autodoc")
    app.connect("builder-inited", write_pages)
    app.connect("source-read", add_to_navigation, priority=600)  # after the groups of the manual
    app.connect("autodoc-process-bases", hide_private_bases)
    app.connect("autodoc-skip-member", skip_tests)
    app.connect("autodoc-process-signature", correct_signature)
    app.connect("doctree-read", unlink_builtins)
