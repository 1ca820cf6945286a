"""The names of objects and folders within their folders."""

from __future__ import annotations

from bleepstore.client import Client

from bleepstore_console.objects.multipart_copy import Location
from bleepstore_console.sections.form_values import invalid

MAX_NUMBERS = 100
"""Numbered names that are tried for one object or folder."""


def parent_of(key: str) -> str:
    """The folder that contains an object or a folder."""
    return key[: key[:-1].rfind("/") + 1]


def name_of(key: str) -> str:
    """The last part of a key. The name of a folder keeps its slash."""
    return key[len(parent_of(key)) :]


def numbered(key: str, number: int) -> str:
    """Add a number to the name in a key: ``cat (2).jpg``, ``logs (2).tar.gz``, ``photos (2)/``."""
    name = name_of(key)
    if name.endswith("/"):
        end = len(name) - 1
    elif (end := name.rfind(".")) < 1:
        end = len(name)
    elif name[1:end].endswith(".tar"):
        end -= len(".tar")
    return f"{parent_of(key)}{name[:end]} ({number}){name[end:]}"


def entered_name(text: str) -> str:
    """A name that a person has typed. Raises ClientError."""
    name = text.strip().removesuffix("/")
    if not name:
        raise invalid("Enter a name.")
    if "/" in name:
        raise invalid("A name cannot contain a slash.")
    if name in (".", ".."):
        raise invalid(f'A name cannot be "{name}".')
    return name


async def folder_exists(client: Client, folder: Location) -> bool:
    return bool((await client.list_objects(*folder, limit=1)).objects)


def objects(count: int) -> str:
    return "1 object" if count == 1 else f"{count:,} objects"
