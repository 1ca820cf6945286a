"""The metrics of lifecycle rules."""

from bleepstore.exchange import Services
from bleepstore.metrics import MetricFamily, SharedCounter

ACTIONS = SharedCounter(
    name="bleepstore_lifecycle_actions", help="Actions performed by lifecycle rules.", labels=["action"]
)


async def families(services: Services) -> list[MetricFamily]:
    return [ACTIONS.family(services)]
