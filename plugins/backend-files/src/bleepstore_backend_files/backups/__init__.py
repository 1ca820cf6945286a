"""A folder as the target of encrypted backups at a ``file://`` URL."""
