"""Finds the bucket of a website's host. The modules that serve it are imported at the first visit."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from bleepstore.auth.policies.named_buckets import NamedBucket
from bleepstore.errors import S3Error
from bleepstore.exchange import Address, Exchange, Handler, Services
from bleepstore.http.address import WEBSITE_DOMAIN, hostname
from bleepstore.s3.endpoints import WebsiteApi

from bleepstore_features.websites.sites import Site, key_of


class WebsiteHosts(WebsiteApi):
    """On the host of a website, the whole path is a key, even ``/_bleepstore/...``."""

    def __init__(self, websites: Mapping[str, str], refusal: Callable[[], S3Error] | None = None) -> None:
        # With `refusal`, all requests to the hosts of `websites` get its error.
        self.has_local_hosts = refusal is None
        self._refusal = refusal
        self._sites = {
            hostname(host): Site(f"server.websites.{host}", entry, NamedBucket.parse(entry).name)
            for host, entry in websites.items()
        }

    def resolve(self, host: str, raw_path: str) -> Address:
        return Address(self._site_of(host).bucket, key_of(raw_path), virtual=True)

    async def takes(self, x: Exchange) -> bool:
        from bleepstore_features.websites.local_hosts import is_for_website

        return await is_for_website(x, self._site_of(x.host).bucket)

    def handler(self, services: Services, pipeline: Handler) -> Handler:
        from bleepstore_features.websites.endpoint import WebsiteEndpoint

        endpoint = WebsiteEndpoint(services, pipeline, self._refusal)
        return lambda x: endpoint.answer(x, self._site_of(x.host))

    def _site_of(self, host: str) -> Site:
        name = hostname(host)
        bucket = name.removesuffix(f".{WEBSITE_DOMAIN}")
        return self._sites.get(name) or Site("", bucket, bucket)
