"""The certificates that nodes derive from ``cluster.secret``."""

import hashlib
import ssl

import pytest
from bleepstore_metadata_raft.network.derived_certificates import authority_certificate, issue
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey


def shake_hands(file, secret, host):
    """Connect as a strict client that checks the name. Raises SSLError."""
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(file)
    asking = ssl.create_default_context(cadata=authority_certificate(secret).decode())
    asking.verify_flags |= ssl.VERIFY_X509_STRICT
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = asking.wrap_bio(to_client, to_server, server_hostname=host)
    server = serving.wrap_bio(to_server, to_client, server_side=True)
    for side in (client, server):
        with pytest.raises(ssl.SSLWantReadError):
            side.do_handshake()
    client.do_handshake()


def test_certificate_is_valid_for_its_hosts_and_only_with_the_same_secret(tmp_path):
    file = tmp_path / "node.pem"
    file.write_bytes(issue("secret", ["Node_1.Example.", "10.0.0.1", "[fd00:0::1]", "", "bücher"]))
    for host in ("node_1.example", "10.0.0.1", "fd00::1"):
        shake_hands(file, "secret", host)
    for secret, host in (("another", "10.0.0.1"), ("secret", "10.0.0.2")):
        with pytest.raises(ssl.SSLCertVerificationError):
            shake_hands(file, secret, host)


def test_authority_is_the_same_in_all_releases():
    salt = b"bleepstore cluster authority"
    seed = hashlib.scrypt(b"secret", salt=salt, n=32768, r=8, p=1, maxmem=2**26, dklen=32)
    authority = x509.load_pem_x509_certificate(authority_certificate("secret"))
    assert authority.public_key() == Ed25519PrivateKey.from_private_bytes(seed).public_key()
    assert authority.subject.rfc4514_string() == "CN=BleepStore cluster"
