"""Imports the packages in its arguments with all their modules, loads their plugins, and prints the failures.

BleepStore's modules see only the modules and names that Windows has. Other packages see this system, because
they would choose their code for Windows, which cannot run here.
"""

import builtins
import importlib
import json
import sys
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType

from tests.modes.windows.unix_names import HAS_ONLY, LACKS, MODULES

real_import = builtins.__import__


def view(name: str, /, **changes: object) -> ModuleType:
    module = ModuleType(name)
    names = vars(importlib.import_module(name))
    kept = {*HAS_ONLY.get(name, " ".join(names)).split()} - {*LACKS.get(name, "").split()}
    vars(module).update({key: names[key] for key in names if key in kept or key[0] == "_"}, **changes)
    return module


def import_module(name: str, package: str | None = None) -> ModuleType:
    if name in MODULES.split():
        raise ModuleNotFoundError(f"No module named {name!r}", name=name)
    return VIEWS.get(name) or importlib.import_module(name, package)


VIEWS = {name: view(name) for name in (*HAS_ONLY, *LACKS)}
VIEWS |= {"os": view("os", name="nt"), "sys": view("sys", platform="win32")}
VIEWS["importlib"] = view("importlib", import_module=import_module)


def restricted_import(name, globals=None, locals=None, fromlist=(), level=0):
    is_ours = not level and (globals or {}).get("__name__", "").startswith("bleepstore")
    if is_ours and (name in VIEWS or name in MODULES.split()):
        return import_module(name)
    return real_import(name, globals, locals, fromlist, level)


def main(packages: list[str]) -> None:
    builtins.__import__ = restricted_import
    failures = {}
    count = 0
    for package in packages:
        folder = Path(find_spec(package).origin).parent
        for path in sorted(folder.rglob("*.py")):
            name = ".".join(path.relative_to(folder.parent).with_suffix("").parts).removesuffix(".__init__")
            if name.endswith("__main__"):
                continue
            count += 1
            try:
                importlib.import_module(name)
            except Exception as error:
                failures[name] = repr(error)
    from bleepstore.app.plugins.discovery import discover, installed_plugins

    points = [point for point in installed_plugins() if point.module.partition(".")[0] in packages]
    problems = discover(found=points, lenient=True).problems
    print(json.dumps({"modules": count, "plugins": len(points), "failures": failures, "problems": problems}))


if __name__ == "__main__":
    main(sys.argv[1:])
