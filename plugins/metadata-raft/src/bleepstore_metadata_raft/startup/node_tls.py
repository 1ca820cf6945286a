"""The certificate with which a node answers others: that of ``cluster.tls``, or one that it issues itself."""

from __future__ import annotations

import asyncio
import socket
import ssl
from dataclasses import dataclass
from pathlib import Path

from bleepstore.settings import ConfigError
from bleepstore.storage.disk_files import write_file

from bleepstore_metadata_raft.log.nats.nats_tls import NatsTls
from bleepstore_metadata_raft.network.derived_certificates import issue
from bleepstore_metadata_raft.network.internal_http.tls import check_files, server_context
from bleepstore_metadata_raft.network.nats_certificate import NodeCertificate
from bleepstore_metadata_raft.network.node_discovery import resolve, split_address
from bleepstore_metadata_raft.network.node_hosts import normal_host
from bleepstore_metadata_raft.settings import ClusterSettings, TlsSettings

MAY_JOIN = " To join a cluster whose log is not encrypted, set cluster.encrypt: false instead."


@dataclass(frozen=True, slots=True)
class NodeTls:
    """Only the process with the writer role has it. ``None`` stands for plain text, or for no NATS."""

    http: ssl.SSLContext | None
    """For the server of internal HTTP."""
    nats: NatsTls | None


def certificate_path(database: Path) -> Path:
    """The file with the certificate that a node has issued for itself, and with its key."""
    return database.with_name(f"{database.name}-tls.pem")


async def load_tls(cluster: ClusterSettings, database: Path, address: str, *, is_encrypted: bool) -> NodeTls:
    """Load or issue the certificate of the node at ``address``. Raises ConfigError, OSError."""
    files = cluster.tls
    if not is_encrypted:
        return NodeTls(server_context(files), None)

    check_files(files)
    if files.certificate is None:
        files = await _issue(cluster, database, address)
    http = server_context(files)
    if cluster.log != "nats":
        return NodeTls(http, None)

    if cluster.tls.certificate is None:
        own_host = normal_host(split_address(address)[0])
    else:
        own_host = await asyncio.to_thread(_certified_host, cluster)
    return NodeTls(http, NatsTls(files, own_host, is_derived=cluster.tls.certificate is None))


async def _issue(cluster: ClusterSettings, database: Path, address: str) -> TlsSettings:
    # NATS verifies the host that it dials. Any peer's name may lead here, for example through a forwarded
    # port, and naming them all gives nothing away: each node could issue any certificate.
    hosts = [split_address(one)[0] for one in (address, *cluster.peers)]
    # With DNS discovery, the other nodes dial addresses even if this one advertises a name.
    hosts += await resolve(address)
    # ``cluster.peers`` may list only the other nodes, which probably dial this one by one of these names.
    hosts += [cluster.node_id, socket.gethostname()]
    path = certificate_path(database)
    path.unlink(missing_ok=True)  # on a full disk, the new file needs the space of the old one
    write_file(path, issue(cluster.secret.reveal(), hosts), durable=False)
    return TlsSettings(certificate=path, key=path)


def _certified_host(cluster: ClusterSettings) -> str:
    """The host under which NATS can verify the operator's certificate. It may block. Raises ConfigError."""
    assert cluster.tls.certificate is not None
    assert cluster.tls.key is not None
    certificate = NodeCertificate(cluster, cluster.tls.certificate, cluster.tls.key)
    try:
        certificate.check()
    except ConfigError as error:
        if cluster.demands_encryption:
            raise
        raise ConfigError(f"{error}.{MAY_JOIN}") from error
    return certificate.own_host()
