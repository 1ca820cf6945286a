"""Checks that NATS can use the certificate of a node, and finds the name under which it verifies this node.

Internal HTTP accepts any trusted certificate. A NATS server also presents its certificate as a client, and
compares the host that it has dialled with the alternative names in the certificate of the other server
(https://docs.nats.io/running-a-nats-service/configuration/securing_nats/auth_intro/tls_mutual_auth).
If one of these fails, the servers only try again forever. So a node refuses such a certificate at its start.

The functions of this module use the resolver, and may block.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

from bleepstore.settings import ConfigError
from bleepstore.terminal import format_time
from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm

from bleepstore_metadata_raft.network.ip_addresses import is_address, is_loopback
from bleepstore_metadata_raft.network.node_hosts import NodeHosts, normal_host, resolve
from bleepstore_metadata_raft.settings import ClusterSettings

USAGES = {"serverAuth": x509.OID_SERVER_AUTH, "clientAuth": x509.OID_CLIENT_AUTH}
UNFIT = (
    "cluster.tls.certificate: {file} cannot encrypt the Raft log, because {fault}. Have your CA "
    "issue a certificate like the following one, and append the CA's certificate to it. Or replace the file "
    "with this command on one node, and copy the certificate and key to the other nodes: `{command}`"
)


class NodeCertificate:
    """The file ``cluster.tls.certificate``: first the certificate of this node, then those that it trusts."""

    def __init__(self, cluster: ClusterSettings, file: Path, key: Path) -> None:
        """Read the certificates in ``file``. Raises ConfigError."""
        self._file = file
        self._key = key
        self._node = NodeHosts(cluster)
        try:
            self._own, *self._trusted = x509.load_pem_x509_certificates(file.read_bytes())
            self._hosts = hosts_in(self._own)
        except (OSError, ValueError) as error:
            raise ConfigError(f"cluster.tls.certificate: {file}: cannot be read: {error}") from error

    def check(self) -> None:
        """Check that the NATS servers would accept each other. Raises ConfigError."""
        if fault := _fault_of(self._own, "it") or self._issuer_fault():
            raise self._refusal(fault)
        self.own_host()
        if missing := self._missing_peers():
            raise self._refusal(f"all nodes must share it, but it does not name {', '.join(missing)}")

    def own_host(self) -> str:
        """A name or an address in the certificate that leads to this node. Raises ConfigError."""
        node = self._node
        candidates = [node.bind_host, *sorted(node.addresses), *node.peers]
        for host in self._hosts:
            if host.startswith("*."):
                candidates += [label + host.removeprefix("*") for label in node.labels]
            else:
                candidates.append(host)
        covered = [host for host in dict.fromkeys(candidates) if covers(self._hosts, host)]
        for host in sorted(covered, key=node.preference):
            if node.is_at(host):
                return host
        names = ", ".join(self._hosts) or "no host"
        fault = f"it does not name this node ({' or '.join(node.hosts())}): its subjectAltName has {names}"
        if local := [host for host in covered if any(map(is_loopback, resolve(host)))]:
            fault += f", and {local[0]} is a loopback address on this machine, which others cannot reach"
        raise self._refusal(fault)

    def _issuer_fault(self) -> str:
        if self._own.issuer == self._own.subject:
            return ""
        name = f"its issuer {self._own.issuer.rfc4514_string()}"
        issuers = [one for one in self._trusted if _has_issued(one, self._own)]
        if not issuers:
            # This holds even for a shared certificate: NATS presents it only to a server that has its issuer.
            return f"the file lacks the certificate of {name}, or the signature uses SHA-1"
        faults = [_fault_of(issuer, name) or _authority_fault(issuer, name) for issuer in issuers]
        return faults[0] if all(faults) else ""

    def _missing_peers(self) -> list[str]:
        """The peers that a shared certificate certainly lacks. Each node also checks its own name."""
        if self._trusted or self._node.peers_are_groups:
            return []
        peers = {peer: resolve(peer) for peer in self._node.peers if not covers(self._hosts, peer)}
        if not peers:
            return []
        named = [resolve(host) for host in self._hosts]
        if not all(named):
            return []  # a wildcard, or a name that does not resolve yet, may stand for any peer
        known = set[str]().union(*named)
        return [
            peer
            for peer, addresses in peers.items()
            if addresses and not addresses & known and not self._node.is_at(peer)
        ]

    def _refusal(self, fault: str) -> ConfigError:
        # The present names stay: another node may have added its own with this command.
        hosts = dict.fromkeys([*self._hosts, *self._node.hosts(), *self._node.hosts_of_peers()])
        names = ",".join(f"IP:{host}" if is_address(host) else f"DNS:{host}" for host in hosts)
        command = [
            *("openssl", "req", "-x509", "-key", str(self._key.absolute())),
            *("-subj", "/CN=bleepstore", "-days", "3650"),
            *("-addext", f"subjectAltName={names}"),
            *("-addext", f"extendedKeyUsage={','.join(USAGES)}"),
            *("-out", str(self._file.absolute())),
        ]
        return ConfigError(UNFIT.format(file=self._file, fault=fault, command=shlex.join(command)))


def hosts_in(certificate: x509.Certificate) -> list[str]:
    """The names and addresses for which a certificate is valid. NATS ignores its common name."""
    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return []
    # An address that is written as a DNS name matches nothing.
    hosts = [name.lower() for name in names.get_values_for_type(x509.DNSName) if not is_address(name)]
    return [*hosts, *map(str, names.get_values_for_type(x509.IPAddress))]


def hosts_in_der(certificate: bytes) -> list[str]:
    return hosts_in(x509.load_der_x509_certificate(certificate))


def covers(hosts: Sequence[str], host: str) -> bool:
    """Whether a certificate for ``hosts`` is valid for ``host``. A wildcard stands for the first label."""
    host = normal_host(host)
    if is_address(host):
        return host in hosts
    return host in hosts or f"*.{host.partition('.')[2]}" in hosts


def _fault_of(certificate: x509.Certificate, name: str) -> str:
    """Why the dates or the usage of a certificate do not fit. Empty if they do."""
    now = datetime.now(UTC)
    if certificate.not_valid_after_utc <= now:
        return f"{name} expired at {format_time(certificate.not_valid_after_utc)}"
    if certificate.not_valid_before_utc > now:
        return f"{name} is not valid before {format_time(certificate.not_valid_before_utc)}"
    try:
        allowed = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    except x509.ExtensionNotFound:
        return ""  # then any usage is allowed
    if missing := [usage for usage, identifier in USAGES.items() if identifier not in allowed]:
        return f"{name} lacks the extendedKeyUsage {' and '.join(missing)}"
    return ""


def _authority_fault(issuer: x509.Certificate, name: str) -> str:
    try:
        is_authority = issuer.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    except x509.ExtensionNotFound:
        is_authority = issuer.version == x509.Version.v1  # it cannot have extensions
    return "" if is_authority else f"{name} lacks the basicConstraints CA:TRUE"


def _has_issued(issuer: x509.Certificate, certificate: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(issuer)
    except (ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm):
        return False
    return True
