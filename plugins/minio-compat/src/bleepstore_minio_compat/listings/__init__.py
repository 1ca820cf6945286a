"""Listings with ``metadata=true``."""
