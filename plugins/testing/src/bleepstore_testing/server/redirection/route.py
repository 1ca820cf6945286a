"""Where S3 requests go while a redirection is active."""

from __future__ import annotations

import os
import re
import sys
from dataclasses import dataclass

ENDPOINT_VARIABLE = "AWS_ENDPOINT_URL_S3"
S3_SCHEMES = ("s3://", "s3a://", "s3n://")


@dataclass(frozen=True, kw_only=True)
class Protection:
    """Keeps a test away from AWS. The fields are moto's ``passthrough``: the requests that may be sent."""

    services: tuple[str, ...] = ()
    urls: tuple[str, ...] = ()
    """Regular expressions."""


@dataclass(frozen=True, kw_only=True)
class Route:
    """The server that gets the requests."""

    endpoint: str
    access_key: str
    secret_key: str
    region: str
    folder: str
    """The server's temporary folder, which is deleted with it."""
    protection: Protection | None


class _Current:
    """Patches read the route on each call, because a test can keep them after the redirection has ended."""

    route: Route | None = None

    @property
    def protected(self) -> Route | None:
        """The route, if it is protected."""
        route = self.route
        return route if route is not None and route.protection is not None else None


CURRENT = _Current()


def route_of_client(endpoint: str | None) -> Route | None:
    """The route of a client that does not use botocore, or ``None`` if it keeps its own settings.

    ``endpoint`` is the one that it was given. Only a protected route overrides the choice of the test.
    """
    route = CURRENT.route
    if route is None or route.protection is not None:
        return route
    chosen = endpoint or os.environ.get(ENDPOINT_VARIABLE) or route.endpoint
    return route if chosen == route.endpoint else None


def version_of(library: str) -> tuple[int, ...]:
    """The major and minor version of an imported library."""
    text = str(getattr(sys.modules[library], "__version__", ""))
    return tuple(map(int, re.findall(r"\d+", text)[:2]))


def cannot_redirect(library: str, cause: str) -> RuntimeError:
    version = getattr(sys.modules[library], "__version__", "of an unknown version")
    return RuntimeError(
        f"BleepStore cannot keep {library} {version} away from real S3 servers: {cause}. "
        f"Upgrade BleepStore, or install another version of {library}."
    )


def require_version(library: str, first: tuple[int, int]) -> None:
    """Raise RuntimeError if a library is too old. Call this when it is about to use S3."""
    if version_of(library) < first:
        raise cannot_redirect(library, f"it supports versions from {first[0]}.{first[1]}")
