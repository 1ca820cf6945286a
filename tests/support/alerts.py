"""A receiver of alerts and heartbeats, and the options that make a server send them without long waits."""

import json
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

TOPIC = "secret-topic-4711"
FAST = """
from bleepstore_admin.alerts import sender
from bleepstore.monitoring import failing_work, problem_monitor
sender.POLL_INTERVAL, sender.RETRY_DELAYS, sender.TAKEOVER = 0.05, (0.05, 0.2), 8
problem_monitor.INTERVAL = problem_monitor.POLL_INTERVAL = 0.2
failing_work.GRACE_PERIOD = 0
"""


class AlertReceiver(ThreadingHTTPServer):
    """Answers with :attr:`status`, and records the requests that it accepts."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.status = 200
        self.body = None
        self.status_for = lambda message: self.status
        self.messages = []
        self.headers = []
        self.heartbeats = []

    def handle_error(self, request, client_address):
        """Servers that stop cut their connections."""

    def settings(self, **more):
        origin = f"127.0.0.1:{self.server_port}"
        urls = {"url": f"http://me:p%40ss@{origin}/{TOPIC}", "heartbeat_url": f"http://{origin}/{TOPIC}?up=1"}
        return {**urls, "delay": "0s", "heartbeat_interval": "1s", **more}

    def events(self, id):
        changes = [change for message in list(self.messages) for change in message["changes"]]
        return [change["event"] for change in changes if change["id"] == id]


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if (status := self.server.status) == 200:
            self.server.heartbeats.append(self.path)
        self._reply(status)

    def do_POST(self):
        message = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if (status := self.server.status_for(message)) == 200:
            self.server.headers.append(self.headers)
            self.server.messages.append(message)
        self._reply(status)

    def _reply(self, status):
        """The reply repeats the path, as many error pages do."""
        self.send_response(status, self.path)
        self.end_headers()
        self.wfile.write(self.server.body or self.path.encode())

    def log_message(self, *_):
        """Keep the output of the tests clean."""


@contextmanager
def alert_receiver():
    with AlertReceiver() as receiver:
        threading.Thread(target=receiver.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield receiver
        finally:
            receiver.shutdown()
