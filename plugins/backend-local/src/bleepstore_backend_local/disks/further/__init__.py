"""The use of one further disk, which may be missing or hang: its threads, readers and watchdog."""
