"""The state of notification targets: what waits for them, and what they have answered.

The answers are in memory that the processes of a server share. One process of a store delivers all
notifications, so it needs no lock. In a cluster, only the node that delivers knows the answers.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass

from bleepstore.exchange import Services
from bleepstore.interprocess.shared_memory import Area, SharedMemory
from bleepstore.upkeep.event_problems import SINK_PREFIX


@dataclass(slots=True, kw_only=True)
class TargetState:
    """What has happened with one target since the start of the server."""

    delivered: int = 0
    refused: int = 0
    """Messages that were skipped, because the target refused them again and again."""
    dropped: int = 0
    """Events that had waited too long."""
    answer: str = ""
    """The last answer: ``accepted``, or the reason of a failure."""
    answered: int | None = None
    """The time of the last answer, in milliseconds since 1970."""
    failing_since: int | None = None
    """The time of the first failure after the last success."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TargetStatus:
    """A configured target."""

    waiting: int
    """Events that it has not accepted yet, and that still have to be compared with the rules of buckets."""
    lag: int
    """Age of the oldest of them, in milliseconds."""
    state: TargetState


async def target_statuses(services: Services) -> Mapping[str, TargetStatus]:
    """The status of each configured target, by name."""
    targets = services.settings.notifications.targets
    if not targets:
        return {}
    backlogs = {one.sink: one for one in await services.metadata.event_backlogs()}
    states = read_states(services)
    now = services.clock()
    statuses = {}
    for name in targets:
        backlog = backlogs.get(f"{SINK_PREFIX}{name}")
        oldest = None if backlog is None else backlog.oldest
        statuses[name] = TargetStatus(
            waiting=0 if backlog is None else backlog.events,
            lag=0 if oldest is None else max(0, now - oldest),
            state=states.get(name) or TargetState(),
        )
    return statuses


def read_states(services: Services) -> Mapping[str, TargetState]:
    """The states by name of the target."""
    return {name: TargetState(**state) for name, state in _area(services).read({}).items()}


def write_state(services: Services, name: str, state: TargetState) -> None:
    area = _area(services)
    area.write({**area.read({}), name: asdict(state)})


class _StoredStates:
    """The states of the targets in shared memory. The instance is in ``Services.shared``."""

    def __init__(self, services: Services) -> None:
        self.area = SharedMemory.of(services).area("notification targets", 512 * 1024)

    async def reset_for_tests(self) -> None:
        self.area.write({})


def _area(services: Services) -> Area:
    if _StoredStates not in services.shared:
        services.shared[_StoredStates] = _StoredStates(services)
    return services.shared[_StoredStates].area
