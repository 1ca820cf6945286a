"""A plugin for nodes under test: every reply says whether the node was in service when the request came.

It also holds the requests of ``patient_clients.py`` until the node is in service.
"""

from __future__ import annotations

import asyncio
import time
from typing import Any

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply, Services
from bleepstore.plugin import API_VERSION, hookimpl
from bleepstore.s3.pipeline import Pipeline

from tests.support.patient_clients import WAIT_HEADER

try:
    from bleepstore_metadata_raft.membership.clock_check import clock
except ImportError:  # an earlier release
    from bleepstore_metadata_raft.clock_check import clock

HEADER = "x-test-in-service"
LONGEST_WAIT = 40.0
"""Seconds. This is longer than a probation, and shorter than boto3's timeout."""


class ServiceHeader:
    """Asks the engine, as nothing that clients see tells it."""

    name = "service-header"
    requires_api = API_VERSION  # earlier releases also load this plugin

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        """Put the header on all replies, errors too, which no wrapper of handlers sees."""
        metadata: Any = services.metadata
        answer = Pipeline.answer

        def is_serving() -> bool | None:
            """``None`` in a worker that cannot know it."""
            return metadata._writer and metadata._writer.service.is_serving(clock())

        async def with_header(pipeline: Pipeline, x: Exchange, *arguments: Any) -> Reply:
            deadline = time.monotonic() + (LONGEST_WAIT if WAIT_HEADER in x.headers else 0)
            while is_serving() is False and time.monotonic() < deadline:
                await asyncio.sleep(0.02)
            # A row is read before anything else can happen on this loop.
            serving = str(is_serving())
            try:
                reply = await answer(pipeline, x, *arguments)  # earlier releases have none
            except S3Error as error:
                error.headers[HEADER] = serving
                raise
            reply.headers[HEADER] = serving
            return reply

        Pipeline.answer = with_header  # type: ignore[method-assign]


plugin = ServiceHeader()
