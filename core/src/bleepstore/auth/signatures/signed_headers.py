"""Signs the headers of a request with Signature Version 4, for clients.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
"""

from __future__ import annotations

import time
from collections.abc import Mapping

from bleepstore.auth.signatures.canonical import (
    ALGORITHM,
    canonical_headers,
    canonical_query,
    canonical_request,
    sign,
    signing_key,
    string_to_sign,
)
from bleepstore.secret import Secret


def signed_headers(
    method: str,
    target: str,
    headers: Mapping[str, str],
    payload: str,
    *,
    access_key: str,
    secret_key: Secret,
    region: str,
    service: str = "s3",
    now: float | None = None,
) -> dict[str, str]:
    """The headers with date, payload hash, and a signature over all of them.

    ``target``: path and query, encoded. ``headers``: lower-case names with ``host``, and values in which each
    character stands for one byte (latin-1). ``payload``: the SHA-256 of the body, or ``UNSIGNED-PAYLOAD``.
    ``now``: seconds since 1970; by default the time of this process.
    """
    date = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime() if now is None else time.gmtime(now))
    headers = {**headers, "x-amz-content-sha256": payload, "x-amz-date": date}
    names = sorted(headers)
    scope = f"{date[:8]}/{region}/{service}/aws4_request"
    signed = ";".join(names)
    path, _, query = target.partition("?")
    request = canonical_request(
        method, path, canonical_query(query), canonical_headers(headers, names), signed, payload
    )
    key = signing_key(secret_key.reveal(), date[:8], region, service)
    signature = sign(key, string_to_sign(date, scope, request))
    credential = f"Credential={access_key}/{scope}"
    headers["authorization"] = f"{ALGORITHM} {credential}, SignedHeaders={signed}, Signature={signature}"
    return headers
