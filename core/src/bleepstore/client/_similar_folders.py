"""Finds the folder that a person probably meant, if no object has the prefix that was typed.

Keys are bytes, so ``Zoë/`` from a keyboard is not the ``Zoë/`` that macOS writes with a separate accent.

Authority: https://www.unicode.org/reports/tr15/ for the forms NFC and NFD.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from unicodedata import normalize

from bleepstore.client.signed_client import Client
from bleepstore.client.transport import ClientError
from bleepstore.metadata.word_search import fold

MAX_SECONDS = 5.0
MAX_LISTINGS = 50
MAX_PAGES = 5
"""Maximum pages to list of one folder. In a larger one, only the usual spellings of a name are tried."""
MAX_SIMILAR = 3


@dataclass(slots=True, kw_only=True)
class MissingFolder:
    """A prefix that no object has."""

    prefix: str
    similar: tuple[str, ...] = ()
    """Prefixes that differ only in case, accents or Unicode form. At least the differing folders exist."""

    def difference(self, similar: str) -> str:
        """Words that follow "differs in". They spell out the names if these can look alike."""
        typed = normalize("NFC", self.prefix)
        other = normalize("NFC", similar)
        kinds = []
        if _case_of(typed) != _case_of(other):
            kinds.append("case")
        if typed.casefold() != other.casefold():
            kinds.append("accents")
        if (typed, other) == (self.prefix, similar):
            return " and ".join(kinds) or "case"
        if "accents" not in kinds:
            kinds.append("Unicode form")
        return f"{' and '.join(kinds)} ({_spelled(similar)} instead of {_spelled(self.prefix)})"


def _case_of(text: str) -> list[bool]:
    return [character.isupper() for character in text]


def _spelled(text: str) -> str:
    return "".join(each if each.isascii() else f"<U+{ord(each):04X}>" for each in text)


async def missing_folder(client: Client, bucket: str, prefix: str) -> MissingFolder | None:
    """Look for folders with a similar name if no object has this prefix.

    The prefix ends with a slash. Returns ``None`` if the folder exists. It makes a limited number of
    listings, and raises no ClientError. If the first one fails, for example because the caller may not list,
    the result is ``None``.
    """
    missing = None
    search = _Search(client, bucket)
    with suppress(ClientError, TimeoutError):
        async with asyncio.timeout(MAX_SECONDS):
            if prefix and not await search.exists(prefix):
                missing = MissingFolder(prefix=prefix)
                missing.similar = await search.similar(prefix)
    return missing


class _Search:
    def __init__(self, client: Client, bucket: str) -> None:
        self._client = client
        self._bucket = bucket
        self._listings = 0

    async def exists(self, prefix: str) -> bool:
        self._listings += 1
        page = await self._client.list_objects(self._bucket, prefix, "/", limit=1)
        return bool(page.objects or page.folders)

    async def similar(self, prefix: str) -> tuple[str, ...]:
        """Follow each spelling of the segments as deep as folders exist, and append the rest."""
        parents = [""]
        names = prefix.split("/")[:-1]
        while names:
            folders = [each for parent in parents for each in await self._spellings(parent, names[0])]
            if not folders:
                break
            folders.sort(key=lambda folder: not normalize("NFC", prefix).startswith(normalize("NFC", folder)))
            parents, names = folders[:MAX_SIMILAR], names[1:]
        similar = tuple(parent + "".join(f"{name}/" for name in names) for parent in parents)
        return () if prefix in similar else similar

    async def _spellings(self, parent: str, name: str) -> list[str]:
        """The folders in ``parent`` that have this name in some spelling."""
        folders = list[str]()
        after = ""
        folded = fold(f"{name}/")
        for _ in range(min(MAX_PAGES, MAX_LISTINGS - self._listings)):
            self._listings += 1
            try:
                page = await self._client.list_objects(self._bucket, parent, "/", after)
            except ClientError as error:
                if error.status != 403:  # the caller may have permissions only further down
                    raise
                break
            folders += [folder for folder in page.folders if fold(folder[len(parent) :]) == folded]
            if not (after := page.following):
                return folders
        cases = (name, name.lower(), name.title(), name.upper(), fold(name), fold(name).title())
        usual = (name, *(normalize(form, case) for case in cases for form in ("NFC", "NFD")))
        for folder in dict.fromkeys(f"{parent}{spelling}/" for spelling in usual):
            with suppress(ClientError):
                if self._listings < MAX_LISTINGS and folder not in folders and await self.exists(folder):
                    folders.append(folder)
        return folders
