"""The certificates of a cluster without ``cluster.tls``.

All nodes derive the same authority from ``cluster.secret``, and each one issues its own certificate. The key
of the authority exists only in memory.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from datetime import UTC, datetime
from functools import lru_cache

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from bleepstore_metadata_raft.network.ip_addresses import is_address
from bleepstore_metadata_raft.network.node_hosts import HOST_NAME, normal_host

# Nodes of different releases must derive the same authority, so its name, salt and cost can never change.
AUTHORITY = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "BleepStore cluster")])
SALT = b"bleepstore cluster authority"
COST = 2**15
"""With it, scrypt takes 32 MiB and about a tenth of a second, once in each process."""
NODE = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "BleepStore node")])
VALID_FROM = datetime(1970, 1, 1, tzinfo=UTC)
VALID_UNTIL = datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
"""The date for a certificate without an end: RFC 5280, section 4.1.2.5."""
SIGNS_CERTIFICATES = x509.KeyUsage(
    digital_signature=False,
    content_commitment=False,
    key_encipherment=False,
    data_encipherment=False,
    key_agreement=False,
    key_cert_sign=True,
    crl_sign=False,
    encipher_only=False,
    decipher_only=False,
)


def authority_certificate(secret: str) -> bytes:
    """The certificate of the authority, in PEM."""
    key = _authority_key(secret)
    builder = x509.CertificateBuilder(AUTHORITY, AUTHORITY, key.public_key(), 1, VALID_FROM, VALID_UNTIL)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
    builder = builder.add_extension(SIGNS_CERTIFICATES, critical=True)
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
    builder = builder.add_extension(identifier, critical=False)
    return builder.sign(key, None).public_bytes(Encoding.PEM)


def issue(secret: str, hosts: Iterable[str]) -> bytes:
    """A new certificate for ``hosts``, then that of the authority, then the new key, in PEM."""
    authority_key = _authority_key(secret)
    key = Ed25519PrivateKey.generate()
    serial = x509.random_serial_number()
    builder = x509.CertificateBuilder(AUTHORITY, NODE, key.public_key(), serial, VALID_FROM, VALID_UNTIL)
    extensions = (
        x509.SubjectAlternativeName(_names(hosts)),
        x509.ExtendedKeyUsage([x509.OID_SERVER_AUTH, x509.OID_CLIENT_AUTH]),
        x509.AuthorityKeyIdentifier.from_issuer_public_key(authority_key.public_key()),
    )
    for extension in extensions:
        builder = builder.add_extension(extension, critical=False)
    certificate = builder.sign(authority_key, None).public_bytes(Encoding.PEM)
    private_key = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return certificate + authority_certificate(secret) + private_key


@lru_cache(maxsize=4)
def _authority_key(secret: str) -> Ed25519PrivateKey:
    seed = Scrypt(salt=SALT, length=32, n=COST, r=8, p=1).derive(secret.encode())
    return Ed25519PrivateKey.from_private_bytes(seed)


def _names(hosts: Iterable[str]) -> list[x509.GeneralName]:
    names: list[x509.GeneralName] = []
    for host in dict.fromkeys(map(normal_host, hosts)):
        if is_address(host):
            names.append(x509.IPAddress(ipaddress.ip_address(host)))
        elif HOST_NAME.fullmatch(host):  # NATS cannot dial another name, and may refuse a certificate with it
            names.append(x509.DNSName(host))
    return names
