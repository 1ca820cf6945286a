"""HTTP between nodes, signed with ``cluster.secret``."""
