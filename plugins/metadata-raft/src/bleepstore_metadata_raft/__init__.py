"""Clusters: several BleepStore nodes that form one store.

``plugin`` has the hooks, and ``engine`` joins the parts. Each folder imports only those after it:

- ``cli/``: the actions of ``bleepstore cluster``.
- ``files/``: the copies of object data on several nodes.
- ``problems/``: what is wrong with a node and how to fix it, for ``bleepstore status``.
- ``startup/``: founds or joins a store, and recovers from a damaged database or log.
- ``status/``: the facts that nodes report to each other and to ``bleepstore cluster status``.
- ``replication/``: writes commands to the log, and applies its entries to the node's database.
- ``log/``: stores the entries, in NATS or PostgreSQL.
- ``network/``: addresses, certificates, and HTTP between nodes.
- ``membership/``: the members, and which of them are in service.
"""
