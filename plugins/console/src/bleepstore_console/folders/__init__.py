"""Folders of a bucket: their pages, searches, and the actions on their objects."""
