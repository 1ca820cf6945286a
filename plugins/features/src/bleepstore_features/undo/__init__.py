"""Undo: shows the objects of a bucket at an earlier time, and restores that time or a snapshot."""
