"""The one list of the published modules.

The kit for plugins, the snapshot of the API and ``specs/plugin-api.md`` all read it.
"""

from __future__ import annotations

from functools import cache
from pathlib import Path

import bleepstore

_BY_PACKAGE = {
    "": """
        access admin_calls client dialects errors events exchange hookspecs imports kms metadata metrics
        notifications plugin problems pytest_plugin secret serving settings signed_apis storage terminal
        testing
    """,
    "metadata.": "commands",
    "objects.": "body store",
    "storage.": """
        disk_files disks file_names guessed_types measures names native reading staging threads watched
    """,
    "testing.": """
        key_providers memory metadata native_storage notifications plugin_hygiene scrubbed_storage storage
    """,
}
PUBLISHED = tuple(package + name for package, names in _BY_PACKAGE.items() for name in names.split())
"""Modules below ``bleepstore`` whose API has the version ``API_VERSION``. A package is only its own file."""
PUBLISHED_FUNCTIONS = ("app.create_app",)
"""Published functions of packages that are otherwise private."""


def may_import(name: str) -> bool:
    """Whether a plugin may import a name below ``bleepstore``, such as ``storage.native.NativeBackend``."""
    if any(part.startswith("_") for part in name.split(".")):
        return name == "__version__"
    if any(name in (function, function.rpartition(".")[0]) for function in PUBLISHED_FUNCTIONS):
        return True
    module = _module_of(name)
    return module in PUBLISHED and module in (name, name.rpartition(".")[0])


def _module_of(name: str) -> str:
    """The innermost module of the core in a dotted name. It is empty if there is none."""
    while name and name not in _modules():
        name = name.rpartition(".")[0]
    return name


@cache
def _modules() -> frozenset[str]:
    root = Path(bleepstore.__file__).parent
    files = (file.relative_to(root).with_suffix("") for file in root.rglob("*.py"))
    return frozenset(".".join(file.parts).removesuffix(".__init__") for file in files)
