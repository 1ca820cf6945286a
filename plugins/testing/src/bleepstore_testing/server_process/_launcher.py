"""``python -P _launcher.py ARGUMENTS``: runs ``server_process.process`` with a search path for the server.

A project can have a module ``secrets`` or ``yaml`` in the current folder or on ``PYTHONPATH``. These folders
can also have a plugin or a library that the server needs, so they move to the end of the search path.
"""

# An import of pathlib could still find a module of the project.
# ruff: noqa: PTH100, PTH119, PTH120, PTH208

import os
import sys


def _has_our_code(folder: str) -> bool:
    """Whether BleepStore or a plugin is in a folder. It then still replaces an installed version."""
    try:
        names = os.listdir(folder)
    except OSError:
        return False
    return any(name == "bleepstore" or name.startswith("bleepstore_") for name in names)


def _search_path() -> list[str]:
    """The standard library, folders with our code, the installed packages, and the folders of the project."""
    library = os.path.dirname(os.__file__)
    compiled = "lib-dynload", "DLLs"
    standard = [entry for entry in sys.path if entry == library or os.path.basename(entry) in compiled]
    try:
        given = [
            os.path.abspath(entry) for entry in ("", *os.environ.get("PYTHONPATH", "").split(os.pathsep))
        ]
    except FileNotFoundError:  # a test has deleted the current folder
        given = []
    installed = [entry for entry in sys.path if entry not in given]
    return list(dict.fromkeys([*standard, *filter(_has_our_code, given), *installed, *given]))


if __name__ == "__main__":
    sys.path[:] = _search_path()
    os.environ["PYTHONPATH"] = os.pathsep.join(sys.path)  # for workers and other child processes

    from importlib.util import find_spec

    # The next import needs this package, before the server can check its plugins.
    if find_spec("bleepstore_admin") is None:
        sys.exit("a test server needs the admin plugin, which is not installed: reinstall bleepstore-core")

    from bleepstore_testing.server_process.process import main

    sys.exit(main(*sys.argv[1:]))
