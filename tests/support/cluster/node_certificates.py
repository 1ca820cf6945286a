"""Certificates for ``cluster.tls``, fit and unfit ones, and the command with which a node replaces them."""

from __future__ import annotations

import ipaddress
import re
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from bleepstore_metadata_raft.network.ip_addresses import is_address
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

BOTH_USAGES = (x509.OID_SERVER_AUTH, x509.OID_CLIENT_AUTH)


@dataclass(frozen=True)
class Issued:
    """A certificate and its key."""

    certificate: x509.Certificate
    key: ec.EllipticCurvePrivateKey

    def write(self, folder: Path, *trusted: Issued) -> dict[str, Any]:
        """Write the files of a node. Returns its section ``cluster.tls``, with ``log``."""
        folder.mkdir(parents=True, exist_ok=True)
        certificate = folder / "cluster.pem"
        key = folder / "cluster.key"
        certificate.write_bytes(
            b"".join(one.certificate.public_bytes(Encoding.PEM) for one in (self, *trusted))
        )
        key.write_bytes(self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
        key.chmod(0o600)
        return {"certificate": str(certificate), "key": str(key), "log": True}


def issue(
    hosts: Sequence[str] = (),
    *,
    issuer: Issued | None = None,
    usages: Sequence[x509.ObjectIdentifier] = BOTH_USAGES,
    days: tuple[int, int] = (-1, 365),
    is_authority: bool = False,
) -> Issued:
    """Without ``issuer`` it is self-signed. ``days``: its start and its end, counted from now."""
    key = ec.generate_private_key(ec.SECP256R1())
    serial = x509.random_serial_number()
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, f"test-{serial}")])
    start, end = (datetime.now(UTC) + timedelta(days=day) for day in days)
    issuer_name = name if issuer is None else issuer.certificate.subject
    builder = x509.CertificateBuilder(issuer_name, name, key.public_key(), serial, start, end)
    builder = builder.add_extension(x509.BasicConstraints(ca=is_authority, path_length=None), critical=True)
    if hosts:
        names = [x509.IPAddress(ipaddress.ip_address(h)) if is_address(h) else x509.DNSName(h) for h in hosts]
        builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
    if usages:
        builder = builder.add_extension(x509.ExtendedKeyUsage(usages), critical=False)
    return Issued(builder.sign(key if issuer is None else issuer.key, hashes.SHA256()), key)


def run_remedy(message: str) -> None:
    """Run the ``openssl`` command of a refusal in a shell, as an operator would."""
    command = re.search(r"`(openssl [^`]+)`", message)
    assert command is not None, message
    subprocess.run(command[1], shell=True, check=True, capture_output=True)
