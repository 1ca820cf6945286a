"""Seals, which are the checksums of rows (``specs/row-checksums.md``), and descriptions of damaged rows."""
