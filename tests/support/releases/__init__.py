"""The archives and the code of earlier releases."""
