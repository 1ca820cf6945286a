"""The contributions of all plugins, for the parts of the core that serve them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from bleepstore.admin_calls import CallSpec
    from bleepstore.exchange import Operation
    from bleepstore.metrics import MetricSource
    from bleepstore.plugin import ListingSpec


class Registry(NamedTuple):
    """It is in ``Services.shared``. Each function calls its hooks once, at its first call."""

    built_in_operations: Callable[[], Sequence[Operation]]
    admin_calls: Callable[[], Sequence[CallSpec]]
    metrics: Callable[[], Sequence[tuple[str, MetricSource]]]
    """Each with the name of its plugin, those of the core first."""
    listings: Callable[[], Sequence[ListingSpec]] = tuple
