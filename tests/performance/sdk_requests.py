"""The requests of SDKs in benchmarks. ``test_sdk_requests.py`` compares their names with what is sent."""

from typing import NamedTuple


class SdkRequest(NamedTuple):
    """A kind of request, and the options of the load generator that send it."""

    name: str
    operation: str
    kind: str = "chunks"
    """How a body is sent."""
    tls: bool = False

    def case(self, size: str) -> str:
        """The name of a row, such as ``PUT 1 MiB, signed chunks``."""
        method, comma, details = self.name.partition(",")
        return f"{method} {size}{comma}{details}"


GET = SdkRequest("GET", "get")
HEAD = SdkRequest("HEAD", "head")
PUT = SdkRequest("PUT, signed chunks", "put")
REQUESTS = (
    GET,
    HEAD,
    PUT,
    SdkRequest("PUT, signed hash and CRC32", "put", "hash"),
    SdkRequest("PUT, signed chunks and trailing CRC32C", "put", "chunks-trailer"),
    SdkRequest("MIXED", "mixed"),
    SdkRequest("GET, HTTPS", "get", "trailer", tls=True),
    SdkRequest("PUT, HTTPS and trailing CRC32", "put", "trailer", tls=True),
)
"""The requests of ``bench_sdk.py``. ``bench_large.py`` also sends the following ones."""
GET_ONCE = SdkRequest("GET, cold", "get-once")
UNSIGNED_PUT = SdkRequest("PUT", "put", "unsigned")
PUT_THEN_GET = SdkRequest("upload and download", "put-get", "unsigned")
LEGEND = """\
| row label | request | sent by |
|---|---|---|
| signed chunks | each 64 KiB of the body has a signature | minio-go over HTTP |
| signed hash and CRC32 | headers carry the SHA-256 and the CRC32 | boto3 and the AWS CLI over HTTP |
| signed chunks and trailing CRC32C | a signed checksum follows the chunks | minio-go with checksums, HTTP |
| HTTPS and trailing CRC32 | a checksum follows the unsigned body | boto3 and the AWS CLI over HTTPS |
| MIXED | 45 % GET, 30 % HEAD, 15 % PUT with signed chunks, 10 % DELETE | |"""
