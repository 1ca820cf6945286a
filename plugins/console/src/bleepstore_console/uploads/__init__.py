"""Uploads by scripts and by forms."""
