"""Downloads a backup from a target, for ``restore``, ``export`` and ``salvage``."""
