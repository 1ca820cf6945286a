"""Measures, completes and mends the database of a store."""
