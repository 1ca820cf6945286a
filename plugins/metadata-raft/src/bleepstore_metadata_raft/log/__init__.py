"""The replicated log: its contract, its entries, and its two kinds, ``nats/`` and ``postgres/``."""
