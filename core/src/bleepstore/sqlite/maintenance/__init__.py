"""Measures, completes and repairs the database of a store."""
