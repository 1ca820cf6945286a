"""Connections between nodes: their addresses, ports and certificates, and the internal HTTP."""
