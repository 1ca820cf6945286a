"""Chooses the disk for a new file, and writes the file."""
