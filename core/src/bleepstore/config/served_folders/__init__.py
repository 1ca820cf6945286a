"""Checks the settings of a served folder: its place, its layout, and the files that it must not expose."""
