"""The problems that ``bleepstore status`` reports for a node. Those of files are in ``files/reports/``."""
