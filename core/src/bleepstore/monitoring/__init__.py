"""Finds and records the problems of a server, and guards against a wrong clock."""
