"""The metrics of access logs."""

from bleepstore.exchange import Services
from bleepstore.metrics import MetricFamily, SharedCounter

DROPPED_LINES = SharedCounter(
    name="bleepstore_dropped_log_lines",
    help="Access log lines that could not be written to their bucket.",
)


async def families(services: Services) -> list[MetricFamily]:
    return [DROPPED_LINES.family(services)]
