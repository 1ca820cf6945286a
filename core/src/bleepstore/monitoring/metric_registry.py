"""The sources of metrics that plugins have added."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from bleepstore.metrics import MetricSource


class MetricRegistry(NamedTuple):
    """It is in ``Services.shared``. The function calls the hooks once, at its first call."""

    sources: Callable[[], Sequence[tuple[str, MetricSource]]]
    """Each has the name of its plugin. The built-in sources come first."""
    third_parties: Mapping[str, tuple[int, int]]
    """The ``requires_api`` of each plugin with sources that is not built in."""
