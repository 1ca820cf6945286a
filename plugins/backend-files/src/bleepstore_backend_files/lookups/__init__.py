"""Finds files and their changes: batched and cached lookups, scans, and watching."""
