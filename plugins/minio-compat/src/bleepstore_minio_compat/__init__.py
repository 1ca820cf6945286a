"""What users of MinIO expect: its command line, ``mc admin``, listening for events, and its volumes."""

SOURCE = "bleepstore server"
"""The source of the settings for which the command ``server`` has its own defaults."""
FOLDERS = "buckets of folders"
"""The command ``server`` records its data directory under this name in ``Settings.sources``."""
