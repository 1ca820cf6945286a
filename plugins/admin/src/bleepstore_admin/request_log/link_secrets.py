"""Removes the secrets of a link from a client's text.

The bucket or the key has a link's signature if its ``?`` is encoded, or if a client uses it as a name.
"""

from __future__ import annotations

import re

MAX_TEXT = 4096


def _backwards(*words: str) -> str:
    """An expression that matches any of these words in a reversed text."""
    return "(?:" + "|".join(re.escape(word[::-1]) for word in words) + ")"


# The name of a secret has a start, up to 60 further characters, and an end.
_START = _backwards("?", "&", ";", "%3f", "%26", "%3b", "%253f", "%2526", "%253b", r"\u0026", "x-amz-", "aws")
_END = _backwards("signature", "token", "customer-key", "customer-key-md5", "credential", "accesskeyid")
_EQUALS = _backwards("=", "%3d", "%253d")
_HIDDEN = rf"(?is).*{_EQUALS}(?={_END}[\w-]{{0,60}}?{_START})"
"""Matches a reversed text, from its end to the ``=`` of its first secret.

A name can contain many starts, and a forward search would read it again from each. It has only one ``=``.
"""


def redacted(text: str) -> str:
    """The text up to its first signature, token or key. A name such as ``table/token=5/`` is not changed."""
    if "=" not in text and "%" not in text:
        return text
    text = text[:MAX_TEXT]
    hidden = re.match(_HIDDEN, text[::-1])
    if hidden is None:
        return text
    return text[: -hidden.end()] + "=REDACTED"
