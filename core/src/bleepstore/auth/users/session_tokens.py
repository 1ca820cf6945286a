"""Creates and verifies session tokens. A token contains the whole session, so the server stores nothing."""

# A *session* is a temporary access key, a secret key and a token. Its *parent* is the permanent key that
# requested it, and its *claims* are its start, its name and its policies. SEQ is the parent's `UserKey.seq`,
# which changes if that key is disabled or replaced, or its user is renamed. All HMACs use SHA-256.
#
#     claims       JSON, compressed by DEFLATE, because each request sends and hashes the token
#     BODY         format (1 byte), expiry (8), random bytes (8), parent access key, line feed, claims
#     K            HMAC(secret key of the parent, "session STORE SEQ")
#     MAC          HMAC(K, "seal " BODY)
#     token        BODY.MAC, both in URL-safe Base64
#     access key   ASIA and 80 bits of HMAC(id of the store, BODY)
#     secret key   160 bits of HMAC(K, "secret " BODY)
#
# So no key file is needed, all nodes agree, and a change of the parent ends its sessions. The token is not
# encrypted: it contains no secret, and is useless without the secret key.
#
# A token is read in two steps, because K depends on the parent that it names. `read_token` refuses a token
# that is damaged, or belongs to another access key or store. `SignedToken.open` then refuses a wrong MAC and
# malformed claims. Neither checks the expiry: `sessions.py` does that.

from __future__ import annotations

import base64
import hmac
import json
import re
import secrets
import struct
import zlib
from typing import NamedTuple

from bleepstore.secret import Secret

PREFIX = "ASIA"
"""Temporary access keys begin with this prefix, as on AWS."""
MAX_TOKEN_LENGTH = 4096
"""Maximum characters. By default, proxies such as nginx accept request lines and headers of 8 KB."""
MAX_CLAIMS_BYTES = 16 * 1024
"""Maximum size of the claims before compression. The longest claims from STS are shorter."""
NAME = re.compile(r"[A-Za-z0-9_+=,.@-]{1,64}")
"""A session's name must match this pattern."""
FORMAT = 1
_RAW = -zlib.MAX_WBITS
"""DEFLATE without header and checksum."""
_HEAD = struct.Struct(">BQ8s")
"""The format, the expiry in milliseconds since 1970, and random bytes."""
_TIME_LIMIT = 1 << 47
"""A bound for times, in milliseconds since 1970: about the year 6400."""
_ACCESS_KEY_BYTES = 10
_SECRET_KEY_BYTES = 20


class Claims(NamedTuple):
    """The description of a session."""

    issued: int
    """Milliseconds since 1970."""
    name: str = ""
    """Empty if the client chose none."""
    resource: str = ""
    """The end of the session's ARN, such as ``federated-user/NAME``. Empty: it has the parent's ARN."""
    policy: str = ""
    managed: tuple[str, ...] = ()
    """Managed policies, as in ``attached`` of a user (:mod:`bleepstore.auth.users.iam_records`)."""


class Credentials(NamedTuple):
    access_key: str
    secret_key: Secret
    token: Secret


class SignedToken(NamedTuple):
    """A token of this store. Its MAC is not verified yet."""

    parent: str
    expires: int
    body: str
    mac: str
    claims: bytes

    def open(self, key: bytes) -> tuple[Claims, Secret] | None:
        """Verify the token with its :func:`token_key`, and return the claims and the temporary secret key.

        Returns ``None`` if the MAC is wrong, or the claims are malformed.
        """
        # The MAC comes first, so that a client without the key cannot make the server decompress anything.
        if not hmac.compare_digest(_mac(key, self.body), self.mac):
            return None

        claims = _read_claims(self.claims)
        if claims is None:
            return None
        return claims, _secret_key(key, self.body)


def _read_claims(data: bytes) -> Claims | None:
    """Decompress and check the claims. Returns ``None`` if they are malformed."""
    # A valid MAC does not prove that this server wrote them: the holder of the parent key can sign any bytes,
    # if it also knows the id of the store.
    try:
        text = zlib.decompressobj(_RAW).decompress(data, MAX_CLAIMS_BYTES)
        issued, name, resource, policy, managed = json.loads(text)
        "".join([name, resource, policy, *managed]).encode()  # fails unless each is text that fits UTF-8
    except (ValueError, TypeError, RecursionError, zlib.error):
        return None

    if not isinstance(issued, int) or not 0 <= issued < _TIME_LIMIT:
        return None
    if name and not NAME.fullmatch(name):
        return None
    return Claims(issued, name, resource, policy, tuple(managed))


def token_key(parent_secret: Secret, store_id: str, seq: int) -> bytes:
    """The key K, from which the MACs and the secret keys of a parent's sessions are derived."""
    return _hmac(parent_secret.reveal().encode(), f"session {store_id} {seq}")


def issue(key: bytes, store_id: str, parent: str, expires: int, claims: Claims) -> Credentials:
    """Create the credentials of a session. ``key`` is from :func:`token_key`, ``parent`` is an access key."""
    head = _HEAD.pack(FORMAT, expires, secrets.token_bytes(8))
    compressed_claims = zlib.compress(compact(claims).encode(), wbits=_RAW)
    body = _encoded(head + f"{parent}\n".encode() + compressed_claims)
    return Credentials(
        access_key=_access_key(store_id, body),
        secret_key=_secret_key(key, body),
        token=Secret(f"{body}.{_mac(key, body)}"),
    )


def read_token(token: str, access_key: str, store_id: str) -> SignedToken | None:
    """Parse a token. Returns ``None`` if it is damaged, or belongs to another temporary key or store."""
    if len(token) > MAX_TOKEN_LENGTH or not token.isascii():
        return None
    body, _, mac = token.partition(".")
    if _access_key(store_id, body) != access_key:
        return None

    try:
        data = base64.urlsafe_b64decode(body + "==")  # the token has no padding, and too much is ignored
        token_format, expires, _ = _HEAD.unpack_from(data)
        if token_format != FORMAT:
            return None
        parent, _, claims = data[_HEAD.size :].partition(b"\n")
        return SignedToken(parent.decode(), expires, body, mac, claims)
    except (ValueError, struct.error):
        return None


def compact(value: object) -> str:
    """JSON without white space."""
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def _access_key(store_id: str, body: str) -> str:
    digest = _hmac(store_id.encode(), body)
    return PREFIX + base64.b32encode(digest[:_ACCESS_KEY_BYTES]).decode()


def _mac(key: bytes, body: str) -> str:
    # The word "seal" is part of the token format. Changing it would end all sessions.
    return _encoded(_hmac(key, f"seal {body}"))


def _secret_key(key: bytes, body: str) -> Secret:
    digest = _hmac(key, f"secret {body}")
    return Secret(digest[:_SECRET_KEY_BYTES].hex())


def _hmac(key: bytes, text: str) -> bytes:
    return hmac.digest(key, text.encode(), "sha256")


def _encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
