"""Reads the configuration from files, environment variables and options. Begin with ``loader``."""
