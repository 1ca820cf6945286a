"""Notes about the buckets and folders of ``--rights`` that are probably mistakes.

They refuse nothing, because permissions may be given before their bucket or folder is created.
"""

from __future__ import annotations

import shlex
from argparse import Namespace
from collections.abc import Sequence
from contextlib import suppress
from unicodedata import is_normalized

from bleepstore.client.blocking import BlockingClient, Refusal
from bleepstore.client.rights import RIGHTS, bucket_and_folder, missing_folder
from bleepstore.terminal import CommandFailed, print_error

MAX_CHECKED = 20
"""Folders of one command."""
_KEPT_OPTIONS = ("access_key", "secret_file", "secret_env", "generate_secret", "expires", "json")


def note_places(
    server: BlockingClient, options: Namespace, command: Sequence[str], removal: Sequence[str] = ()
) -> None:
    """Print a note for each bucket or folder of ``--rights`` that is probably a mistake.

    ``command`` has the arguments of ``bleepstore user`` that give the permissions, and ``removal`` those that
    take them back.
    """
    parts = (rights.partition(":") for rights in options.rights)
    places = list(dict.fromkeys(place for name, _, place in parts if name in RIGHTS and place))
    for bucket in dict.fromkeys(place.partition("/")[0] for place in places):
        with suppress(CommandFailed):
            try:
                server.request("GET", f"/{bucket}", {"location": ""})
            except Refusal as refusal:
                if refusal.code == "NoSuchBucket":
                    print_error(
                        f"the bucket {bucket} does not exist: the permissions will apply once it is created"
                    )
    for place in places:
        if "*" in place:
            print_error(f"{place}: * is part of the folder's name; a folder always includes all keys in it")
    folders = [place for place in places if "/" in place][:MAX_CHECKED]
    meant = {place: similar for place in folders if (similar := _note_folder(server, place))}
    if meant:
        print_error(
            "to use that name instead, with new credentials, run: "
            f"{_remedy(options, meant, command, removal)}"
        )


def _note_folder(server: BlockingClient, place: str) -> str | None:
    """Print a note if a folder is missing, and return the place that was probably meant."""
    bucket, prefix = bucket_and_folder(place)
    missing = server.run(missing_folder(server.client, bucket, prefix))
    if missing is None:
        return None
    print_error(
        f"no object has the prefix {bucket}/{prefix} yet; if the folder should exist, "
        "check its spelling and case"
    )
    if not (missing.similar or prefix.isascii()):
        print_error("an empty folder may have this name in another Unicode form: listings do not show it")
    for similar in missing.similar:
        print_error(f"did you mean {bucket}/{similar}? It differs only in {missing.difference(similar)}")
    return f"{bucket}/{missing.similar[0]}" if missing.similar else None


def _remedy(options: Namespace, meant: dict[str, str], command: Sequence[str], removal: Sequence[str]) -> str:
    parts = (rights.partition(":") for rights in options.rights)
    rights = ",".join(
        (name + colon + meant.get(place, place)).replace(",", "\\,") for name, colon, place in parts
    )
    server = _given(options, ("endpoint", "config"))
    commands = [[*removal, *server]] if removal else []
    commands.append([*command, "--rights", rights, *_given(options, _KEPT_OPTIONS), *server])
    return " && ".join(f"bleepstore user {' '.join(map(_quoted, words))}" for words in commands)


def _given(options: Namespace, names: Sequence[str]) -> list[str]:
    values = {f"--{name.replace('_', '-')}": getattr(options, name, None) for name in names}
    return [flag if value is True else f"{flag}={value}" for flag, value in values.items() if value]


def _quoted(word: str) -> str:
    """Quote for a shell. A separate accent is escaped: a terminal or clipboard may join it to its letter."""
    if is_normalized("NFC", word) and word.isprintable():
        return shlex.quote(word)
    octets = word.encode(errors="surrogateescape")
    text = "".join(
        chr(each) if 32 <= each < 127 and each not in b"\\%'!" else f"\\{each:03o}" for each in octets
    )
    return f"\"$(printf '{text}')\""
