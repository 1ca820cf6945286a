"""The plugin for static websites."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from bleepstore.app.feature import DisabledFeature, Feature
from bleepstore.errors import S3Error
from bleepstore.exchange import AddressResolver
from bleepstore.plugin import Context, hookimpl


class WebsitesPlugin(Feature):
    name = "websites"

    @hookimpl
    def bleepstore_address_resolvers(self, context: Context) -> Iterable[AddressResolver]:
        return _hosts(context)

    def when_disabled(self) -> DisabledFeature:
        return DisabledWebsites(self)


class DisabledWebsites(DisabledFeature):
    @hookimpl
    def bleepstore_address_resolvers(self, context: Context) -> Iterable[AddressResolver]:
        # The hosts refuse all requests. As ordinary hosts they would expose the S3 API and the admin API.
        return _hosts(context, self.refusal)


def _hosts(context: Context, refusal: Callable[[], S3Error] | None = None) -> Iterable[AddressResolver]:
    from bleepstore_features.websites.hosts import WebsiteHosts  # commands do not need it

    return (WebsiteHosts(context.settings.server.websites, refusal),)


plugin = WebsitesPlugin()
