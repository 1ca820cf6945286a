"""Certificates for this machine, made without any program of the system."""

from __future__ import annotations

import datetime
import ipaddress
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import rsa

NAMES = ("localhost", "*.localhost", "*.s3.localhost")
"""The certificate also has 127.0.0.1. Some TLS libraries do not accept ``*.localhost``."""


@dataclass(frozen=True)
class Authority:
    """Files of a certificate for this machine, and of who issued it.

    The issuer is a certificate of its own: some TLS libraries refuse a server that shows an authority's.
    """

    ca: Path
    certificate: Path
    key: Path

    @classmethod
    def issue(cls, folder: Path, *, key_usage: bool = True) -> Authority:
        """Make all three, valid for two days. Without ``key_usage``: as by a plain ``openssl req -x509``."""
        made = cls(folder / "ca.pem", folder / "certificate.pem", folder / "key.pem")
        ca_key, key = (rsa.generate_private_key(public_exponent=65537, key_size=2048) for _ in range(2))
        issuer = _name("BleepStore test authority")
        unsigned = _certificate(issuer, ca_key.public_key(), issuer, ca_key.public_key())
        unsigned = unsigned.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        if key_usage:
            unsigned = unsigned.add_extension(_usage(key_cert_sign=True, crl_sign=True), critical=True)
        ca = unsigned.sign(ca_key, hashes.SHA256())
        places = [*map(x509.DNSName, NAMES), x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]
        certificate = (
            _certificate(_name("localhost"), key.public_key(), issuer, ca_key.public_key())
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(_usage(digital_signature=True, key_encipherment=True), critical=True)
            .add_extension(
                x509.ExtendedKeyUsage([x509.OID_SERVER_AUTH, x509.OID_CLIENT_AUTH]), critical=False
            )
            .add_extension(x509.SubjectAlternativeName(places), critical=False)
            .sign(ca_key, hashes.SHA256())
        )
        made.ca.write_bytes(ca.public_bytes(serialization.Encoding.PEM))
        made.certificate.write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
        form = serialization.PrivateFormat.PKCS8
        plain = serialization.NoEncryption()
        made.key.write_bytes(key.private_bytes(serialization.Encoding.PEM, form, plain))
        made.key.chmod(0o600)
        return made


def _name(common: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, common)])


def _certificate(
    subject: x509.Name, key: rsa.RSAPublicKey, issuer: x509.Name, issuer_key: rsa.RSAPublicKey
) -> x509.CertificateBuilder:
    now = datetime.datetime.now(datetime.UTC)
    day = datetime.timedelta(days=1)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - day)  # clocks differ
        .not_valid_after(now + 2 * day)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key), critical=False)
    )


def _usage(**allowed: bool) -> x509.KeyUsage:
    names = (
        *("digital_signature", "content_commitment", "key_encipherment", "data_encipherment"),
        *("key_agreement", "key_cert_sign", "crl_sign", "encipher_only", "decipher_only"),
    )
    return x509.KeyUsage(**{name: allowed.get(name, False) for name in names})
