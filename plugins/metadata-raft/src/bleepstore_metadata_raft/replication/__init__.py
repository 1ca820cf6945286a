"""Replicates the metadata through either kind of log.

``writer`` proposes commands, and ``follower`` applies the entries to the ``replica``, which is this node's
database. The ``log_*`` modules check the log, place its copies and delete its old entries.
"""
