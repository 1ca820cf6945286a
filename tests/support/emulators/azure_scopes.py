"""The emulator of Azure behind ``faulty_http``, which adds encryption scopes.

It was written from the REST reference. It encrypts nothing: it records the scope of each blob, and refuses
blocks and commits whose scope differs from that of the earlier blocks.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from tests.support.emulators.faulty_http import Answer, Faults, Request, ask, error_of, listening

SCOPE = "scope1"
"""The only scope of the account."""
HEADER = "x-ms-encryption-scope"


@dataclass
class Scopes(Faults):
    blobs: dict[str, str | None] = field(default_factory=dict)
    """The scope of each blob, by its path."""
    blocks: dict[str, str | None] = field(default_factory=dict)
    """The scope of the uncommitted blocks of each blob."""


@contextmanager
def with_scopes(endpoint: str) -> Iterator[Scopes]:
    """Start the proxy before the emulator."""
    place = urlsplit(endpoint)
    with listening(Scopes(_ask, place.netloc), place.path) as scopes:
        yield scopes


def _ask(request: Request) -> Answer:
    scopes = request.faults
    path = urlsplit(request.target).path
    assert isinstance(scopes, Scopes)
    scope = request.headers.get(HEADER)
    operation = request.query.get("comp")
    if scope not in (None, SCOPE):
        return _error(400, "InvalidEncryptionScope")
    if operation in ("block", "blocklist") and scopes.blocks.get(path, scope) != scope:
        return _error(409, "BlobUsesCustomerSpecifiedEncryption")
    if request.method == "DELETE" and path in scopes.blocks and path not in scopes.blobs:
        return _error(404, "BlobNotFound")
    status, headers, body = ask(request)
    if status < 300 and request.method == "PUT":
        if operation == "block":
            scopes.blocks[path] = scope
        elif operation in (None, "blocklist"):
            scopes.blocks.pop(path, None)
            scopes.blobs[path] = scope
    if status < 300 and (recorded := scopes.blobs.get(path)):
        headers[HEADER] = recorded
    return status, headers, body


def _error(status: int, code: str) -> Answer:
    return error_of(status, code, x_ms_error_code=code)
