"""Keeps copies of the files of objects on several nodes.

Begin with ``spread_backend``, the storage backend of a node. ``placement`` chooses the nodes for a blob,
``spread_blob`` writes it to them, and ``spread_reader`` reads it. ``repair/`` restores missing copies.
"""
