"""Combines the runs of a case on a server into one result."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from statistics import median

from load import Load

LEAST_CPU = 0.03
"""Minimum CPU time for a result, in seconds, because the system counts hundredths."""
LEAST_DOWNLOAD = 1_000_000
"""A server that sent fewer bytes has sent only headers."""
PEERS = ("minio", "seaweedfs")
"""The servers with which requests of SDKs are compared."""


@dataclass
class Run:
    """One run of a case on a server."""

    case: str
    server: str
    round: int
    load: Load
    server_cpu: float | None
    """CPU time of the server and its children in seconds. ``None`` for servers on other machines."""
    peak: int
    """Maximum resident memory of the server during the run, in bytes."""
    size: int | None = None
    """Size of the objects in bytes, if the result is a throughput in MB/s."""
    disk_bytes: int | None = None
    """Bytes that the server read from the disk, and not from the page cache."""


@dataclass
class Figure:
    """The result of a case on a server, for one cell of a table."""

    case: str
    server: str
    value: float
    unit: str
    """``/s`` and ``MB/s`` (more is better), or ``ms``, ``s`` and ``MiB`` (less is better)."""
    cpu: float | None = None
    """CPU time of the server per request, in microseconds."""
    busy: float | None = None
    """Share of all CPU cores that the server used."""
    generator: float | None = None
    """Share of all CPU cores that the load generator used."""
    errors: int = 0
    told: str = ""
    spread: tuple[float, float] | None = None
    """Lowest and highest value of the rounds."""
    latency: dict[str, float] = field(default_factory=dict)
    """Latency in milliseconds by percentile: the mean of the rounds, and the highest ``max``."""
    peak: float = 0.0
    """Maximum resident memory in MiB."""
    requests: int | None = None
    """Number of successful requests in all rounds."""
    cpu_spread: tuple[float, float] | None = None
    """Lowest and highest ``cpu`` of the rounds."""
    from_disk: float | None = None
    """The bytes that the server read from the disk, divided by the bytes that it sent."""

    @property
    def more_is_better(self) -> bool:
        return self.unit.endswith("/s")

    def ahead(self, other: Figure) -> float | None:
        """The ratio of this result to ``other``. Above 1, this one is better."""
        mine, theirs = (self, other) if self.more_is_better else (other, self)
        return mine.value / theirs.value if theirs.value else None


def best_peer(figures: Iterable[Figure], case: str) -> Figure | None:
    """The highest throughput of PEERS for a case."""
    results = [
        figure for figure in figures if figure.case == case and figure.server in PEERS and figure.value
    ]
    return max(results, key=lambda figure: figure.value, default=None)


def taken_together(runs: Iterable[Run], cpus: int, *, medians: bool = False) -> list[Figure]:
    """Return a result for each case and server, in the order of their first runs."""
    groups: dict[tuple[str, str], list[Run]] = {}
    for run in runs:
        groups.setdefault((run.case, run.server), []).append(run)
    return [(_median_figure if medians else _figure)(group, cpus) for group in groups.values()]


def _median_figure(runs: Sequence[Run], cpus: int) -> Figure:
    rounds = [_figure([run], cpus) for run in runs]
    costs = [figure.cpu for figure in rounds if figure.cpu is not None]
    sent = sum(run.load.bytes for run in runs)
    is_download = sent >= LEAST_DOWNLOAD and runs[0].disk_bytes is not None
    return replace(
        _figure(runs, cpus),
        value=median(figure.value for figure in rounds),
        cpu=median(costs) if costs else None,
        cpu_spread=(min(costs), max(costs)) if costs else None,
        from_disk=sum(run.disk_bytes or 0 for run in runs) / sent if is_download else None,
    )


def _figure(runs: Sequence[Run], cpus: int) -> Figure:
    requests = sum(run.load.requests for run in runs)
    seconds = sum(run.load.seconds for run in runs)
    size = runs[0].size
    scale = size / 1e6 if size else 1.0
    each = [scale * run.load.requests / run.load.seconds for run in runs if run.load.seconds]
    costs = [run.server_cpu for run in runs]
    cpu = None if any(cost is None for cost in costs) else sum(cost or 0.0 for cost in costs)
    names = runs[0].load.latency
    return Figure(
        case=runs[0].case,
        server=runs[0].server,
        value=scale * requests / seconds if seconds else 0.0,
        unit="MB/s" if size else "/s",
        cpu=1e6 * cpu / requests if cpu is not None and cpu >= LEAST_CPU and requests else None,
        busy=cpu / seconds / cpus if cpu is not None and seconds else None,
        generator=sum(run.load.generator_cpu for run in runs) / seconds / cpus if seconds else None,
        errors=sum(run.load.errors for run in runs),
        told=next((run.load.told for run in runs if run.load.told), ""),
        spread=(min(each), max(each)) if each else None,
        latency={
            name: (max if name == "max" else _mean)([run.load.latency.get(name, 0.0) for run in runs])
            for name in names
        },
        peak=max(run.peak for run in runs) / 1024**2,
        requests=requests,
    )


def _mean(values: Sequence[float]) -> float:
    return sum(values) / len(values)
