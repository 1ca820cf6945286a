"""The health checks and the admin API as plain ASGI applications, which need no import of Starlette."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable
from functools import cached_property
from urllib.parse import parse_qsl

from bleepstore.admin.call_registry import FirstCalls
from bleepstore.admin.readiness import Readiness
from bleepstore.errors import RETRY_AFTER
from bleepstore.exchange import AsgiApplication, Services
from bleepstore.http.bodies.request_body import Receive
from bleepstore.http.reply_writer import Message, Send
from bleepstore.monitoring.problem_monitor import ProblemMonitor

ADMIN_PATH = "/_bleepstore/v1/"
AWAITED_FILES = {
    "counting": "this node has not counted its files yet",
    "fetching": "this node still fetches its files, or waits for nodes that do",
}
Health = tuple[int, dict[str, str]]
"""A check returns the status and the content of its reply."""


class Endpoints:
    """The plugin ``endpoints`` puts the endpoints of its server into ``Services.shared``."""

    def __init__(self, services: Services) -> None:
        self._services = services
        live = HealthCheck(self._live)
        ready = HealthCheck(self._ready)
        self.admin_api = LazyAdminApi(services)
        self.health_checks = {
            "/_bleepstore/health/live": live,
            "/_bleepstore/health/ready": ready,
            "/minio/health/live": live,
            "/minio/health/ready": ready,
            "/minio/health/cluster": HealthCheck(self._cluster),
            "/minio/health/cluster/read": ready,
        }
        """They need no signature, because they reveal nothing about the stored data."""

    def find(self, scope: Message) -> AsgiApplication | None:
        """The endpoint of a request, or ``None`` if Starlette must route it."""
        if scope["type"] != "http" or scope.get("root_path"):
            return None
        if scope["path"].startswith(ADMIN_PATH):
            return self.admin_api
        return self.health_checks.get(scope["path"]) if scope["method"] in ("GET", "HEAD") else None

    @cached_property
    def _readiness(self) -> Readiness:
        return Readiness(self._services, self._services.shared.get(ProblemMonitor))

    async def _live(self, query: str) -> Health:
        """Report that the process answers. Only ``ready`` checks disks, as a restart cannot repair them."""
        return 200, {"status": "live"}

    async def _ready(self, query: str) -> Health:
        """Report whether metadata and storage can be read and written, so that requests will succeed.

        ``files=true`` also waits for the files of a node.
        """
        wanted = dict(parse_qsl(query, keep_blank_values=True)).get("files", "false")
        if wanted not in ("true", "1", "false", "0"):
            return 400, {"status": "unavailable", "reason": "files must be true or false"}
        reason, more = await self._readiness.fault(), {}
        if reason is None and wanted in ("true", "1"):
            cluster = self._services.problems.other_nodes
            more["files"] = "complete" if cluster is None else await cluster.own_files()
            reason = AWAITED_FILES.get(more["files"])
        if reason is not None:
            return 503, {"status": "unavailable", "reason": reason}
        return 200, {"status": "ready", **more}

    async def _cluster(self, query: str) -> Health:
        """Report readiness. As in MinIO, ``maintenance=true`` gets 412 if the node must not be stopped."""
        wanted = dict(parse_qsl(query, keep_blank_values=True)).get("maintenance", "false")
        if wanted not in ("true", "1", "false", "0"):
            return 400, {"status": "unavailable", "reason": "maintenance must be true or false"}
        status, content = await self._ready(query)
        if status != 200 or wanted in ("false", "0"):
            return status, content

        from bleepstore.admin.maintenance_check import MaintenanceCheck  # most servers never get this probe

        check = self._services.shared.setdefault(MaintenanceCheck, MaintenanceCheck(self._services))
        if obstacle := await check.obstacle():
            return 412, {"status": "needed", "reason": obstacle}
        return status, content


class HealthCheck:
    """Sends the result of a check as JSON. It is a class, because Starlette gives functions a request."""

    def __init__(self, check: Callable[[str], Awaitable[Health]]) -> None:
        self._check = check

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        status, content = await self._check(scope["query_string"].decode("latin-1"))
        await send_json(send, status, content)


async def send_json(send: Send, status: int, content: dict[str, str]) -> None:
    body = json.dumps(content, separators=(",", ":")).encode()
    headers = [(b"content-length", b"%d" % len(body)), (b"content-type", b"application/json")]
    if status == 503:
        headers.append((b"retry-after", RETRY_AFTER.encode()))
    await send({"type": "http.response.start", "status": status, "headers": headers})
    await send({"type": "http.response.body", "body": body})


class LazyAdminApi:
    """Imports the admin API at its first request."""

    def __init__(self, services: Services) -> None:
        self._services = services

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        await self._api(scope, receive, send)

    @cached_property
    def _api(self) -> AsgiApplication:
        from bleepstore.admin.api import AdminApi

        first_calls = self._services.shared.get(FirstCalls)
        if first_calls is None:
            return AdminApi(self._services)
        return AdminApi(self._services, first_calls.load())
