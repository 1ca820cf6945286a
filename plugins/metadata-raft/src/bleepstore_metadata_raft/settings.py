"""The sections ``cluster`` and ``metadata.raft`` of the configuration."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from bleepstore.secret import Secret
from bleepstore.settings import Duration, setting

MAX_WEIGHT = 1_000_000
ZONE = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")


@dataclass(frozen=True, slots=True, kw_only=True)
class RaftSettings:
    """Section ``metadata.raft``."""

    path: Path = setting(
        Path("bleepstore-data/metadata.db"),
        "Database with this node's copy of the metadata. Its copy of the Raft log is stored next to it.",
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class TlsSettings:
    """Section ``cluster.tls``."""

    certificate: Path | None = setting(
        None,
        "PEM file with this node's certificate and all certificates that it trusts. By default, the nodes "
        "derive their certificates from cluster.secret.",
    )
    key: Path | None = setting(None, "PEM file with this node's private key.")
    log: bool = setting(False, "true has the same effect as cluster.encrypt: true.")


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterSettings:
    """Section ``cluster``. It is equal on all nodes, except for address, name, weight and zone."""

    bind_addr: str = setting(
        "",
        "host:port at which other nodes reach this node over internal HTTP. The Raft log uses the next two "
        "ports. If the host is omitted, the node listens on all addresses and advertises the address from "
        "which it reaches its peers.",
    )
    peers: tuple[str, ...] = setting((), "host:port of the other nodes. May include this node.")
    discovery: Literal["static", "dns", "gossip"] = setting(
        "static",
        "'static': peers lists all of the cluster's initial nodes. 'dns': peers lists host names that "
        "resolve to several addresses. 'gossip': peers lists some of the nodes, at least one of which must "
        "be reachable.",
    )
    node_id: str = setting(
        "", "Name of this node, shown to operators. Defaults to the host name plus six digits, chosen once."
    )
    pod_name: str = setting(
        "",
        "Name of this node's pod in a Kubernetes StatefulSet. Unless discovery is 'static', an empty node "
        "then helps to create a new store only if the name ends with -0, -1 or -2. Other pods wait until "
        "they find a store.",
    )
    weight: int = setting(
        1,
        "Share of the files that this node holds, relative to the weights of the other nodes, such as the "
        "size of its disks in TB. A whole number from 1 to 1000000.",
    )
    zone: str = setting(
        "",
        "Name shared by nodes that can fail together, such as a rack. Copies of a file are placed in "
        "different zones. By default, each node is its own zone.",
    )
    secret: Secret = setting(
        lambda: Secret(""),
        "Shared secret with which the nodes authenticate each other and encrypt their traffic. It must be "
        "long and random.",
    )
    encrypt: bool | None = setting(
        None,
        "Whether all traffic between nodes is encrypted. By default, a member keeps its mode, and new nodes "
        "and commands encrypt. true: encrypt an existing cluster; set it on all nodes at the same time. "
        "false: let a new node or a command connect to an unencrypted cluster.",
    )
    log: Literal["nats", "postgres"] = setting(
        "nats",
        "Where the Raft log is stored. 'nats': each node runs a NATS server. 'postgres': a table in your "
        "PostgreSQL database.",
    )
    dsn: Secret = setting(
        lambda: Secret(""), "postgresql://user:password@host/database, if log is 'postgres'."
    )
    tls: TlsSettings = setting(TlsSettings, "Your own certificates for the traffic between nodes.")
    consistency: Literal["eventual", "strong"] = setting(
        "eventual",
        "'strong': every read reflects all writes that any node has acknowledged. With 'eventual', a request "
        "can ask for strong consistency with the header x-bleepstore-consistency: strong.",
    )
    cut_off: Literal["refuse", "answer"] = setting(
        "refuse",
        "How a node behaves after 15 seconds without contact with the others. 'refuse': report not ready, "
        "return 503 to all clients except root, and to root if something appears to be missing. 'answer': "
        "serve all reads from the local copy, even with revoked keys, and stay ready once the node has "
        "caught up after its start.",
    )
    log_bytes: int = setting(
        1024 * 1024 * 1024,
        "Bytes of Raft log to retain for nodes that are down. A node that needs older entries copies the "
        "metadata from another node.",
    )
    heal_after: Duration | Literal["off"] = setting(
        Duration(30 * Duration.UNITS["m"]),
        "How long a node may be out of service before the other nodes replace its file copies. 'off': "
        "replace them only after the node is removed.",
    )
    inline_limit: int = setting(
        16 * 1024,
        "Objects up to this size in bytes are stored in the Raft log with their metadata. 0 disables this.",
    )

    @property
    def demands_encryption(self) -> bool:
        """Whether even a member of an unencrypted cluster must encrypt."""
        return bool(self.encrypt) or self.tls.log

    def __post_init__(self) -> None:
        """Check ``encrypt``, ``weight``, ``heal_after`` and ``zone``. Raises ValueError."""
        if self.encrypt is False and self.tls.log:
            raise ValueError("encrypt: is false, but cluster.tls.log is true; remove one of them")
        if not 1 <= self.weight <= MAX_WEIGHT:
            hint = "; to empty a node, run `bleepstore cluster drain`" if self.weight == 0 else ""
            raise ValueError(f"weight: expected 1 to {MAX_WEIGHT}, found {self.weight}{hint}")
        if self.heal_after == 0:
            # It could mean "never" as well as "at once".
            raise ValueError('heal_after: expected a duration above 0 or "off", found 0')
        if self.zone and ZONE.fullmatch(self.zone) is None:
            raise ValueError(
                "zone: expected at most 63 letters, digits and ._- that begin with a letter or digit, such "
                f"as rack-1, found {self.zone!r}"
            )
