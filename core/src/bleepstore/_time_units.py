"""Lengths of time in milliseconds, the unit of ``services.clock()``, of stored times and of ``Duration``."""

MINUTE = 60 * 1000
HOUR = 60 * MINUTE
DAY = 24 * HOUR
