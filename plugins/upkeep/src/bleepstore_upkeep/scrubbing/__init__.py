"""Reads and verifies all stored data: in the background, and with the command ``scrub``."""
