"""Builds the handler of all S3 requests: the pipeline, and the endpoints of features in front of it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache, partial

from bleepstore.exchange import AddressResolver, Exchange, ExchangeWrapper, Handler, Reply, Services
from bleepstore.http.address import Addressing
from bleepstore.s3.endpoints import DomainEndpoint, DomainPipelines, HostEndpoint, RequestWatcher
from bleepstore.s3.entry import S3Entry
from bleepstore.s3.pipeline import Pipeline
from bleepstore.s3.router import OperationTable


def request_handling(
    services: Services,
    table: OperationTable,
    resolvers: Sequence[AddressResolver],
    wrappers: Sequence[ExchangeWrapper],
) -> tuple[Addressing, Handler]:
    """How the server finds buckets in addresses, and the handler. Without endpoints it is the pipeline."""

    async def control(x: Exchange) -> Reply:
        from bleepstore.s3.control import S3Control  # most servers get no such request

        return await S3Control(wrappers).answer(x)

    # For the server's own requests, which have the bucket in their path whatever a resolver would find.
    services.shared[Pipeline] = Pipeline(services, table, Addressing(()), wrappers)
    domains = services.settings.server.domains
    endpoints = [resolver for resolver in resolvers if isinstance(resolver, DomainEndpoint)]
    resolvers = [resolver for resolver in resolvers if resolver not in endpoints]
    resolvers.sort(key=lambda resolver: not isinstance(resolver, HostEndpoint))

    @cache
    def pipelines(domain: str) -> DomainPipelines:
        return DomainPipelines(
            Pipeline(services, table, Addressing((domain,)), wrappers).answer,
            Pipeline(services, table, Addressing(domains), wrappers, control).answer,
        )

    async def answer_in_domain(endpoint: DomainEndpoint, x: Exchange) -> Reply:
        return await endpoint.answer(x, pipelines(endpoint.domain))

    reserved = {endpoint.domain: partial(answer_in_domain, endpoint) for endpoint in endpoints}
    addressing = Addressing(domains, resolvers, tuple(reserved))
    answer: Handler = Pipeline(services, table, addressing, wrappers, control, reserved).answer
    for resolver in reversed(resolvers):
        if isinstance(resolver, HostEndpoint):
            answer = resolver.in_front_of(answer, services)
    return addressing, answer


def entry_factory(services: Services) -> Callable[..., S3Entry]:
    """Creates the entry. Without a watcher, requests do not even check for one."""
    watcher = services.shared.get(RequestWatcher)  # type: ignore[type-abstract]  # only a key
    if watcher is None:
        return S3Entry
    from bleepstore.s3.watched_entry import WatchedEntry  # only a server for tests needs it

    return partial(WatchedEntry, watcher)
