"""The admin calls, the trace, metrics and alerts, with their commands."""
