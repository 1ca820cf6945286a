"""``bleepstore key add FILE``: puts a new root key before the keys of a file."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from pathlib import Path

from bleepstore.auth.users.key_file import write_key_file
from bleepstore.kms import KeyUnavailable
from bleepstore.objects.encryption.root_keys import key_file_text, new_key, read_key_file
from bleepstore.terminal import DONE, CommandFailed, add_json_option, print_outcome


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("file", metavar="FILE", type=Path, help="the file set in encryption.root_key_file")
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Put a new key at the top of a key file. Raises CommandFailed."""
    file: Path = options.file
    try:
        count = len(read_key_file(file)) + 1
        write_key_file(file.resolve(), f"{new_key()}\n{key_file_text(file)}", replace=True)
    except KeyUnavailable as fault:
        raise CommandFailed(str(fault)) from None
    except OSError as error:
        raise CommandFailed(f"{file}: {error.strerror}") from error
    print_outcome(
        {"file": str(file), "keys": count},
        f"{file}: now contains {count} keys, with the new one first.",
        "Save a copy of the file, copy it to all nodes of a cluster, and then run `bleepstore key rotate`.",
        as_json=options.json,
    )
    return DONE
