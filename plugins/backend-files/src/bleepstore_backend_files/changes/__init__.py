"""Writes and renames objects, and creates and removes buckets. ``folder.py`` deletes objects."""
