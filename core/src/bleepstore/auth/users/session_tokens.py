"""Session tokens. A token contains the whole session, so the server stores nothing.

::

    token        BODY.SEAL, both in URL-safe Base64
    BODY         format (1 byte), expiry (8), random bytes (8), parent access key, line feed, claims
    claims       JSON, compressed by DEFLATE, because each request sends and hashes the token
    access key   ASIA and 80 bits of HMAC(id of the store, BODY)
    SEAL         HMAC(K, "seal " BODY)
    secret key   160 bits of HMAC(K, "secret " BODY)
    K            HMAC(secret key of the parent, "session STORE SEQ")

The parent is the permanent key that requested the session, and SEQ its :attr:`bleepstore.access.UserKey.seq`.
So no key file is needed, all nodes agree, and a change of the parent ends its sessions. All HMACs use
SHA-256. The token is not encrypted: it contains no secret, and is useless without the secret key.
"""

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
    """A token of this store. Its seal is not verified yet."""

    parent: str
    expires: int
    body: str
    seal: str
    claims: bytes

    def open(self, key: bytes) -> tuple[Claims, Secret] | None:
        """The claims and the secret key; ``None`` if the seal is wrong. ``key``: from :func:`token_key`."""
        if not hmac.compare_digest(_seal(key, self.body), self.seal):
            return None
        claims = _read_claims(self.claims)
        return None if claims is None else (claims, _secret_key(key, self.body))


def _read_claims(data: bytes) -> Claims | None:
    """The holder of the parent key can seal any bytes, if it also knows the id of the store."""
    try:
        text = zlib.decompressobj(_RAW).decompress(data, MAX_CLAIMS_BYTES)
        issued, name, resource, policy, managed = json.loads(text)
        "".join([name, resource, policy, *managed]).encode()  # each must be text in UTF-8
    except (ValueError, TypeError, RecursionError, zlib.error):
        return None
    is_valid = isinstance(issued, int) and 0 <= issued < 1 << 47 and (not name or NAME.fullmatch(name))
    return Claims(issued, name, resource, policy, tuple(managed)) if is_valid else None


def token_key(parent_secret: Secret, store_id: str, seq: int) -> bytes:
    return _hmac(parent_secret.reveal().encode(), f"session {store_id} {seq}")


def issue(key: bytes, store_id: str, parent: str, expires: int, claims: Claims) -> Credentials:
    """New credentials. ``key``: from :func:`token_key`. ``parent``: an access key."""
    head = _HEAD.pack(FORMAT, expires, secrets.token_bytes(8)) + f"{parent}\n".encode()
    body = _encoded(head + zlib.compress(compact(claims).encode(), wbits=_RAW))
    return Credentials(
        _access_key(store_id, body), _secret_key(key, body), Secret(f"{body}.{_seal(key, body)}")
    )


def read_token(token: str, access_key: str, store_id: str) -> SignedToken | None:
    """``None`` if the token is damaged, or belongs to another temporary key or another store."""
    body, _, seal = token.partition(".")
    if len(token) > MAX_TOKEN_LENGTH or not token.isascii() or _access_key(store_id, body) != access_key:
        return None
    try:
        data = base64.urlsafe_b64decode(body + "==")
        format_, expires, _ = _HEAD.unpack_from(data)
        parent, _, claims = data[_HEAD.size :].partition(b"\n")
        return SignedToken(parent.decode(), expires, body, seal, claims) if format_ == FORMAT else None
    except (ValueError, struct.error):
        return None


def compact(value: object) -> str:
    """JSON without white space."""
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def _access_key(store_id: str, body: str) -> str:
    return PREFIX + base64.b32encode(_hmac(store_id.encode(), body)[:10]).decode()


def _seal(key: bytes, body: str) -> str:
    return _encoded(_hmac(key, f"seal {body}"))


def _secret_key(key: bytes, body: str) -> Secret:
    return Secret(_hmac(key, f"secret {body}")[:20].hex())


def _hmac(key: bytes, text: str) -> bytes:
    return hmac.digest(key, text.encode(), "sha256")


def _encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
