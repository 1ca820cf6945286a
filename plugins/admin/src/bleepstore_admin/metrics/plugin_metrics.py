"""Reads the metric sources of plugins. A source that fails is omitted from the page, and is a problem.

Any worker may answer a request for metrics, so the failures of the last request are in shared memory.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from bleepstore.exchange import Services
from bleepstore.interprocess.shared_memory import SharedMemory
from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.metrics import MetricFamily, MetricSource
from bleepstore.monitoring.metric_registry import MetricRegistry

from bleepstore_admin.metrics.counters import FAILING_SOURCES

TIMEOUT = 5.0
"""Seconds after which a source is cancelled. By default Prometheus waits for 10."""
_NAME = re.compile(r"[a-zA-Z_:][a-zA-Z0-9_:]*")
_LABEL = re.compile(r"(?!__)[a-zA-Z_][a-zA-Z0-9_]*")

log = logging.getLogger("bleepstore.monitoring")


class _Invalid(Exception):
    """The text continues "the metrics are omitted: "."""


async def with_plugin_families(
    services: Services, of_kernel: Sequence[MetricFamily], reserved: set[str]
) -> list[MetricFamily]:
    """The families of the kernel and of all sources that work. ``reserved``: further names of samples."""
    sources = services.shared[MetricRegistry].sources()
    tasks = [asyncio.create_task(_read(source, services), name="metrics") for _, source in sources]
    try:
        if tasks:  # unlike a timeout, this does not depend on the sources' reaction to cancellation
            await asyncio.wait(tasks, timeout=TIMEOUT)
    finally:
        late = [task for task in tasks if task.cancel()]
    shown = [*of_kernel]
    owners = dict.fromkeys(reserved | _all_names(of_kernel), "the core")
    failures: dict[str, str] = {}
    for (plugin, _), task in zip(sources, tasks, strict=True):
        try:
            if task in late:
                raise _Invalid(f"its source did not finish within {TIMEOUT:g} s")
            families = task.result()
            owners = _with_names(owners, families, f"plugin {plugin}")
            shown += families
        except (MetadataBusy, MetadataUnavailable):
            continue  # that is a problem of its own
        except (Exception, asyncio.CancelledError) as error:
            log.debug("metrics of plugin %s are omitted", plugin, exc_info=True)
            # Only the type, because the message of a plugin's error can contain a secret.
            reason = str(error) if isinstance(error, _Invalid) else f"it raised {type(error).__name__}"
            failures.setdefault(plugin, reason)
    area = SharedMemory.of(services).area(FAILING_SOURCES)
    with area.locked():
        area.write(failures)
    return shown


def sample_names(family: MetricFamily) -> set[str]:
    """The names that a family occupies in the formats of Prometheus and OpenMetrics."""
    if family.kind != "counter":
        return {family.name}
    return {family.name.removesuffix("_total") + suffix for suffix in ("", "_total", "_created")}


def _all_names(families: Iterable[MetricFamily]) -> set[str]:
    return {name for family in families for name in sample_names(family)}


def _with_names(owners: Mapping[str, str], families: Sequence[MetricFamily], owner: str) -> dict[str, str]:
    """The owner of each name, with those of ``families``. Raises _Invalid if one of them is taken."""
    extended = dict(owners)
    for family in families:
        for name in sorted(sample_names(family)):
            if name in extended:
                raise _Invalid(f"its metric {family.name} clashes with a metric of {extended[name]}")
            extended[name] = owner
    return extended


async def _read(source: MetricSource, services: Services) -> Sequence[MetricFamily]:
    return [_checked(family) for family in await source(services)]


def _checked(family: object) -> MetricFamily:
    """A copy that can be formatted. Prometheus would reject the whole page for one invalid line."""
    if not isinstance(family, MetricFamily):
        raise _Invalid(f"it returned a {type(family).__name__}, which is not a MetricFamily")
    name = family.name
    labels = family.labels
    if not (_is_text(name) and _NAME.fullmatch(name.removesuffix("_total"))):
        raise _Invalid(f"{name!r:.100} is not a valid metric name")
    if family.kind not in ("counter", "gauge") or not _is_text(family.help):
        raise _Invalid(f"the kind or the help of {name} is not valid")
    if not (_are_texts(labels, len(set(labels))) and all(map(_LABEL.fullmatch, labels))):
        raise _Invalid(f"the labels of {name} are not valid")
    samples: dict[tuple[str, ...], float] = {}
    for values, number in family.samples:
        if not (_are_texts(values, len(labels)) and isinstance(number, int | float)):
            raise _Invalid(f"a sample of {name} does not have a string for each label, and a number")
        if tuple(values) in samples:
            raise _Invalid(f"two samples of {name} have the same labels")
        samples[tuple(values)] = float(number)
    return replace(family, samples=[*samples.items()])


def _are_texts(values: Sequence[object], count: int) -> bool:
    return not isinstance(values, str) and len(values) == count and all(map(_is_text, values))


def _is_text(value: object) -> bool:
    return isinstance(value, str) and (value.isascii() or value.encode(errors="replace").decode() == value)
