"""Answers requests to ``BUCKET.s3-website.localhost``. Browsers and curl resolve such names to this machine.

If ``localhost`` is in ``server.domains``, the same host is the virtual-host address of a bucket with the name
``BUCKET.s3-website``. Programs that use or create such a bucket keep working:

====================================  ===========================================================
``BUCKET.s3-website`` exists          the S3 API of that bucket
``BUCKET`` is a website               the website, for all requests: its pages cannot use an API
the request is signed, or not a read  the S3 API, which can create ``BUCKET.s3-website``
all others                            the website's error page, which names what is missing
====================================  ===========================================================

The address of the client is not checked: in a container it is not a loopback address. A visitor reads only
the objects that anonymous clients can read through the S3 API.

Authority: https://www.rfc-editor.org/rfc/rfc6761#section-6.3
"""

from __future__ import annotations

from bleepstore.exchange import Exchange, Reply, Services
from bleepstore.features.websites.endpoint import Site, WebsiteEndpoint
from bleepstore.features.websites.operations import WEBSITE
from bleepstore.http.address import WEBSITE_DOMAIN, hostname
from bleepstore.s3.endpoints import DomainPipelines
from bleepstore.s3.error_replies import FAULTS, s3_error

_LABEL, _, _PARENT = WEBSITE_DOMAIN.partition(".")
_SIGNATURES = ("X-Amz-Signature", "Signature")


async def answer(x: Exchange, pipelines: DomainPipelines) -> Reply:
    name = hostname(x.host).removesuffix(f".{WEBSITE_DOMAIN}")
    try:
        is_for_api = await _is_for_api(x, name)
    except FAULTS as fault:
        raise s3_error(fault, x) from fault
    if is_for_api:
        return await pipelines.without_endpoint(x)
    shared = x.services.shared
    if WebsiteEndpoint not in shared:
        shared[WebsiteEndpoint] = WebsiteEndpoint(x.services, pipelines.in_domain)
    endpoint: WebsiteEndpoint = shared[WebsiteEndpoint]
    return await endpoint.answer(x, Site("", name, name))


async def local_host(services: Services, bucket: str) -> str | None:
    """The local host of a bucket's website; ``None`` if it is an address of the S3 API."""
    host = f"{bucket}.{WEBSITE_DOMAIN}"
    domains = (domain for domain in map(hostname, services.settings.server.domains) if domain != _PARENT)
    if any(f".{host}".endswith(f".{domain}") for domain in domains):
        return None
    if _has_virtual_hosts(services) and await services.metadata.bucket(f"{bucket}.{_LABEL}") is not None:
        return None
    return host


async def _is_for_api(x: Exchange, name: str) -> bool:
    if not _has_virtual_hosts(x.services):
        return False
    if await local_host(x.services, name) is None:
        return True
    bucket = await x.services.metadata.bucket(name)
    if bucket is not None and WEBSITE.name in bucket.documents:
        return False
    is_signed = "authorization" in x.headers or any(parameter in x.query for parameter in _SIGNATURES)
    return is_signed or x.method not in ("GET", "HEAD")


def _has_virtual_hosts(services: Services) -> bool:
    return _PARENT in map(hostname, services.settings.server.domains)
