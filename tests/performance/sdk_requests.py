"""The requests of ``bench_sdk.py``. ``test_sdk_requests.py`` compares their names with what is sent."""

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
