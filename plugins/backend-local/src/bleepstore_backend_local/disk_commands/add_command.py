"""``bleepstore disks add``: makes a folder a further disk of a store."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.terminal import DONE, print_outcome

from bleepstore_backend_local.disk_commands.store_disks import add_disk_argument, opened_root
from bleepstore_backend_local.disks.adding import add_disk


def configure(parser: ArgumentParser) -> None:
    add_disk_argument(parser, "an empty folder on the new disk, such as its mount point")


def run(options: Namespace) -> int:
    """Raises CommandFailed."""
    with opened_root(options) as root:
        disk = add_disk(root, options.disk)
    print_outcome({"disk": disk.path, "change": "added"}, f"{disk.path}: added", as_json=options.json)
    return DONE
