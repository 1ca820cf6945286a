"""Keeps a client's text, such as the key of an object, from acting as markup or as our own words.

The subject and the text of every problem can contain such text, also through the message of an error, and
plugins do not mark it. So both are plain text wherever they are shown. Only a remedy has
markup: commands in backticks. See "Text of clients" in ``specs/server/problems.md``.
"""

from __future__ import annotations

import re

from bleepstore.terminal import printable

BREAK = "\N{ZERO WIDTH SPACE}"
BACKTICK = "\N{MODIFIER LETTER GRAVE ACCENT}"
"""It looks like a backtick, and neither begins nor ends code."""
_MENTION_OR_LABEL = r"(?<=@)|(?<=\])(?=[(\[:])|(?<=<)(?=[!#])"
_ADDRESS = r"(?<=http:)|(?<=https:)|(?<=ftp:)|(?<=mailto:)|(?<=www)(?=\d*\.)"
_MARKUP = r"[*~|\[\]#$@\\`]|(?<![^\W_])_|://|www\d*\.|(?<!\d):[\w+-]+:|^\W|^\d+[.)] "


def quoted(name: str) -> str:
    """A name for a sentence. It is in quotes if it could be read as several words, or as a command."""
    if name.isprintable() and not re.search(r'[ "`]', name):
        return name
    escaped = printable(re.sub(r'["\\]', r"\\\g<0>", name))
    # Many spaces would move the following words to the beginning of a terminal's next line.
    return '"' + re.sub("(?<= ) ", r"\\x20", escaped) + '"'


def shown_id(id: str) -> str:
    """The id of a problem for a terminal."""
    kind, colon, subject = id.partition(":")
    return kind + colon + quoted(subject)


def inert(line: str) -> str:
    """A line that looks the same, but has no mention, no link and no backtick."""
    return re.sub(f"{_MENTION_OR_LABEL}|{_ADDRESS}", BREAK, line, flags=re.IGNORECASE).replace("`", BACKTICK)


def inert_markdown(line: str) -> str:
    """Make a line inert for chats. Their Markdown dialects share no escape, but all show code unchanged."""
    return f"`{inert(line)}`" if re.search(_MARKUP, line, re.IGNORECASE) else inert(line)


def inert_remedy(remedy: str) -> str:
    """A remedy without mentions and labelled links. Its commands can still be copied."""
    parts = remedy.split("`")
    parts[::2] = [re.sub(_MENTION_OR_LABEL, BREAK, part) for part in parts[::2]]
    return "`".join(parts) + "`" * (remedy.count("`") % 2)  # open code would extend into the next problem
