"""The requests of SDKs in benchmarks. ``test_sdk_requests.py`` compares their names with what is sent."""

from typing import NamedTuple


class SdkRequest(NamedTuple):
    """A kind of request, and the options of the load generator that send it."""

    name: str
    operation: str
    kind: str = "chunks"
    """How a body is sent."""
    tls: bool = False

    def row(self, size: str) -> str:
        """The name of a row, such as ``PUT 1 MiB, signed chunks``."""
        method, comma, details = self.name.partition(",")
        return f"{method} {size}{comma}{details}"


GET = SdkRequest("GET", "get")
GET_ONCE = SdkRequest("GET, cold", "get-once")
PUT = SdkRequest("PUT, signed chunks", "put")
HASHED_PUT = SdkRequest("PUT, signed hash and CRC32", "put", "hash")
HTTPS_PUT = SdkRequest("PUT, HTTPS and trailing CRC32", "put", "trailer", tls=True)
UNSIGNED_PUT = SdkRequest("PUT, unsigned", "put", "unsigned")
REQUESTS = (GET, GET_ONCE, PUT, HASHED_PUT, HTTPS_PUT, UNSIGNED_PUT)
