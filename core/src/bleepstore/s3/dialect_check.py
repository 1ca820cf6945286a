"""Whether a store follows MinIO's rules. ``other_servers/`` has the rules, and imports the authorization."""

from __future__ import annotations

from bleepstore.exchange import Exchange


def follows_minio(x: Exchange) -> bool:
    """Whether the store has the dialect ``minio``."""
    dialect = x.services.dialect
    return dialect is not None and dialect.name == "minio"
