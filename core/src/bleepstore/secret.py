"""The type of all credentials: a string that does not appear in logs and tracebacks."""

from __future__ import annotations

import hmac
import re
from urllib.parse import unquote, urlsplit

_CUSTOMER_KEY = re.compile(r"""(?i)(encryption-customer-key(?:[:=]|"\s*[,:]\s*"))[^\n&"]*""")
_TOKEN = re.compile(r"""(?i)(x-amz-security-token(?:[:=]|"\s*[,:]\s*"))[^\n&"]*""")


def without_customer_keys(text: str) -> str:
    """Replace the keys of SSE-C in headers, a query or a condition of a form's policy."""
    return _CUSTOMER_KEY.sub(r"\1REDACTED", text)


def without_secrets(text: str) -> str:
    """Replace session tokens and the keys that :func:`without_customer_keys` replaces."""
    return _TOKEN.sub(r"\1REDACTED", without_customer_keys(text))


class Secret:
    """A secret string. ``repr`` and ``str`` return the placeholder ``***``.

    Call :meth:`reveal` only where the value is needed. :meth:`matches` compares in constant time.
    """

    __slots__ = ("_value",)

    def __init__(self, value: str) -> None:
        self._value = value

    def reveal(self) -> str:
        """Return the secret itself."""
        return self._value

    def matches(self, other: str) -> bool:
        """Return whether ``other`` is equal to the secret. Takes constant time."""
        return hmac.compare_digest(self._value.encode(), other.encode())

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Secret) and self.matches(other._value)

    def __hash__(self) -> int:
        return hash(self._value)

    def __bool__(self) -> bool:
        return bool(self._value)

    def __repr__(self) -> str:
        return "***"


class SecretUrl(Secret):
    """A URL that can contain credentials. ``repr`` and ``str`` return only its scheme, host and port.

    User names, passwords, paths and queries of URLs are often credentials: the path of a chat's webhook is.
    """

    __slots__ = ()

    @property
    def credentials(self) -> tuple[str, ...]:
        """The parts that are hidden, as texts of exceptions may quote them: the longest first."""
        parts = urlsplit(self._value)
        user, _, password = parts.netloc.rpartition("@")[0].partition(":")
        hidden = {user, password, unquote(password), parts.path.strip("/"), parts.query}
        return tuple(sorted(filter(None, hidden), key=len, reverse=True))

    def __repr__(self) -> str:
        parts = urlsplit(self._value)
        origin = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"
        if not parts.netloc:
            return "***"
        return origin if self._value.rstrip("/") == origin else f"{origin}/***"
