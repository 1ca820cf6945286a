"""Removes the secrets of a link from a client's text.

The bucket or the key has a link's signature if its ``?`` is encoded, or if a client uses it as a name.
"""

from __future__ import annotations

import re

MAX_TEXT = 4096
_PATTERN = (
    r"(?is)((?:[?&;]|%(?:25)?(?:3f|26|3b)|\\u0026|x-amz-|aws)[\w-]{0,60}?"
    r"(?:signature|token|customer-key(?:-md5)?|credential|accesskeyid))(?:=|%(?:25)?3d).*"
)


def redacted(text: str) -> str:
    """The text up to its first signature, token or key. A name such as ``table/token=5/`` is not changed."""
    return re.sub(_PATTERN, r"\1=REDACTED", text[:MAX_TEXT]) if "=" in text or "%" in text else text
