"""The results of a load generator."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

PERCENTILES = (50.0, 95.0, 99.0, 99.9)


@dataclass
class Load:
    """The results of one run."""

    requests: int
    """Number of responses with a status below 400. ``clients.py`` also excludes redirects."""
    seconds: float
    bytes: int
    """Received bytes, including headers."""
    errors: int
    """Number of other responses, closed connections and timeouts."""
    generator_cpu: float
    """CPU time of the generator in seconds."""
    latency: dict[str, float] = field(default_factory=dict)
    """Latency in milliseconds by percentile, and ``max``."""
    told: str = ""
    """The text of the first error, if the generator provides it."""


def combined(loads: Sequence[Load]) -> Load:
    """Return the sum of consecutive runs, without their latencies."""
    return Load(
        requests=sum(load.requests for load in loads),
        seconds=sum(load.seconds for load in loads),
        bytes=sum(load.bytes for load in loads),
        errors=sum(load.errors for load in loads),
        generator_cpu=sum(load.generator_cpu for load in loads),
        told=next((load.told for load in loads if load.told), ""),
    )


def percentiles(seconds: Sequence[float]) -> dict[str, float]:
    """Return the percentiles of latencies in milliseconds."""
    ordered = sorted(seconds)
    if not ordered:
        return {}
    found = {f"{p:g}": 1e3 * ordered[min(len(ordered) - 1, int(len(ordered) * p / 100))] for p in PERCENTILES}
    return {**found, "max": 1e3 * ordered[-1]}
