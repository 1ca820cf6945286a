"""Creates a store from a backup, or brings back its missing data. ``targets/restores/`` builds on this."""
