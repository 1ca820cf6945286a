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
        "Database with this node's copy of the metadata. Its copy of the log is stored next to it.",
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class TlsSettings:
    """Section ``cluster.tls``."""

    certificate: Path | None = setting(
        None, "PEM file with the certificate of this node and all certificates that it trusts. Enables TLS."
    )
    key: Path | None = setting(None, "PEM file with the private key of this node.")
    log: bool = setting(
        False,
        "Also encrypt the log, which contains keys and small objects. The certificate must then name this "
        "node, and allow the use by servers and clients. Change it on all nodes at once.",
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterSettings:
    """Section ``cluster``. It is equal on all nodes, except for address, name, weight and zone."""

    bind_addr: str = setting(
        "",
        "host:port at which other nodes reach this one, by internal HTTP. The log uses the next two ports. "
        "Without a host it listens on all addresses, and others use the address from which it reaches its "
        "peers.",
    )
    peers: tuple[str, ...] = setting((), "host:port of the other nodes. May include this node.")
    discovery: Literal["static", "dns", "gossip"] = setting(
        "static",
        "'static': peers contains all nodes with which the cluster starts. 'dns': it contains host names "
        "with several addresses. 'gossip': it contains some of the nodes, of which one must answer.",
    )
    node_id: str = setting(
        "", "Name of this node for operators. Default: the host name and six digits, chosen once."
    )
    weight: int = setting(
        1,
        "Share of the files that this node holds, relative to the weights of the other nodes, such as the "
        "size of its disks in TB. A whole number from 1 to 1000000.",
    )
    zone: str = setting(
        "",
        "Name for the nodes that can fail together with this one, such as a rack. The copies of a file go to "
        "different zones. Default: the node is a zone of its own.",
    )
    secret: Secret = setting(
        lambda: Secret(""), "Shared secret of all nodes, with which they authenticate to each other."
    )
    log: Literal["nats", "postgres"] = setting(
        "nats", "'nats': each node runs a NATS server. 'postgres': a table in your PostgreSQL database."
    )
    dsn: Secret = setting(
        lambda: Secret(""), "postgresql://user:password@host/database, if log is 'postgres'."
    )
    tls: TlsSettings = setting(TlsSettings, "TLS between nodes.")
    consistency: Literal["eventual", "strong"] = setting(
        "eventual",
        "'strong': every read returns all writes that any node has acknowledged. With 'eventual', a request "
        "can ask for this with the header x-bleepstore-consistency: strong.",
    )
    cut_off: Literal["refuse", "answer"] = setting(
        "refuse",
        "A node without contact to the others for 15 seconds still returns the objects that it has. "
        "'refuse': if something seems to be missing, it answers 503, and it is not ready. 'answer': it "
        "answers all reads from its copy and stays ready.",
    )
    log_bytes: int = setting(
        1024 * 1024 * 1024,
        "Bytes of the log that are kept for nodes that are down. A node that needs older entries copies the "
        "metadata of another node.",
    )
    heal_after: Duration | Literal["off"] = setting(
        Duration(30 * Duration.UNITS["m"]),
        "Time for which a node may be out of service before the other nodes replace its copies of files. "
        "'off': they do this only after the node was removed.",
    )
    inline_limit: int = setting(
        16 * 1024, "Objects up to this size in bytes are stored in the log with their metadata. 0: none."
    )

    def __post_init__(self) -> None:
        """Check ``weight``, ``heal_after`` and ``zone``. Raises ValueError."""
        if not 1 <= self.weight <= MAX_WEIGHT:
            hint = "; to empty a node, run `bleepstore cluster drain`" if self.weight == 0 else ""
            raise ValueError(f"weight: expected 1 to {MAX_WEIGHT}, found {self.weight}{hint}")
        if self.heal_after == 0:
            # It could mean "never" as well as "at once".
            raise ValueError('heal_after: expected a time above 0 or "off", found 0')
        if self.zone and ZONE.fullmatch(self.zone) is None:
            raise ValueError(
                "zone: expected at most 63 letters, digits and ._- that begin with a letter or digit, such "
                f"as rack-1, found {self.zone!r}"
            )
