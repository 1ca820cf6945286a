"""A webhook that records events, and writers that remember which writes were acknowledged."""

from __future__ import annotations

import json
import random
import threading
import time
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import unquote_plus

from tests.support.wire.s3_client import Lost, S3Client

BUCKET = "followed"
Write = tuple[str, str]
"""Key and ETag. Each body is different, so each write has its own ETag."""


class Consumer:
    """Accepts every message. It lives longer than the server."""

    def __init__(self) -> None:
        self.writes: dict[Write, int] = defaultdict(int)
        """How often the event of each write arrived."""
        self.order: dict[str, list[str]] = defaultdict(list)
        """The sequencers of each key, without repetitions, as they arrived."""
        self._lock = threading.Lock()
        consumer = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self) -> None:
                message = json.loads(self.rfile.read(int(self.headers["content-length"])))
                consumer.take(message)
                self.send_response(200)
                self.send_header("content-length", "0")
                self.end_headers()

            def log_message(self, *_: Any) -> None:
                """Keep the output of the tests clean."""

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self._server.daemon_threads = True
        self._server.handle_error = lambda *_: None  # type: ignore[method-assign]  # killed servers cut off
        self.url = f"http://127.0.0.1:{self._server.server_port}/"
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def take(self, message: dict[str, Any]) -> None:
        """Record the events of a message. The test event has none."""
        with self._lock:
            for record in message.get("Records", ()):
                item = record["s3"]["object"]
                key = unquote_plus(item["key"])
                self.writes[key, item["eTag"]] += 1
                if item["sequencer"] not in self.order[key]:
                    self.order[key].append(item["sequencer"])

    def arrived(self) -> set[Write]:
        """The writes whose events have arrived."""
        with self._lock:
            return set(self.writes)

    def close(self) -> None:
        self._server.shutdown()
        self._server.server_close()


class Writer:
    """Writes objects: most with keys of their own, some again and again with one key, some that must fail."""

    def __init__(self, name: str, per_second: float, seed: str) -> None:
        self._name = name
        self._pause = 1 / per_second
        self._random = random.Random(f"{seed} {name}")
        self.count = 0
        """Writes that were begun."""
        self.acknowledged: set[Write] = set()
        self.unknown: set[str] = set()
        """Keys of writes whose reply was lost. They have happened or not."""
        self.refused: set[str] = set()

    def run(self, port: int, ended: threading.Event) -> None:
        """Write until the server is killed."""
        following = time.monotonic()
        with S3Client(port) as client:
            while not ended.is_set():
                self.count += 1
                following = max(following + self._pause, time.monotonic() - 0.1)
                try:
                    self._write(client)
                except Lost:
                    return
                ended.wait(max(0, following - time.monotonic()))

    def _write(self, client: S3Client) -> None:
        chance = self._random.random()
        body = f"{self._name} {self.count}".encode()
        if chance < 0.1:
            key = f"{self._name}-refused-{self.count}"
            self.refused.add(key)
            answer = client.ask("PUT", f"/{BUCKET}/{key}", body, {"content-md5": "1B2M2Y8AsgTpgAmY7PhCfg=="})
            assert answer.status == 400, answer
            return
        key = f"{self._name}-again" if chance < 0.3 else f"{self._name}-{self.count}"
        try:
            answer = client.ask("PUT", f"/{BUCKET}/{key}", body)
        except Lost:
            self.unknown.add(key)
            raise
        assert answer.status == 200, answer
        self.acknowledged.add((key, answer.etag))
