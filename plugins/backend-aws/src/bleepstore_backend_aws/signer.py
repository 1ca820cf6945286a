"""Signs requests with less work than the SDK's two signers.

The one of ``awscrt`` calls back into Python for each header and each piece of the body, and waits for the
interpreter lock each time. The other one selects and sorts the headers twice.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
"""

from __future__ import annotations

import functools
import time
from typing import Any
from urllib.parse import urlsplit

from botocore import auth
from botocore.awsrequest import AWSRequest
from botocore.exceptions import NoCredentialsError

_NAME = "bleepstore-s3v4"
_UNDOCUMENTED = ("AUTH_TYPE_MAPS", "EMPTY_SHA256_HASH", "SIGNED_HEADERS_BLACKLIST", "SIGV4_TIMESTAMP")
"""The names in ``botocore.auth`` that this module needs."""


class Signer(auth.S3SigV4Auth):  # type: ignore[misc]
    """It creates the same signatures as its base class. Each attempt of a call has a new request."""

    def add_auth(self, request: Any) -> None:
        if self.credentials is None:
            raise NoCredentialsError
        url = urlsplit(request.url)
        timestamp = _timestamp()
        request.context["timestamp"] = timestamp
        payload = self.payload(request) if request.data else auth.EMPTY_SHA256_HASH

        request.headers["Host"] = _host(url.scheme, url.netloc)
        request.headers["X-Amz-Date"] = timestamp
        request.headers["X-Amz-Content-SHA256"] = payload
        if self.credentials.token:
            request.headers["X-Amz-Security-Token"] = self.credentials.token

        values = {name.lower(): value for name, value in request.headers.raw_items()}
        names = sorted(values.keys() - auth.SIGNED_HEADERS_BLACKLIST)
        lines = "".join([f"{name}:{' '.join(values[name].split())}\n" for name in names])
        signed = ";".join(names)
        query = self.canonical_query_string(request)
        canonical = "\n".join([request.method, url.path or "/", query, lines, signed, payload])
        signature = self.signature(self.string_to_sign(request, canonical), request)
        fields = f"Credential={self.scope(request)}, SignedHeaders={signed}, Signature={signature}"
        request.headers["Authorization"] = f"AWS4-HMAC-SHA256 {fields}"


def _timestamp() -> str:
    return time.strftime(auth.SIGV4_TIMESTAMP, time.gmtime())


@functools.lru_cache(maxsize=16)
def _host(scheme: str, address: str) -> str:
    """The header Host, as the SDK would sign it: without a password or a default port."""
    request = AWSRequest(url=f"{scheme}://{address}")
    return str(auth.SigV4Auth(None, "", "").headers_to_sign(request)["host"])


def use_signer(client: Any) -> None:
    """Make a client use :class:`Signer`. If the SDK has renamed a part of it, the client keeps its own."""
    if not all(hasattr(auth, name) for name in _UNDOCUMENTED):
        return
    auth.AUTH_TYPE_MAPS[_NAME] = Signer
    client.meta.events.register_first("choose-signer.s3", _choose)


def _choose(signature_version: Any, signing_name: str, **_: Any) -> str | None:
    # The SDK keeps all other cases, such as S3 on Outposts.
    is_ordinary = signature_version in ("v4", "s3v4") and signing_name == "s3"
    return _NAME if is_ordinary else None
