"""One file: its state, bytes, extended attributes, permissions and spelling."""
