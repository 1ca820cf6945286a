"""How schemathesis signs what it sends: as the first account. Every eighth request is not signed."""

from __future__ import annotations

import hashlib
import itertools
from urllib.parse import urlsplit

from requests import PreparedRequest
from requests.auth import AuthBase

from tests.support.wire.sigv4_by_hand import Signer


class SignatureV4(AuthBase):
    """Signs what is about to be sent, whatever it is."""

    signer = Signer("bleepstore", "bleepstore-secret")
    count = itertools.count()

    def __call__(self, request: PreparedRequest) -> PreparedRequest:
        if next(self.count) % 8 == 7:
            return request
        parts = urlsplit(str(request.url))
        query = parts.query.replace("+", "%20")
        target = (parts.path or "/") + (f"?{query}" if query else "")
        body = request.body or b""
        payload = hashlib.sha256(body.encode() if isinstance(body, str) else bytes(body)).hexdigest()
        given = {"host": parts.netloc}
        for name, value in request.headers.items():
            name = name if isinstance(name, str) else name.decode("latin-1")
            if name.lower().startswith("x-amz-") and name.lower() not in (
                "x-amz-date",
                "x-amz-content-sha256",
            ):
                raw = value.encode() if isinstance(value, str) else value
                given[name] = raw.decode("utf-8", "surrogateescape")
        signed = self.signer.sign(str(request.method), target, given, payload)
        for name in ("x-amz-date", "x-amz-content-sha256", "Authorization"):
            request.headers[name] = signed.headers[name]
        return request
