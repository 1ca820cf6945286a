"""Finds the character set of a text by its first bytes."""

from __future__ import annotations

import codecs
import re
from collections import Counter

_MARKS = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
_OTHER_CODECS = frozenset(
    {
        *("base64", "bz2", "hex", "quopri", "rot-13", "uu", "zlib"),
        *("idna", "punycode", "raw-unicode-escape", "undefined", "unicode-escape"),
    }
)
_ALPHABETS = {
    "windows-1252": ("äöüß", "àâçéèêëîïôùûœ", "áéíóúñü", "áàâãçéêíóôõú", "àèéìòù", "åäöæøé", "áðéíóúýþæö"),
    "windows-1250": ("ąćęłńóśźż", "áčďéěíňóřšťúůýž", "áäčďéíĺľňóôŕšťúýž", "áéíóöőúüű", "čćđšž", "ăâîşţ"),
}
"""The letters outside ASCII of the languages that are written in each code page."""
_CYRILLIC_WORD = re.compile(rb"(?<![A-Za-z\xc0-\xff])[\xc0-\xff]{2,}+(?![A-Za-z])")
_ASCII = bytes(range(128))


def is_text_encoding(name: str) -> bool:
    """Whether Python has this character set. Its other codecs return bytes, or take minutes."""
    try:
        return codecs.lookup(name).name not in _OTHER_CODECS
    except (LookupError, ValueError):
        return False


def certain_encoding(start: bytes, charset: str, *, is_cut: bool) -> str | None:
    """The encoding by a byte order mark, by valid UTF-8, or by ``charset`` of the content type."""
    if marked := next((name for mark, name in _MARKS if start.startswith(mark)), None):
        return marked
    names = (charset, "utf-8") if start.isascii() else ("utf-8", charset)
    for name in filter(is_text_encoding, names):
        try:
            if "\0" not in codecs.getincrementaldecoder(name)().decode(start, final=not is_cut)[:4]:
                return name
        except UnicodeError:
            continue
    return None


def guess_encoding(start: bytes) -> str:
    """The most likely encoding of a text that is not UTF-8: UTF-16, or Windows-1250, 1251 or 1252."""
    if b"\0" in start[:4]:
        return "utf-16-le" if start[1::2].count(0) > start[::2].count(0) else "utf-16-be"
    counts = Counter(start.translate(None, _ASCII))
    if 2 * sum(map(len, _CYRILLIC_WORD.findall(start))) > counts.total():
        return "windows-1251"

    def known_letters(name: str) -> int:
        letters = [(bytes([byte]).decode(name, "replace").lower(), count) for byte, count in counts.items()]
        return max(sum(n for letter, n in letters if letter in alphabet) for alphabet in _ALPHABETS[name])

    return max(_ALPHABETS, key=known_letters)
