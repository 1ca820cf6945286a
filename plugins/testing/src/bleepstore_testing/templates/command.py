"""``bleepstore plugin new``: writes the files of a new plugin and prints the next steps."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from pathlib import Path

from bleepstore.terminal import DONE, add_json_option, print_outcome


def configure(parser: ArgumentParser) -> None:
    actions = parser.add_subparsers(metavar="ACTION", required=True)
    new = actions.add_parser("new", help="generate a plugin package")
    kinds = new.add_subparsers(metavar="KIND", required=True)
    backend = kinds.add_parser("backend", help="a storage backend with passing tests")
    backend.add_argument("name", metavar="NAME", help="name to use in storage.backend: a-z, 0-9 and _")
    backend.add_argument(
        "directory", nargs="?", type=Path, metavar="DIR", help="new folder (default: bleepstore-backend-NAME)"
    )
    text = "store each object under its bucket and key (for clouds); otherwise the server chooses names"
    backend.add_argument("--native", action="store_true", help=text)
    add_json_option(backend)


def run(options: Namespace) -> int:
    from bleepstore_testing.templates.distribution import Skeleton

    skeleton = Skeleton(options.name, native=options.native)
    folder = options.directory or Path(skeleton.distribution)
    files = [str(folder / file) for file in skeleton.write(folder)]
    steps = ("", f"  cd {folder}", "  pip install -e '.[test]' && pytest")
    facts = {"directory": str(folder), "files": files}
    print_outcome(facts, *(f"  {file}" for file in files), *steps, as_json=options.json)
    return DONE
