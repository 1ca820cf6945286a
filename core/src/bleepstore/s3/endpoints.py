"""The parts of APIs that features implement: websites, the jobs of S3 Control, and Tigris's headers."""

from __future__ import annotations

import re
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Iterable, Mapping, Set
from typing import NamedTuple

from bleepstore.exchange import AddressResolver, Exchange, Handler, Operation, Services


class WebsiteApi(AddressResolver):
    """A result of ``bleepstore_address_resolvers``. Only the hosts of websites reach it (``app.routing``)."""

    has_local_hosts: bool
    """Whether ``BUCKET.s3-website.localhost`` can be a website."""

    @abstractmethod
    async def takes(self, x: Exchange) -> bool:
        """Whether a request to such a host is for the website, and not for another API. Raises S3Error."""

    @abstractmethod
    def handler(self, services: Services, pipeline: Handler) -> Handler:
        """The handler of all websites. ``pipeline`` answers S3 requests with this resolver."""


class ControlRow(NamedTuple):
    """An operation of S3 Control."""

    path: re.Pattern[str]
    """The decoded path below ``/v20180820/``. Its group ``bucket`` is the name of the bucket."""
    operation: Operation
    authorize: Callable[[Exchange], Awaitable[None]]
    """Raises S3Error."""


class ControlRows(list[Callable[[], Iterable[ControlRow]]]):
    """Sources of further rows, called if no row of the kernel matches. Kept in ``Services.shared``."""


class SnapshotApi(NamedTuple):
    """The answers to Tigris's headers. If ``Services.shared`` has no instance, such requests get 501."""

    authorize: Callable[[Exchange, Set[str]], Awaitable[Handler | None]]
    """Loads and authorizes a request with these headers in place of the pipeline, and returns its handler.
    It returns ``None`` and changes nothing if the operation does not take them. Raises S3Error."""
    bucket_headers: Callable[[Exchange], Awaitable[Mapping[str, str]]]
    """Returns further headers for the reply to HeadBucket."""


class ServerStart(NamedTuple):
    """The plugin ``admin`` puts it into ``Services.shared``, for the replies to a source of replicas."""

    time: int
    """When the first worker started, in milliseconds since 1970."""
