"""The checksums of rows (``specs/row-checksums.md``), and descriptions of damaged rows."""
