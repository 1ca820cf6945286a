"""A bare ``+`` in a path: a plus or a space, as it was signed."""

import pytest

from tests.support.wire import sigv4_by_hand
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Unsigned

# Each HTTP server has its own code for this, so CI tests both.
pytestmark = pytest.mark.parametrize("server", ["fast", "asgi"], indirect=True)

DENIED = (403, "AccessDenied")


@pytest.fixture
def nobody(server):
    """Requests without a signature."""
    return Unsigned(server)


def send(wire, method, sent, signed, body=None):
    """The reply to a request that names ``sent`` and whose signature names ``signed``."""
    headers = wire.signed(method, signed, body).headers
    return wire.raw(request_bytes(method, sent, headers, body or b""), head=method == "HEAD")


def test_signed_as_a_space_it_is_a_space(wire, bucket):
    plus = f"{bucket}/my+file"
    space = f"{bucket}/my%20file"
    assert send(wire, "PUT", plus, space, b"space").status == 200
    assert wire.read(space) == b"space"
    assert wire.read(f"{bucket}/my%2Bfile") is None
    assert send(wire, "GET", plus, space).body == b"space"
    assert send(wire, "HEAD", plus, space).status == 200
    assert send(wire, "DELETE", plus, space).status == 204
    assert wire.read(space) is None


def test_signed_as_a_plus_it_stays_a_plus(wire, bucket, monkeypatch):
    plus = f"{bucket}/my+file"
    space = f"{bucket}/my%20file"
    encoded = f"{bucket}/my%2Bfile"
    assert wire.ask("PUT", space, b"space").status == 200
    assert send(wire, "GET", plus, encoded).error() == (404, "NoSuchKey")
    assert send(wire, "PUT", plus, encoded, b"plus").status == 200
    assert wire.read(encoded) == b"plus"
    # And for a client that encodes it nowhere.
    encode = sigv4_by_hand._encoded
    monkeypatch.setattr(sigv4_by_hand, "_encoded", lambda raw, safe="": encode(raw, safe and safe + "+"))
    assert wire.ask("GET", plus).body == b"plus"
    assert wire.ask("GET", f"{plus}?b=2&a=1").body == b"plus"


def test_unsigned_read_finds_the_plus_before_the_space(wire, nobody, bucket):
    plus = f"{bucket}/my+file"
    space = f"{bucket}/my%20file"
    encoded = f"{bucket}/my%2Bfile"
    assert nobody.ask("GET", plus).error() == DENIED
    assert wire.ask("PUT", space, b"space", x_amz_acl="public-read").status == 200
    assert nobody.ask("GET", plus).body == b"space"
    assert nobody.ask("HEAD", plus).headers["content-length"] == "5"
    assert nobody.ask("GET", encoded).error() == DENIED
    assert wire.ask("PUT", encoded, b"plus", x_amz_acl="public-read").status == 200
    assert nobody.ask("GET", plus).body == b"plus"


def test_unsigned_read_needs_the_right_to_the_key_that_it_finds(wire, nobody, bucket):
    plus = f"{bucket}/my+file"
    space = f"{bucket}/my%20file"
    encoded = f"{bucket}/my%2Bfile"
    assert wire.ask("PUT", space, b"space").status == 200
    assert nobody.ask("GET", plus).error() == DENIED
    assert wire.ask("PUT", f"{space}?acl", b"", x_amz_acl="public-read").status == 200
    assert wire.ask("PUT", encoded, b"plus").status == 200
    assert nobody.ask("GET", plus).error() == DENIED


def test_unsigned_write_and_delete_mean_the_plus(wire, nobody, bucket):
    plus = f"{bucket}/my+file"
    space = f"{bucket}/my%20file"
    encoded = f"{bucket}/my%2Bfile"
    assert wire.ask("PUT", f"{bucket}?acl", b"", x_amz_acl="public-read-write").status == 200
    assert wire.ask("PUT", space, b"space").status == 200
    assert nobody.ask("DELETE", plus).status == 204
    assert wire.read(space) == b"space"
    assert nobody.ask("PUT", plus, b"plus").status == 200
    assert wire.read(space) == b"space"
    assert wire.read(encoded) == b"plus"
