"""The places in a request that the feature ``rehearsal`` needs, and that no hook of plugins reaches."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple

from bleepstore.exchange import Exchange, ExchangeWrapper, Services
from bleepstore.metadata import ObjectEntry, VersionEntry

if TYPE_CHECKING:
    from bleepstore.s3.entry import S3Entry

OPTIONAL_ATTRIBUTES = "x-amz-optional-object-attributes"


class RehearsalHooks(NamedTuple):
    """The feature puts it in ``Services.shared`` in ``bleepstore_start``. Other servers have no members."""

    entry: type[S3Entry] | None = None
    """Replaces the entry. Unlike a reply observer, it sees requests that still run or get no reply."""
    intercept: ExchangeWrapper | None = None
    """Wraps each authenticated request to S3, IAM and STS before any record is loaded. Unlike an exchange
    wrapper, it gets requests that are denied or name a missing object. It gets a PostObject twice: the second
    time with the key and the signer of its form."""
    check_replaced_read: Callable[[Exchange], Awaitable[None]] | None = None
    """Gets a GET or a copy that starts again because its object was replaced. Raises S3Error."""
    optional_attributes: (
        Callable[[Exchange, Sequence[ObjectEntry | VersionEntry]], Awaitable[list[str]]] | None
    ) = None
    """Returns XML text for each entry of a listing with the header :data:`OPTIONAL_ATTRIBUTES`."""
    note_key: Callable[[str], None] | None = None
    """Gets each access key that IAM creates, changes or deletes, and each that STS issues."""

    @staticmethod
    def of(services: Services) -> RehearsalHooks:
        return services.shared.get(RehearsalHooks) or RehearsalHooks()
