"""Lengths of time in milliseconds, the unit of ``services.clock()``, of stored times and of ``Duration``."""

MINUTE = 60 * 1000
HOUR = 60 * MINUTE
DAY = 24 * HOUR

_NAMES = {DAY: "day", HOUR: "hour", MINUTE: "minute", 1000: "second"}


def seconds_in_words(seconds: float) -> str:
    """Format seconds for a sentence, in their two largest units: ``3 days 4 hours``, ``1 day``.

    ``terminal.format_duration`` has the short form for tables.
    """
    rest = int(seconds) * 1000
    units = [unit for unit in _NAMES if unit <= rest]
    parts = []
    for unit in units[:2]:
        count, rest = divmod(rest, unit)
        if count:
            ending = "" if count == 1 else "s"
            parts.append(f"{count} {_NAMES[unit]}{ending}")
    return " ".join(parts) or "0 seconds"
