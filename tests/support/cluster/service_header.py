"""A plugin for nodes under test: every reply says whether the node was in service when the request came."""

from __future__ import annotations

from typing import Any

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply, Services
from bleepstore.plugin import API_VERSION, hookimpl
from bleepstore.s3.pipeline import Pipeline

try:
    from bleepstore_metadata_raft.membership.clock_check import clock
except ImportError:  # an earlier release
    from bleepstore_metadata_raft.clock_check import clock

HEADER = "x-test-in-service"


class ServiceHeader:
    """Asks the engine, as nothing that clients see tells it."""

    name = "service-header"
    requires_api = API_VERSION  # earlier releases also load this plugin

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        """Put the header on all replies, errors too, which no wrapper of handlers sees."""
        metadata: Any = services.metadata
        answer = Pipeline.answer

        async def with_header(pipeline: Pipeline, x: Exchange, *arguments: Any) -> Reply:
            # A row is read before anything else can happen on this loop.
            serving = str(metadata._writer and metadata._writer.service.is_serving(clock()))
            try:
                reply = await answer(pipeline, x, *arguments)  # earlier releases have none
            except S3Error as error:
                error.headers[HEADER] = serving
                raise
            reply.headers[HEADER] = serving
            return reply

        Pipeline.answer = with_header  # type: ignore[method-assign]


plugin = ServiceHeader()
