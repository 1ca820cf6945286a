"""The state of a node and of the cluster, for commands, health checks and other nodes."""
