"""Signatures of a query with a repeated name. AWS's SDKs sort its values, and minio-java keeps their order.

Authority: ``Signer.setCanonicalQueryString`` in the sources of io.minio:minio 8.5.17
"""

from urllib.parse import quote

import pytest
from bleepstore.auth.signatures.canonical import UNSIGNED, sign, signing_key, string_to_sign
from bleepstore.errors import S3Error

pytestmark = pytest.mark.anyio
ACCESS_KEY = "AKIAIOSFODNN7EXAMPLE"
SECRET_KEY = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
DATE = "20130524T000000Z"
SCOPE = "20130524/us-east-1/s3/aws4_request"
CREATED = "events=s3%3AObjectCreated%3A%2A"
REMOVED = "events=s3%3AObjectRemoved%3A%2A"


def signature_of(query, header_lines, names):
    """The signature of minio-java, which sorts only by name."""
    parts = sorted(query.split("&"), key=lambda part: part.partition("=")[0])
    request = "\n".join(["GET", "/b", "&".join(parts), header_lines, names, UNSIGNED])
    return sign(signing_key(SECRET_KEY, DATE[:8], "us-east-1"), string_to_sign(DATE, SCOPE, request))


@pytest.fixture(params=["header", "presigned"])
def request_with(request, make_request):
    """Returns the request that was signed for one query, and is sent with another."""

    def with_header(signed, sent):
        names = "host;x-amz-date"
        signature = signature_of(signed, f"host:localhost\nx-amz-date:{DATE}\n", names)
        fields = f"Credential={ACCESS_KEY}/{SCOPE}, SignedHeaders={names}, Signature={signature}"
        headers = {"host": "localhost", "x-amz-date": DATE, "x-amz-content-sha256": UNSIGNED}
        return make_request("GET", f"/b?{sent}", {**headers, "authorization": f"AWS4-HMAC-SHA256 {fields}"})

    def presigned(signed, sent):
        credential = quote(f"{ACCESS_KEY}/{SCOPE}", safe="")
        fields = f"X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={credential}&X-Amz-Date={DATE}"
        fields += "&X-Amz-Expires=60&X-Amz-SignedHeaders=host"
        signature = signature_of(f"{signed}&{fields}", "host:localhost\n", "host")
        return make_request("GET", f"/b?{sent}&{fields}&X-Amz-Signature={signature}", {"host": "localhost"})

    return with_header if request.param == "header" else presigned


@pytest.mark.parametrize(
    "query",
    [
        f"prefix=&suffix=&{REMOVED}&{CREATED}",
        f"{REMOVED}&prefix=a%20b&{CREATED}&{REMOVED}",
        "versionId=2&acl=&versionId=1",
    ],
)
async def test_values_signed_in_their_sent_order_are_accepted(authenticator, request_with, query):
    authentication = await authenticator.authenticate(request_with(signed=query, sent=query))
    assert authentication is not None


@pytest.mark.parametrize(
    ("signed", "sent"),
    [
        (f"{CREATED}&{REMOVED}", f"{REMOVED}&{CREATED}"),
        ("prefix=a&prefix=b&prefix=c", "prefix=c&prefix=a&prefix=b"),
    ],
)
async def test_sorted_signature_allows_any_order(authenticator, request_with, signed, sent):
    authentication = await authenticator.authenticate(request_with(signed, sent))
    assert authentication is not None


@pytest.mark.parametrize(
    ("signed", "sent"),
    [
        ("versionId=2&versionId=1", "versionId=1&versionId=2"),
        ("prefix=b&prefix=c&prefix=a", "prefix=b&prefix=a&prefix=c"),
        (f"{REMOVED}&{CREATED}", REMOVED),
    ],
)
async def test_signature_of_unsorted_values_allows_no_other_query(authenticator, request_with, signed, sent):
    x = request_with(signed, sent)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


async def test_url_may_be_signed_in_the_order_in_which_it_is_sent(authenticator, make_request):
    credential = quote(f"{ACCESS_KEY}/{SCOPE}", safe="")
    query = f"prefix=a&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={credential}&X-Amz-Date={DATE}"
    query += "&X-Amz-SignedHeaders=host&X-Amz-Expires=60"
    request = "\n".join(["GET", "/b", query, "host:localhost\n", "host", UNSIGNED])
    signature = sign(signing_key(SECRET_KEY, DATE[:8], "us-east-1"), string_to_sign(DATE, SCOPE, request))

    x = make_request("GET", f"/b?{query}&X-Amz-Signature={signature}", {"host": "localhost"})

    assert await authenticator.authenticate(x) is not None
