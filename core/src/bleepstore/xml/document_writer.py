"""Converts shapes to XML documents.

At the first use of a shape, functions are created that write its elements. With them a listing of 1,000 keys
takes a few milliseconds.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Iterable
from typing import Any, TypeVar, cast

from bleepstore.turns import in_turns
from bleepstore.xml.elements import NAMESPACE, XSI, Element, elements

S = TypeVar("S")
T = TypeVar("T")
HEAD = '<?xml version="1.0" encoding="UTF-8"?>\n'

# Characters that XML 1.0 cannot represent become U+FFFD, except in a ListedKey.
_TEXT: dict[int, str] = dict.fromkeys((*range(0x20), 0xFFFE, 0xFFFF), "\ufffd")
_TEXT |= {0x09: "\t", 0x0A: "\n", 0x0D: "&#13;"}
_TEXT |= {ord("&"): "&amp;", ord("<"): "&lt;", ord(">"): "&gt;", ord('"'): "&quot;"}
_KEY_TEXT = {code: f"&#x{code:x};" if text == "\ufffd" else text for code, text in _TEXT.items()}
_SURROGATE = "[\ud800-\udfff]"


class Fragment(str):
    """XML text that replaces a list of shapes."""

    __slots__ = ()


class ListedKey(str):
    """A key, or a part of one, in a listing of objects or versions.

    As on AWS, a character that XML 1.0 forbids is written as a reference such as ``&#x1;``. Strict parsers
    refuse the document, but no client takes the key for another one.
    """

    __slots__ = ()


Append = Callable[[str], None]
Emit = Callable[[Any, Append], None]


def write(shape: Any, *, namespace: str | None = NAMESPACE) -> bytes:
    """The XML document of a shape in UTF-8, with declaration and namespace."""
    out: list[str] = [HEAD]
    kind: Any = type(shape)
    name = kind.__name__
    out.append(f'<{name} xmlns="{namespace}">' if namespace else f"<{name}>")
    _emitter(kind)(shape, out.append)
    out.append(f"</{name}>")
    return "".join(out).encode()


async def write_items(name: str, items: Iterable[T], shape_of: Callable[[T], S]) -> tuple[S, ...]:
    """Write an element for each item, while the server can answer other requests.

    Use it for thousands of items. The result is a :class:`Fragment`, which replaces the shapes in a document.
    """
    out: list[str] = []
    opening = f"<{name}>"
    closing = f"</{name}>"
    async for item in in_turns(items):
        shape = shape_of(item)
        kind: Any = type(shape)
        out.append(opening)
        _emitter(kind)(shape, out.append)
        out.append(closing)
    return cast(tuple[S, ...], Fragment("".join(out)))


def escape(text: str) -> str:
    """Escape text for the content of an element or an attribute."""
    # Most texts contain at most the quotes of an ETag. This check is faster than translate().
    if not _special(text):
        return text.replace('"', "&quot;")
    if not text.isprintable():
        return re.sub(
            _SURROGATE, "\ufffd", text.translate(_KEY_TEXT if isinstance(text, ListedKey) else _TEXT)
        )
    return text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;").replace('"', "&quot;")


def is_plain(text: str) -> bool:
    """Whether :func:`escape` does not change the text."""
    return '"' not in text and not _special(text)


_special = re.compile("[&<>\x00-\x08\x0b-\x1f\ud800-\udfff\ufffe\uffff]").search  # _TEXT and _SURROGATE


@functools.cache
def _emitter(shape: type) -> Emit:
    """A function that writes the content of a shape's element."""
    emits = [
        (element.field, _element_emitter(element)) for element in elements(shape) if not element.attribute
    ]

    def emit(value: Any, append: Append) -> None:
        for field, emit_child in emits:
            child = getattr(value, field)
            if child is not None:
                emit_child(child, append)

    return emit


def _element_emitter(element: Element) -> Emit:
    """A function that writes the value of a field, except ``None``."""
    if element.text:
        return lambda child, append: append(escape(child))
    inner = _value_emitter(element)
    if not element.many:
        return inner

    def emit_many(children: Any, append: Append) -> None:
        if isinstance(children, Fragment):
            append(children)
            return
        for child in children:
            inner(child, append)

    if element.wrapped is None:
        return emit_many
    opening = f"<{element.name}>"
    closing = f"</{element.name}>"

    def emit_wrapped(children: Any, append: Append) -> None:
        append(opening)
        emit_many(children, append)
        append(closing)

    return emit_wrapped


def _value_emitter(element: Element) -> Emit:
    """A function that writes an element with its content."""
    name = element.wrapped or element.name
    opening = f"<{name}>"
    closing = f"</{name}>"
    if element.kind is bool:
        return lambda value, append: append(opening + ("true" if value else "false") + closing)
    if element.kind is int:
        return lambda value, append: append(f"{opening}{value}{closing}")
    if element.kind is str:
        return lambda value, append: append(f"{opening}{escape(value)}{closing}")
    attributes = [p for p in elements(element.kind) if p.attribute]
    content = _emitter(element.kind)

    def emit_shape(value: Any, append: Append) -> None:
        if attributes:
            append(f'<{name} xmlns:xsi="{XSI}"')
            for a in attributes:
                text = escape(getattr(value, a.field) or "")
                # Parsers convert unescaped tabs and line feeds in attributes to spaces (XML 1.0 section
                # 3.3.3).
                text = text.replace("\t", "&#9;").replace("\n", "&#10;")
                append(f' xsi:{a.name}="{text}"')
            append(">")
        else:
            append(opening)
        content(value, append)
        append(closing)

    return emit_shape
