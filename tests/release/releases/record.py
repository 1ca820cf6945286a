"""Records what this version has, for the tests of all later ones: run it when a version is released.

    .venv/bin/python -m tests.release.releases.record NAME

writes ``tests/release/releases/NAME.tar.xz``, to be committed with the release.
"""

from __future__ import annotations

import argparse
import json
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from bleepstore.cli.main import parser_of

from tests.release.releases.command_lines import command_lines
from tests.release.releases.store_facts import read_facts
from tests.release.releases.store_objects import OWNERS, fill_objects
from tests.release.releases.store_rights import OWNERS as OTHER_OWNERS
from tests.release.releases.store_rights import fill_rights
from tests.support.commands import command
from tests.support.releases.archives import FIRST, OTHERS, SETTINGS, archive_of, pack
from tests.support.repository import ROOT
from tests.support.server import ServerProcess

PARTS = (
    *("data", "data.key", "manifest.json", "plugins"),
    *("api-snapshot.json", "bleepstore.schema.json", "admin-api.openapi.yaml", "command-lines.txt"),
)
SKELETONS = {"shelf": (), "cloud": ("--native",)}
"""Names of the plugins that are generated, with the options."""


def record_store(folder: Path) -> None:
    """Fill a server over ``folder/data``, and write the manifest."""
    server = ServerProcess(folder, accounts=(FIRST, *OTHERS), settings=SETTINGS, forked=False).start()
    try:
        manifest = {
            "unfinished": fill_objects(server.url),
            "iam": fill_rights(server.url),
            "owners": {**OWNERS, **OTHER_OWNERS},
        }
        manifest["state"] = read_facts(server.url, manifest)
    finally:
        server.stop()
    (folder / "manifest.json").write_text(json.dumps(manifest, indent=1, sort_keys=True))


def record_plugins(folder: Path) -> None:
    """Write the plugins that ``bleepstore plugin new`` generates, and the example."""
    for name, options in SKELETONS.items():
        arguments = ("plugin", "new", "backend", name, str(folder / name), *options)
        subprocess.run([*command(), *arguments], check=True, stdout=subprocess.DEVNULL)
    ignored = shutil.ignore_patterns("__pycache__", ".*")
    shutil.copytree(ROOT / "core" / "tests" / "example_plugin", folder / "example", ignore=ignored)


def record_interface(folder: Path) -> None:
    """Write the API snapshot, the schemas of configuration and admin API, and the command lines."""
    shutil.copy(ROOT / "specs" / "api-snapshot.json", folder)
    for name in ("bleepstore.schema.json", "admin-api.openapi.yaml"):
        shutil.copy(ROOT / "schemas" / name, folder)
    lines = [shlex.join(line) for line in command_lines(parser_of(None))]
    (folder / "command-lines.txt").write_text("\n".join(lines) + "\n")


def record(archive: Path) -> None:
    """Write the archive of this version."""
    with tempfile.TemporaryDirectory(prefix="bleepstore-release-") as made:
        folder = Path(made)
        record_store(folder)
        record_plugins(folder / "plugins")
        record_interface(folder)
        pack(folder, archive, PARTS)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Record what this version has, for the tests of later ones.")
    parser.add_argument("name", metavar="NAME", help="of the release, as 0.2.0")
    name = parser.parse_args().name
    record(path := archive_of(name))
    print(f"{path}: {path.stat().st_size >> 10} KiB")
