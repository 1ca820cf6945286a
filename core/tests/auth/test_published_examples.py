"""The examples in the documentation of AWS, which have signatures.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html , and
sigv4-query-string-auth.html, sigv4-streaming.html and sigv4-streaming-trailers.html in the same folder.
"""

import hashlib
from typing import Any, NamedTuple

import pytest
from bleepstore.auth.signatures.canonical import (
    canonical_headers,
    canonical_path,
    canonical_query,
    canonical_request,
)
from bleepstore.errors import S3Error

pytestmark = pytest.mark.anyio

EMPTY_SHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
HOST = {"Host": "examplebucket.s3.amazonaws.com", "x-amz-date": "20130524T000000Z"}
PLAIN = {**HOST, "x-amz-content-sha256": EMPTY_SHA256}


class Example(NamedTuple):
    method: str
    target: str
    headers: dict[str, str]
    signed_headers: str
    signature: str


EXAMPLES = {
    "GET Object": Example(
        method="GET",
        target="/test.txt",
        headers={**PLAIN, "Range": "bytes=0-9"},
        signed_headers="host;range;x-amz-content-sha256;x-amz-date",
        signature="f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
    ),
    "PUT Object": Example(
        method="PUT",
        target="/test$file.text",
        headers={
            **HOST,
            "Date": "Fri, 24 May 2013 00:00:00 GMT",
            "x-amz-storage-class": "REDUCED_REDUNDANCY",
            "x-amz-content-sha256": "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
        },
        signed_headers="date;host;x-amz-content-sha256;x-amz-date;x-amz-storage-class",
        signature="98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd",
    ),
    "GET Bucket Lifecycle": Example(
        method="GET",
        target="/?lifecycle",
        headers=PLAIN,
        signed_headers="host;x-amz-content-sha256;x-amz-date",
        signature="fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
    ),
    "Get Bucket (List Objects)": Example(
        method="GET",
        target="/?max-keys=2&prefix=J",
        headers=PLAIN,
        signed_headers="host;x-amz-content-sha256;x-amz-date",
        signature="34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
    ),
}
CREDENTIAL = "AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request"
PRESIGNED = (
    "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256"
    "&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request"
    "&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host"
    "&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"
)
CHUNKED = {
    "Host": "s3.amazonaws.com",
    "x-amz-date": "20130524T000000Z",
    "x-amz-storage-class": "REDUCED_REDUNDANCY",
    "Content-Encoding": "aws-chunked",
    "x-amz-decoded-content-length": "66560",
    "Content-Length": "66824",
}


def authorization(signed: str, signature: str) -> str:
    return f"AWS4-HMAC-SHA256 Credential={CREDENTIAL},SignedHeaders={signed},Signature={signature}"


@pytest.mark.parametrize("example", EXAMPLES.values(), ids=EXAMPLES.keys())
async def test_documented_signature_is_accepted(
    authenticator: Any, make_request: Any, example: Example
) -> None:
    headers = {**example.headers, "Authorization": authorization(example.signed_headers, example.signature)}

    authentication = await authenticator.authenticate(make_request(example.method, example.target, headers))

    assert authentication.identity.access_key == "AKIAIOSFODNN7EXAMPLE"
    assert authentication.identity.account.display_name == "first"
    assert authentication.signed_headers == frozenset(example.signed_headers.split(";"))


@pytest.mark.parametrize("example", EXAMPLES.values(), ids=EXAMPLES.keys())
async def test_documented_signature_with_a_changed_digit_does_not_match(
    authenticator: Any, make_request: Any, example: Example
) -> None:
    changed = example.signature[:-1] + "0"
    assert changed != example.signature
    headers = {**example.headers, "Authorization": authorization(example.signed_headers, changed)}

    x = make_request(example.method, example.target, headers)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)

    assert raised.value.code == "SignatureDoesNotMatch"


def test_canonical_request_is_as_documented() -> None:
    """The example "Get Bucket (List Objects)"."""
    headers = {
        "host": "examplebucket.s3.amazonaws.com",
        "x-amz-content-sha256": EMPTY_SHA256,
        "x-amz-date": "20130524T000000Z",
    }

    request = canonical_request(
        "GET",
        canonical_path("/"),
        canonical_query("max-keys=2&prefix=J"),
        canonical_headers(headers, ["host", "x-amz-content-sha256", "x-amz-date"]),
        "host;x-amz-content-sha256;x-amz-date",
        EMPTY_SHA256,
    )

    digest = hashlib.sha256(request.encode()).hexdigest()
    assert digest == "df57d21db20da04d7fa30298dd4488ba3a2b47ca3a489c74750e0f1e7df1b9b7"


async def test_documented_presigned_url_is_accepted(authenticator: Any, make_request: Any) -> None:
    """Wire trap 14"""
    x = make_request("GET", PRESIGNED, {"Host": HOST["Host"]})
    authentication = await authenticator.authenticate(x)
    assert authentication.identity.access_key == "AKIAIOSFODNN7EXAMPLE"
    assert authentication.chunk_signer is None
    assert authentication.query_checksums_signed


async def test_chunks_are_signed_as_documented(authenticator: Any, make_request: Any) -> None:
    """Wire trap 1"""
    headers = {**CHUNKED, "x-amz-content-sha256": "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"}
    signed = (
        "content-encoding;content-length;host;x-amz-content-sha256;x-amz-date;"
        "x-amz-decoded-content-length;x-amz-storage-class"
    )
    seed = "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9"
    x = make_request(
        "PUT", "/examplebucket/chunkObject.txt", {**headers, "Authorization": authorization(signed, seed)}
    )

    authentication = await authenticator.authenticate(x)
    signer = authentication.chunk_signer
    signatures = [signer.chunk(hashlib.sha256(data).digest()) for data in (b"a" * 65536, b"a" * 1024, b"")]

    assert signatures == [
        "ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648",
        "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
        "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9",
    ]


async def test_trailers_are_signed_as_documented(authenticator: Any, make_request: Any) -> None:
    """Wire traps 1, 3"""
    headers = {
        **CHUNKED,
        "x-amz-content-sha256": "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
        "x-amz-trailer": "x-amz-checksum-crc32c",
    }
    signed = (
        "content-encoding;host;x-amz-content-sha256;x-amz-date;"
        "x-amz-decoded-content-length;x-amz-storage-class;x-amz-trailer"
    )
    seed = "106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e"
    x = make_request(
        "PUT", "/examplebucket/chunkObject.txt", {**headers, "Authorization": authorization(signed, seed)}
    )

    authentication = await authenticator.authenticate(x)
    signer = authentication.chunk_signer
    signatures = [signer.chunk(hashlib.sha256(data).digest()) for data in (b"a" * 65536, b"a" * 1024, b"")]

    assert signatures == [
        "b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2",
        "1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7",
        "2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992",
    ]

    trailer_signature = signer.trailer(hashlib.sha256(b"x-amz-checksum-crc32c:sOO8/Q==\n").digest())
    assert trailer_signature == "d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435"
