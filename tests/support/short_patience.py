"""A prelude for servers: failing work is a problem after one second, and is tried again sooner."""

IMPATIENT = """
from bleepstore.monitoring import failing_work
from bleepstore_features.notifications import delivery
failing_work.GRACE_PERIOD, failing_work.SAVE_INTERVAL, failing_work.MIN_HOLD = 1.0, 0.05, 2.0
delivery.DELAYS, delivery.REFUSED_DELAYS = (0.05, 0.2), (0.001, 0.01)
"""
PATIENT = IMPATIENT + "failing_work.GRACE_PERIOD = 3600.0\n"
"""A prelude for a server that must know a problem from the previous server."""
