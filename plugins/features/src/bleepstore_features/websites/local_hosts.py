"""Decides whether ``BUCKET.s3-website.localhost`` is a website. Browsers and curl resolve it to this machine.

If ``localhost`` is in ``server.domains``, the same host is the virtual-host address of a bucket with the name
``BUCKET.s3-website``. Programs that use or create such a bucket keep working, and a new bucket takes the host
from no older one. The first row that applies decides:

=================================================  =====================================================
``BUCKET.s3-website`` exists, and is the older     the S3 API of that bucket
it exists, and a header has the signature          the same. A link or a form cannot send such a header
``BUCKET`` is a website                            the website: its pages cannot use an API
``BUCKET.s3-website`` exists                       the S3 API of that bucket
the request is signed, or not a read               the S3 API, which can create ``BUCKET.s3-website``
all others                                         the website's error page, which names what is missing
=================================================  =====================================================

The address of the client is not checked: in a container it is not a loopback address. A visitor reads only
the objects that anonymous clients can read through the S3 API.

Authority: https://www.rfc-editor.org/rfc/rfc6761#section-6.3
"""

from __future__ import annotations

from bleepstore.exchange import Exchange, Services
from bleepstore.http.address import WEBSITE_DOMAIN, hostname
from bleepstore.metadata import BucketRecord
from bleepstore.s3.error_replies import FAULTS, s3_error

from bleepstore_features.websites.operations import WEBSITE

_LABEL, _, _PARENT = WEBSITE_DOMAIN.partition(".")
_SIGNATURES = ("X-Amz-Signature", "Signature")


async def is_for_website(x: Exchange, bucket: str) -> bool:
    """Whether a request is for the website, not for the S3 API.

    Raises S3Error if the metadata cannot be read.
    """
    try:
        return not await _is_for_api(x, bucket)
    except FAULTS as fault:
        raise s3_error(fault, x) from fault


async def local_host(services: Services, bucket: BucketRecord) -> str | None:
    """The local host of a bucket's website; ``None`` if it is an address of the S3 API."""
    if _is_in_other_domain(services, bucket.name):
        return None
    if _has_virtual_hosts(services):
        rival = await services.metadata.bucket(f"{bucket.name}.{_LABEL}")
        if rival is not None and _is_older(rival, bucket):
            return None
    return f"{bucket.name}.{WEBSITE_DOMAIN}"


async def _is_for_api(x: Exchange, name: str) -> bool:
    if not _has_virtual_hosts(x.services):
        return False
    if _is_in_other_domain(x.services, name):
        return True
    metadata = x.services.metadata
    bucket, rival = await metadata.bucket(name), await metadata.bucket(f"{name}.{_LABEL}")
    if bucket is not None and WEBSITE.name in bucket.documents:
        # A presigned URL would let the rival show its own pages at the origin of the website.
        has_signed_header = x.headers.get("authorization", "").startswith("AWS")
        return rival is not None and (has_signed_header or _is_older(rival, bucket))
    is_signed = "authorization" in x.headers or any(parameter in x.query for parameter in _SIGNATURES)
    return rival is not None or is_signed or x.method not in ("GET", "HEAD")


def _is_older(bucket: BucketRecord, other: BucketRecord) -> bool:
    return (bucket.created, bucket.id) < (other.created, other.id)


def _is_in_other_domain(services: Services, bucket: str) -> bool:
    """Whether ``server.domains`` has a longer domain than ``localhost`` for the host of this bucket."""
    domains = (domain for domain in map(hostname, services.settings.server.domains) if domain != _PARENT)
    return any(f".{bucket}.{WEBSITE_DOMAIN}".endswith(f".{domain}") for domain in domains)


def _has_virtual_hosts(services: Services) -> bool:
    return _PARENT in map(hostname, services.settings.server.domains)
