"""Reads what people type or save: the arguments that commands share, text files, and JSON."""
