"""The sources of metrics that plugins have added."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple

from bleepstore.metrics import SharedCounter

if TYPE_CHECKING:
    from bleepstore.metrics import MetricSource

DAMAGED_READS = SharedCounter(name="bleepstore_damaged_reads", help="Reads that found damaged data.")


class MetricRegistry(NamedTuple):
    """The sources of metrics, in ``Services.shared``. The first call of ``sources`` runs the hooks."""

    sources: Callable[[], Sequence[tuple[str, MetricSource]]]
    """Each has the name of its plugin. The built-in sources come first."""
