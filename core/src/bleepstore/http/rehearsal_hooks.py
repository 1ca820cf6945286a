"""The places in a request that the feature ``rehearsal`` needs, and that no hook of plugins reaches."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, NamedTuple, Protocol

from bleepstore.access import PolicyText
from bleepstore.exchange import Exchange, ExchangeWrapper, Services
from bleepstore.metadata import ObjectEntry, VersionEntry

OPTIONAL_ATTRIBUTES = "x-amz-optional-object-attributes"


class LeniencyHook(Protocol):
    """What the kernel needs of the class ``Leniency`` in the plugin ``rehearsal``."""

    is_on: bool

    def applies_to(self, x: Exchange) -> bool: ...

    def clock_offset(self, x: Exchange, at: int | None) -> int: ...

    def note_key(self, access_key: str) -> None:
        """Gets each access key that IAM creates, changes or deletes, and each that STS issues."""


class RehearsalHooks(NamedTuple):
    """The feature puts it in ``Services.shared`` in ``bleepstore_start``. Other servers have no members."""

    entry: type[Any] | None = None
    """Replaces ``S3Entry``. Unlike a reply observer, it sees requests that still run or get no reply."""
    intercept: ExchangeWrapper | None = None
    """Wraps each authenticated request to S3, IAM and STS before any record is loaded. Unlike an exchange
    wrapper, it gets requests that are denied or name a missing object. It gets a PostObject twice: the second
    time with the key and the signer of its form."""
    intercept_control: ExchangeWrapper | None = None
    """Wraps each authenticated request to S3 Control in the same way."""
    check_replaced_read: Callable[[Exchange], Awaitable[None]] | None = None
    """Gets a GET or a copy that starts again because its object was replaced. Raises S3Error."""
    optional_attributes: (
        Callable[[Exchange, Sequence[ObjectEntry | VersionEntry]], Awaitable[list[str]]] | None
    ) = None
    """Returns XML text for each entry of a listing with the header :data:`OPTIONAL_ATTRIBUTES`."""
    leniency: LeniencyHook | None = None
    """Only a server with ``server.lenient`` has it."""

    @staticmethod
    def of(services: Services) -> RehearsalHooks:
        return services.shared.get(RehearsalHooks) or RehearsalHooks()


class RehearsedPolicy(PolicyText):
    """An entry of ``Identity.limits`` that a test server adds to one request. Its document is empty."""

    compiled: Any
    """The ``Policy`` that decides about the request."""


class RegionalEndpoints:
    """A marker in ``Services.shared``: the region of a signature stands for the endpoint of that region."""


def is_lenient(services: Services) -> bool:
    """Whether tests may now invent names, such as principals, storage classes and ARNs."""
    leniency = RehearsalHooks.of(services).leniency
    return leniency is not None and leniency.is_on


def clock_offset(x: Exchange, at: int | None = None) -> int:
    """The milliseconds by which a test's frozen or moved clock is ahead; 0 unless the server is lenient.

    ``at``: a time of the client, by default the ``X-Amz-Date`` of the request.
    """
    leniency = RehearsalHooks.of(x.services).leniency
    return 0 if leniency is None else leniency.clock_offset(x, at)


def is_secure(x: Exchange) -> bool:
    """Whether a request counts as sent over HTTPS. In a lenient server, one from this machine does."""
    if x.scheme == "https":
        return True
    leniency = RehearsalHooks.of(x.services).leniency
    return leniency is not None and leniency.applies_to(x)
