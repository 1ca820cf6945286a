"""The members of the cluster: their identities, weights and zones, and which of them are in service."""
