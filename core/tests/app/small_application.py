"""The settings of an application in a folder, and a client for it."""

import contextlib
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import httpx
from bleepstore.app import App
from bleepstore.app.plugins.discovery import Plugins, discover
from bleepstore.auth.signatures.presign import presign
from bleepstore.settings import MetadataSettings, Settings
from bleepstore.sqlite.plugin import SqliteSettings
from bleepstore_backend_local.plugin import LocalSettings


def settings(folder: Path, **more: Any) -> Settings:
    sections = {
        "metadata.sqlite": SqliteSettings(path=folder / "metadata.db"),
        "storage.local": LocalSettings(root_dir=folder / "objects"),
    }
    return Settings(**{"sections": sections, "metadata": MetadataSettings(durability="relaxed"), **more})


def with_plugin(plugin: Any) -> Plugins:
    """The installed plugins and another one."""
    plugins = discover()
    plugins.manager.register(plugin, "extra")
    plugins.manager.check_pending()
    return plugins


def url(method: str, bucket: str, key: str, endpoint: str = "http://s3") -> str:
    """A request of the first account."""
    pair = {"access_key": "bleepstore", "secret_key": "bleepstore-secret"}
    return presign(method, bucket, key, endpoint=endpoint, **pair)


@contextlib.asynccontextmanager
async def started(app: App) -> AsyncIterator[httpx.AsyncClient]:
    await app.start()
    try:
        transport = httpx.ASGITransport(app=app)
        async with httpx.AsyncClient(transport=transport, base_url="http://s3") as client:
            yield client
    finally:
        await app.stop()
