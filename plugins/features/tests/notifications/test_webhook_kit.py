"""The conformance kit on webhooks, with an HTTP server in another thread."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any

import pytest
from bleepstore.secret import Secret, SecretUrl
from bleepstore.testing.notifications import Broker, Delivered, NotificationTargetKit, TargetFactory
from bleepstore_features.notifications.settings import WEBHOOK, WebhookSettings

MOST_BYTES = 1_000_000


class Receiver(Broker):
    """Records messages, and refuses large ones."""

    port = 0

    def __init__(self) -> None:
        self.messages: list[Delivered] = []
        self.open()

    def open(self) -> None:
        receiver = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["content-length"]))
                refused = len(body) > MOST_BYTES
                if not refused:
                    receiver.messages.append(Delivered(body=body, id=self.headers["webhook-id"]))
                self.send_response(413 if refused else 204)
                self.send_header("content-length", "0")
                self.end_headers()

            def log_message(self, *_: Any) -> None:
                """Keep the output of the tests clean."""

        class Server(ThreadingHTTPServer):
            daemon_threads = True
            request_queue_size = 128

            def process_request(self, request: Any, client_address: Any) -> None:
                receiver.connections.append(request)
                super().process_request(request, client_address)

        self.connections: list[Any] = []
        self.server = Server(("127.0.0.1", self.port), Handler)
        self.port = self.server.server_port
        self.thread = Thread(target=self.server.serve_forever, kwargs={"poll_interval": 0.01})
        self.thread.start()

    def close(self) -> None:
        """Close the connections too, as the end of a process does."""
        self.server.shutdown()
        self.thread.join()
        self.server.server_close()
        for connection in self.connections:
            try:
                connection.shutdown(2)
            except OSError:
                continue  # the client has closed it

    async def receive(self) -> Collection[Delivered]:
        messages = self.messages
        self.messages = []
        return messages

    async def stop(self) -> None:
        await asyncio.to_thread(self.close)

    async def start(self) -> None:
        self.open()


class TestWebhook(NotificationTargetKit):
    refused_bytes = MOST_BYTES
    secrets = ("hidden-token", "hidden-path")

    @pytest.fixture
    def broker(self) -> Iterator[Broker]:
        receiver = Receiver()
        yield receiver
        receiver.close()

    @pytest.fixture
    def make_target(self, broker: Receiver) -> TargetFactory:
        url = SecretUrl(f"http://127.0.0.1:{broker.port}/hidden-path")
        return lambda: WEBHOOK.build(WebhookSettings(url=url, token=Secret("hidden-token")))
