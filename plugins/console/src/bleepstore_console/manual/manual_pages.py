"""Shows the pages of the manual that belong to this release.

The project has no website, so the build copies ``docs`` and ``specs`` into this folder. An editable
installation reads them in the repository. The addresses have the same layout, so relative links work.
Headings get the anchors that GitHub gives them.
"""

from __future__ import annotations

import asyncio
import os
import posixpath
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from functools import cache, lru_cache
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from bleepstore.client import ClientError
from bleepstore.sqlite.system_files import is_desktop_file
from starlette.responses import FileResponse, RedirectResponse, Response

from bleepstore_console.static_files import TYPES
from bleepstore_console.visitor import Visitor, screen

if TYPE_CHECKING:
    from markdown_it import MarkdownIt
    from markdown_it.token import Token

PACKAGE = Path(__file__).parent
FOLDER = PACKAGE if (PACKAGE / "docs").is_dir() else (PACKAGE / "../../../../..").resolve()
INDEX = "docs/README.md"
SUFFIXES = (".md", ".png", ".svg", ".json")


class ManualPage(NamedTuple):
    title: str
    html: str


@cache
def files() -> Mapping[str, Path]:
    """The files by their address below ``/manual/``. No other file is opened."""
    paths = (
        Path(folder, name)
        for part in ("docs", "specs")
        for folder, _, names in os.walk(FOLDER / part)
        for name in names
        if not is_desktop_file(name)
    )
    return {path.relative_to(FOLDER).as_posix(): path for path in paths if path.suffix in SUFFIXES}


async def show(visitor: Visitor) -> Response:
    name = visitor.request.path_params["name"]
    if name not in files():
        raise ClientError(404, "NoSuchPage", "The manual has no such page.")
    if not name.endswith(".md"):
        return FileResponse(files()[name], media_type=TYPES[files()[name].suffix])
    page = await asyncio.to_thread(rendered, name)  # a long page would delay other requests
    return await visitor.page("manual/manual.html", page=page, is_index=name == INDEX)


async def show_index(visitor: Visitor) -> Response:
    return RedirectResponse(f"/manual/{INDEX}", 303)


@lru_cache(maxsize=16)
def rendered(name: str) -> ManualPage:
    tokens = parse(name)
    for token in tokens:
        if token.attrs.pop("style", "") == "text-align:right":  # the pages allow no inline style
            token.attrs["class"] = "number"
        _unlink_missing_files(token.children or (), posixpath.dirname(name))
    markdown = _markdown()
    html = markdown.renderer.render(tokens, markdown.options, {})
    # The keyboard must reach parts that scroll.
    html = re.sub(r"<(pre|table)>", r'<\1 tabindex="0">', html)
    title = next((text for _, text in _headings(tokens)), name)
    return ManualPage(title, html)


def parse(name: str) -> list[Token]:
    """Parse a page without its comments. Each heading has its anchor in the attribute ``id``."""
    source = files()[name].read_text("utf-8")
    source = re.sub(r"^ *<!--.*?-->\n", "", source, flags=re.MULTILINE | re.DOTALL)
    tokens = _markdown().parse(source)
    _add_anchors(tokens)
    return tokens


def plain_text(token: Token) -> str:
    """The text of a token, without markup and link targets."""
    if token.type in ("softbreak", "hardbreak"):
        return " "
    if token.children:
        return "".join(plain_text(child) for child in token.children)
    return token.content


def _markdown() -> MarkdownIt:
    from markdown_it import MarkdownIt

    return MarkdownIt("commonmark", {"html": False}).enable("table")


def _headings(tokens: Sequence[Token]) -> Iterator[tuple[Token, str]]:
    """Yield the opening token and the text of each heading."""
    for token, content in pairwise(tokens):
        if token.type == "heading_open":
            yield token, plain_text(content)


def _add_anchors(tokens: Sequence[Token]) -> None:
    used = Counter[str]()
    for token, text in _headings(tokens):
        anchor = re.sub(r"[^\w\- ]", "", text.lower()).replace(" ", "-")
        token.attrs["id"] = f"{anchor}-{used[anchor]}" if used[anchor] else anchor
        used[anchor] += 1


def _unlink_missing_files(tokens: Sequence[Token], folder: str) -> None:
    """Turn links to other files of the repository, such as examples, into text."""
    for token in tokens:
        if token.type == "link_open":
            path = str(token.attrs["href"]).partition("#")[0]
            if path and ":" not in path and posixpath.normpath(f"{folder}/{path}") not in files():
                del token.attrs["href"]


routes = [screen("/manual", show_index), screen("/manual/{name:path}", show)]
