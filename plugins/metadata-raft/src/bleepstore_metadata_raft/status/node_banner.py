"""The lines that the banner of a server has for a node of a cluster."""

from __future__ import annotations

from bleepstore.settings import Settings

from bleepstore_metadata_raft.membership.node_identity import identity, identity_path
from bleepstore_metadata_raft.replication.stored_node import stored_node
from bleepstore_metadata_raft.settings import ClusterSettings


def banner_lines(settings: Settings) -> list[str]:
    """The lines about this node in the banner.

    The banner is printed by a process that may have no engine, so this reads the node's files.
    """
    cluster: ClusterSettings = settings.sections["cluster"]
    database = settings.sections["metadata.raft"].path
    node = stored_node(database)
    if not node.is_member or not identity_path(database).exists():  # a backup, which is served read-only
        return []
    me = identity(identity_path(database), cluster.node_id)
    # At a first start the other members may enter the log a moment later, so the peers are shown instead.
    peers = f", peers {', '.join(cluster.peers)}" if cluster.peers else ""
    return [
        f"  node        {me.id} at {node.members.get(me.full, cluster.bind_addr)}",
        f"  cluster     store {node.store}{peers}",
    ]
