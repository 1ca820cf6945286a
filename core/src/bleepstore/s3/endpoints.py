"""How a feature answers requests that are not rows of the table of S3 operations."""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from typing import NamedTuple

from bleepstore.errors import S3Error
from bleepstore.exchange import (
    AddressResolver,
    Exchange,
    ExchangeWrapper,
    Handler,
    Operation,
    Reply,
    Services,
)
from bleepstore.http.reply_writer import ReplyWriter
from bleepstore.metadata import ObjectEntry, VersionEntry

OPTIONAL_ATTRIBUTES = "x-amz-optional-object-attributes"


class HostEndpoint(AddressResolver):
    """A resolver that also answers the requests to its hosts. It comes before all other resolvers."""

    @abstractmethod
    def in_front_of(self, pipeline: Handler, services: Services) -> Handler:
        """The handler of all requests. It passes those to other hosts on to ``pipeline``."""


class DomainPipelines(NamedTuple):
    """The pipelines to which a :class:`DomainEndpoint` can pass a request."""

    in_domain: Handler
    """For it, ``BUCKET.DOMAIN`` names a bucket."""
    without_endpoint: Handler
    """It answers as a server without the endpoint does."""


class DomainEndpoint(AddressResolver):
    """Answers the requests to all hosts below a domain. It comes after all other resolvers.

    Unlike a :class:`HostEndpoint`, it is not called for requests to other hosts.
    """

    def __init__(self, domain: str, answer: Callable[[Exchange, DomainPipelines], Awaitable[Reply]]) -> None:
        self.domain = domain
        self.answer = answer

    def resolve(self, host: str, raw_path: str) -> None:
        return None


class OptionalAttributes(NamedTuple):
    """In ``Services.shared``: answers the header :data:`OPTIONAL_ATTRIBUTES`, which is otherwise ignored."""

    elements: Callable[[Exchange, Sequence[ObjectEntry | VersionEntry]], Awaitable[list[str]]]
    """XML text for each entry of a listing."""


class ReplacedReadCheck(NamedTuple):
    """In ``Services.shared``: gets a GET or a copy that starts again because its object was replaced.

    Exchange wrappers have seen only the first object.
    """

    check: Callable[[Exchange], Awaitable[None]]
    """Raises S3Error."""


async def check_replaced_read(x: Exchange) -> None:
    if shared := x.services.shared.get(ReplacedReadCheck):
        await shared.check(x)


class ControlRow(NamedTuple):
    """An operation of S3 Control."""

    path: re.Pattern[str]
    """The decoded path below ``/v20180820/``. Its group ``bucket`` is the name of the bucket."""
    operation: Operation
    authorize: Callable[[Exchange], Awaitable[None]]
    """Raises S3Error."""


class ControlRows(list[Callable[[], Iterable[ControlRow]]]):
    """In ``Services.shared``: sources of further rows, called if no row of the kernel matches."""


class Interceptors(list[ExchangeWrapper]):
    """In ``Services.shared``: wrappers that get each authenticated request before any record is loaded.

    Unlike exchange wrappers, they also get requests that are denied or name a missing object. Add them in
    ``bleepstore_start``. They also get the calls of IAM and STS. They get a PostObject twice: the second time
    with the key and the signer of its form.
    """

    async def around(self, handler: Handler, x: Exchange) -> Reply:
        """Call a handler inside the wrappers. The first is the outermost."""
        for wrapper in reversed(self):
            handler = partial(_call, wrapper, handler)
        return await handler(x)


def _call(wrapper: ExchangeWrapper, handler: Handler, x: Exchange) -> Awaitable[Reply]:
    return wrapper(x, handler)


class RequestWatcher(ABC):
    """In ``Services.shared``: follows each request. Set it in ``bleepstore_start``.

    Unlike reply observers, it also gets requests that still run or that end without a reply.
    """

    @abstractmethod
    def arrived(self, x: Exchange, writer: ReplyWriter) -> None:
        """Called when ``x`` has its headers. A request with malformed headers gets only the other calls."""

    @abstractmethod
    def refused(self, x: Exchange, error: S3Error) -> None:
        """Called before ``error`` is sent."""

    @abstractmethod
    def ended(self, x: Exchange, *, whole: bool) -> None:
        """``whole``: whether the reply was sent completely."""
