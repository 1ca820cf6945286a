"""The calls that plugins have added to the admin API."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from bleepstore.admin_calls import CallSpec


class CallRegistry(NamedTuple):
    """The admin calls of all plugins, in ``Services.shared``. The hooks run once, at the first use."""

    calls: Callable[[], Sequence[CallSpec]]


class FirstCalls(NamedTuple):
    """Calls that monitors repeat, and that should not import all other calls. In ``Services.shared``."""

    load: Callable[[], Sequence[CallSpec]]
