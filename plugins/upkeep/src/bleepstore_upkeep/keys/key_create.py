"""``bleepstore key create FILE``: creates a file with a new root key, or a key for backups."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from pathlib import Path

from bleepstore.auth.users.key_file import write_key_file
from bleepstore.objects.encryption.root_keys import new_key
from bleepstore.terminal import DONE, CommandFailed, add_json_option, print_outcome

LOST_KEY = (
    "If this file is lost, everything it encrypts is lost. Keep a copy separate from the store and its "
    "backups."
)


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("file", metavar="FILE", type=Path, help="the new file, outside the data directory")
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Create a key file. Raises CommandFailed."""
    file: Path = options.file
    try:
        write_key_file(file, f"{new_key()}\n", replace=False)
    except FileExistsError:
        raise CommandFailed(
            f"{file}: already exists and was not changed: `bleepstore key add` adds a key to it"
        ) from None
    except OSError as error:
        raise CommandFailed(f"{file}: {error.strerror}") from error
    print_outcome(
        {"file": str(file)},
        f"{file}: created. Set either backup.key_file or encryption.root_key_file: {file.absolute()}",
        LOST_KEY,
        as_json=options.json,
    )
    return DONE
