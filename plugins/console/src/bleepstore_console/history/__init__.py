"""Older versions, deleted objects, and folders at an earlier time."""
