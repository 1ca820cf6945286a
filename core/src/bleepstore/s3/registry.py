"""The operations and listings that plugins have added to the S3 API."""

from __future__ import annotations

from collections.abc import Callable, Container, Sequence
from typing import TYPE_CHECKING, NamedTuple

from bleepstore.s3.router import OperationTable

if TYPE_CHECKING:
    from bleepstore.exchange import Operation
    from bleepstore.plugin import ListingSpec


class ThirdParties(NamedTuple):
    """The plugins of third parties that may know a header or a query name which the kernel does not know."""

    operations: Container[str] = ()
    """The names of their operations."""
    have_wrappers: bool = False


class Registry(NamedTuple):
    """The results of hooks, kept in ``Services.shared``. Each function calls its hooks only once."""

    built_in_operations: Callable[[], Sequence[Operation]]
    listings: Callable[[], Sequence[ListingSpec]] = tuple
    third_parties: ThirdParties = ThirdParties()

    def built_in_table(self) -> OperationTable:
        """A table without the operations of third parties."""
        return OperationTable(self.built_in_operations())
