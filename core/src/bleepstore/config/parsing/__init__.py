"""Parses YAML and TOML, converts values to the types of their settings, and locates mistakes."""
