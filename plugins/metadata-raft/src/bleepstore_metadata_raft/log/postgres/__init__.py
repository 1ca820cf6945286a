"""The log as a table of PostgreSQL. Begin with ``postgres_log``."""
