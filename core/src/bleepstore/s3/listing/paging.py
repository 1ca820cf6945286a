"""Common code of all listings: page sizes, encoding of keys, continuation tokens and owners.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html and its relatives.
A continuation token is a version byte and the last name of the previous page, encoded as base64url. It does
not refer to a state of the server, so it works on any node and after a restart.
"""

from __future__ import annotations

import base64
import binascii
import string
from collections.abc import Callable, Mapping
from typing import TypeVar
from urllib.parse import quote

from bleepstore.errors import invalid_argument
from bleepstore.exchange import Exchange
from bleepstore.metadata import Listing
from bleepstore.s3.arguments import MAX_INTEGER, integer
from bleepstore.turns import next_turn
from bleepstore.xml import ListedKey
from bleepstore.xml.shapes import Initiator, Owner

T = TypeVar("T")
PAGE = 1000
"""Maximum number of entries on a page."""
SHORT_PAGE = 50
"""A page with more entries can take milliseconds to write."""
TOKEN_VERSION = 1
_UNRESERVED = f"{string.ascii_letters}{string.digits}_.-~/".encode()
"""Characters that :func:`urllib.parse.quote` does not change."""


def page_size(query: Mapping[str, str], name: str = "max-keys") -> int:
    """The requested maximum number of entries, 0 to 1000. Raises S3Error InvalidArgument."""
    text = query.get(name)
    if not text:
        return PAGE
    if text[0] == "-" and text[1:].isdecimal():
        name = _camel(name)
        raise invalid_argument(f"Argument {name} must be an integer between 0 and {MAX_INTEGER}", name, text)
    message = f"Provided {name} not an integer or within integer range"
    return min(integer(text, name, 0, MAX_INTEGER, message), PAGE)


async def at_its_turn(page: Listing[T]) -> Listing[T]:
    """Return the page when it may be written, so that many listings at once do not delay other requests."""
    if len(page.entries) > SHORT_PAGE:
        await next_turn()
    return page


def name_writer(query: Mapping[str, str], unencoded: type[str] = ListedKey) -> Callable[[str], str]:
    """A function that encodes keys and prefixes as ``encoding-type`` requires.

    For ``url``, ``/`` is not encoded, and a space becomes ``%20``. All clients decode this, also those that
    do not decode ``+``. ``unencoded``: the type of a name without an encoding. Raises S3Error InvalidArgument
    for another encoding type.
    """
    encoding = query.get("encoding-type")
    if not encoding:
        return unencoded
    if encoding != "url":
        raise invalid_argument("Invalid Encoding Method specified in Request", "encoding-type", encoding)
    return quote


def is_unreserved(text: str) -> bool:
    """Whether the text needs no encoding in URLs and no escaping in XML."""
    return not text.encode().translate(None, _UNRESERVED)


def make_token(last: str) -> str:
    """The continuation token of a page whose last entry is ``last``."""
    return base64.urlsafe_b64encode(bytes((TOKEN_VERSION,)) + last.encode()).decode().rstrip("=")


def read_token(query: Mapping[str, str]) -> str | None:
    """The last entry of the previous page; ``None`` without a token. Raises S3Error InvalidArgument."""
    token = query.get("continuation-token")
    if token is None:
        return None
    try:
        raw = base64.b64decode(token + "=" * (-len(token) % 4), altchars=b"-_", validate=True)
        if raw[:1] == bytes((TOKEN_VERSION,)):
            return raw[1:].decode()
    except (binascii.Error, ValueError):
        pass
    raise invalid_argument("The continuation token provided is incorrect", "continuation-token", token)


def owner_element(x: Exchange, canonical_id: str) -> Owner:
    """The Owner element of an account. Accounts that were removed from the configuration have no name."""
    account = x.services.accounts.by_id(canonical_id)
    return Owner(id=canonical_id, display_name=account.display_name if account else None)


def initiator_element(x: Exchange, canonical_id: str) -> Initiator:
    owner = owner_element(x, canonical_id)
    return Initiator(id=owner.id, display_name=owner.display_name)


def _camel(name: str) -> str:
    first, *rest = name.split("-")
    return first + "".join(word.title() for word in rest)
