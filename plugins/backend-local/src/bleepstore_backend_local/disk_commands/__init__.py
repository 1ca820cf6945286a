"""``bleepstore disks`` and its actions, with or without a running server. See ``docs/operate/disks.md``."""
