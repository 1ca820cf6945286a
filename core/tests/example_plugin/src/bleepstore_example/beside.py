"""Background tasks, and receivers of events."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import asdict
from pathlib import Path

from bleepstore.events import Event, EventSink
from bleepstore.exchange import EndedReply, Services
from bleepstore.metadata.commands import CreateBucket
from bleepstore.notifications import Notification, NotificationTarget

PAUSE = 60.0
"""Seconds between two looks."""


def inbox_keeper(name: str) -> Callable[[Services], Awaitable[None]]:
    """A task that makes a bucket whenever it is missing."""

    async def run(services: Services) -> None:
        owner = services.accounts.first.id
        region = services.settings.server.region
        while True:
            if await services.metadata.bucket(name) is None:
                id = services.new_id()
                at = services.clock()
                command = CreateBucket(id=id, at=at, name=name, owner=owner, region=region)
                await services.metadata.apply(command)
            await asyncio.sleep(PAUSE)

    return run


class Journal(EventSink):
    """A line of JSON for every change; its cursor is kept under its name."""

    name = "example-journal"

    def __init__(self, path: Path) -> None:
        self._path = path

    async def deliver(self, events: Sequence[Event]) -> None:
        with self._path.open("a", encoding="utf-8") as file:
            file.writelines(json.dumps(asdict(event)) + "\n" for event in events)


class Outbox(NotificationTarget):
    """A file for each message. A message that is delivered again replaces its file."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    async def deliver(self, notification: Notification) -> None:
        await asyncio.to_thread(self._write, notification)

    def _write(self, notification: Notification) -> None:
        incomplete = self._folder / f"{notification.id}.part"
        incomplete.write_bytes(notification.body)
        incomplete.replace(incomplete.with_suffix(".json"))

    async def check(self) -> None:
        if not self._folder.is_dir():
            raise NotADirectoryError(f"{self._folder} is not a directory")


class AccessLog:
    """A line for every reply: who, what, status, bytes, milliseconds."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def __call__(self, reply: EndedReply) -> None:
        x = reply.exchange
        who = reply.identity.access_key or "-"
        line = f"{who} {x.method} {x.raw_path} {reply.status} {reply.sent} {1000 * reply.seconds:.1f}"
        with self._path.open("a", encoding="utf-8") as file:
            file.write(line + "\n")
