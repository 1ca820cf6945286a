"""Turns Markdown into HTML. This module runs in a converter process, because odd input can take minutes.

HTML in the source stays text. A page loads only pictures of the same bucket, and links lead to objects of the
bucket, to the web or to a mail address. Authority for the options:
https://markdown-it-py.readthedocs.io/en/latest/security.html
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Sequence
from html import escape
from urllib.parse import quote, unquote, urlencode

from markdown_it import MarkdownIt
from markdown_it.token import Token

from bleepstore_console.converters.child import serve

MAX_SECONDS = 3.0
"""Maximum processor time for one document."""
MAX_PICTURES = 50
"""Further pictures are links, because each is a request of the visitor."""
PICTURE_TYPES = {
    **dict.fromkeys(("jpg", "jpeg"), "image/jpeg"),
    **{extension: f"image/{extension}" for extension in ("png", "gif", "webp", "avif", "bmp")},
}
ANCHOR = "md-"
"""Prefix of the ids of headings, so that none is an id of the page."""
TASK_MARKS = {"[ ] ": "☐ ", "[x] ": "☑ ", "[X] ": "☑ "}
_SCHEME = re.compile(r"[a-z][a-z0-9+.-]*:", re.IGNORECASE)
_EXTERNAL = re.compile(r"(https?:)?//|mailto:", re.IGNORECASE)
_FRONT_MATTER = re.compile(r"---[ \t]*\n([\w-]+:.*?\n)---[ \t]*\n", re.DOTALL)


class _Parser(MarkdownIt):
    def validateLink(self, url: str) -> bool:
        """Whether a URL may become a link.

        A link with another scheme, such as ``javascript:`` or ``data:``, stays text.
        """
        return bool(_EXTERNAL.match(url)) or not _SCHEME.match(url)


class Document:
    """Renders a Markdown object as HTML. Links to other objects keep the parameters in ``view``."""

    def __init__(self, bucket: str, key: str, view: dict[str, str]) -> None:
        self._path = f"/buckets/{quote(bucket, safe='')}"
        self._key = key
        self._view = view
        self._pictures = 0
        self._anchors = Counter[str]()

    def html(self, text: str) -> str:
        parser = _Parser("commonmark", {"html": False, "maxNesting": 100}).enable(["table", "strikethrough"])
        text, front_matter = re.sub("\r\n?", "\n", text), ""
        if match := _FRONT_MATTER.match(text):
            text, front_matter = text[match.end() :], f"<pre><code>{escape(match[1])}</code></pre>\n"
        tokens = parser.parse(text)
        for index, token in enumerate(tokens):
            if token.type == "heading_open":
                token.attrs["id"] = self._anchor(tokens[index + 1].children or ())
            elif style := token.attrs.pop("style", None):  # the console's policy forbids the attribute
                token.attrs["class"] = str(style).replace("text-align:", "align-")
            elif token.children:
                if index > 1 and tokens[index - 2].type == "list_item_open":
                    _mark_task(tokens[index - 2], token.children[0])
                token.children = self._inline(token.children)
        html = front_matter + parser.renderer.render(tokens, parser.options, {})
        # These can scroll, so the keyboard must reach them.
        return str(html.replace("<pre>", '<pre tabindex="0">').replace("<table>", '<table tabindex="0">'))

    def _anchor(self, words: Sequence[Token]) -> str:
        """The anchor that GitHub would make, because tables of contents are written for GitHub."""
        name = re.sub(r"[^\w -]", "", _plain(words).lower()).replace(" ", "-")
        earlier = self._anchors[name]
        self._anchors[name] += 1
        return f"{ANCHOR}{name}-{earlier}" if earlier else ANCHOR + name

    def _inline(self, tokens: Sequence[Token]) -> list[Token]:
        result: list[Token] = []
        is_in_link = False
        for token in tokens:
            if token.type == "image":
                result += self._picture(token, is_in_link=is_in_link)
                continue
            if token.type == "link_open":
                token.attrs.update(self._link(str(token.attrs["href"])))
            is_in_link = token.type == "link_open" or (is_in_link and token.type != "link_close")
            result.append(token)
        return result

    def _picture(self, token: Token, *, is_in_link: bool) -> list[Token]:
        """The picture if it is in the bucket and a browser may show it, or else its text as a link."""
        url = str(token.attrs["src"])
        key = "" if _EXTERNAL.match(url) else self._target(url)
        content_type = PICTURE_TYPES.get(key.rpartition(".")[2].lower())
        if content_type and self._pictures < MAX_PICTURES:
            self._pictures += 1
            token.attrs.update(
                src=_url(f"{self._path}/file", {"key": key, "as": content_type}), loading="lazy"
            )
            return [token]
        text = Token("text", "", 0, content=_plain(token.children or ()) or unquote(url))
        if is_in_link:
            return [text]
        return [Token("link_open", "a", 1, attrs={**self._link(url)}), text, Token("link_close", "a", -1)]

    def _link(self, url: str) -> dict[str, str]:
        """The attributes of a link."""
        if _EXTERNAL.match(url):
            return {"href": url, "target": "_blank", "rel": "noopener noreferrer"}
        path, _, fragment = url.partition("#")
        anchor = f"#{ANCHOR}{quote(unquote(fragment).lower())}" if fragment else ""
        if not path:
            return {"href": anchor or "#"}
        key = self._target(path)
        folder = key[: key.rfind("/") + 1]
        query = {"prefix": folder} | ({} if key == folder else {"object": key, **self._view})
        return {"href": _url(self._path, query) + anchor}

    def _target(self, url: str) -> str:
        """The key or folder that a relative URL names. ``..`` ends at the top of the bucket."""
        path = unquote(re.split("[?#]", url)[0])
        names = [] if path.startswith("/") else self._key.split("/")[:-1]
        steps = path.split("/")
        for step in steps:
            if step == "..":
                del names[-1:]
            elif step not in ("", "."):
                names.append(step)
        return "/".join([*names, ""] if steps[-1] in ("", ".", "..") else names)


def _url(path: str, query: dict[str, str]) -> str:
    given = {name: text for name, text in query.items() if text}
    return f"{path}?{urlencode(given, quote_via=quote, safe='/')}" if given else path


def _plain(tokens: Sequence[Token]) -> str:
    return "".join(token.content for token in tokens)


def _mark_task(item: Token, token: Token) -> None:
    if token.type == "text" and (mark := TASK_MARKS.get(token.content[:4])):
        item.attrs["class"] = "task"
        token.content = mark + token.content[4:]


def convert(request: bytes) -> bytes:
    """Render Markdown as HTML. The request is JSON: the text, then the arguments of :class:`Document`."""
    text, *arguments = json.loads(request)
    return Document(*arguments).html(text).encode(errors="replace")


if __name__ == "__main__":
    serve(convert, MAX_SECONDS)
