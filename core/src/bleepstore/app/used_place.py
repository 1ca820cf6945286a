"""Refuses a new gateway with many buckets whose bucket and prefix in the cloud already have objects.

It would look empty, and clients could replace objects that they cannot see.
"""

from __future__ import annotations

import json
import os
import re
from itertools import count

from bleepstore.config.data_directory import CLOUDS
from bleepstore.config.parsing.setting_values import COMMAND_LINE
from bleepstore.config.served_bucket import cloud_url, is_single_writer, split_url
from bleepstore.config.served_folders.folder_layout import bucket_name_for
from bleepstore.metadata._store_layout import configured_buckets
from bleepstore.monitoring.printed_commands import PrintedCommands
from bleepstore.objects.gateway.gateway import GatewayObjects
from bleepstore.settings import ConfigError, Settings

PREFIX = "bleepstore"
AS_SINGLE_SERVER = "BLEEPSTORE_METADATA_ENGINE=sqlite"


async def check_place_unused(settings: Settings, objects: GatewayObjects) -> None:
    """Check a place that had no store marker a moment ago. Raises ConfigError, StorageFault."""
    if not await _has_objects(objects):
        return
    # Another worker or node may have started in the meantime, and these are the objects of its clients.
    if await objects.gateway.storage.read_owner() is None:
        raise ConfigError(_refusal(settings, await _free_folder(objects)))


async def _has_objects(objects: GatewayObjects) -> bool:
    async for folder in objects.gateway.storage.buckets():
        is_outside_folders = folder == ""
        if is_outside_folders or await objects.has_objects(folder):
            return True
    return False


async def _free_folder(objects: GatewayObjects) -> str:
    folder = PREFIX
    numbers = count(2)
    while await objects.has_objects(folder):
        folder = f"{PREFIX}-{next(numbers)}"
    return folder


def _refusal(settings: Settings, free_folder: str) -> str:
    url = cloud_url(settings) or ""
    _, bucket, prefix = split_url(url)
    beside = _set(settings, prefix=f"{prefix}/{free_folder}".removeprefix("/"))
    command = PrintedCommands.of(settings).complete("`bleepstore import DIR`")
    reason = f"{url}: already has objects, which a new gateway would hide, and which uploads could replace"
    if settings.metadata.engine == "sqlite":
        return (
            f"{reason}. To serve them in place as one bucket, {_how_to_serve(settings, bucket)}. To keep new "
            f"buckets next to them, {beside}. To make each of their folders a bucket, run {command} and "
            "start again"
        )

    # A node cannot open its store without the others. A single server's store becomes that of the cluster.
    command = f"`{AS_SINGLE_SERVER} {command.removeprefix('`')}"
    return (
        f"{reason}. If this node joins a cluster, compare its bucket and prefix with those of the others. "
        f"To serve the objects in place as one bucket, use a single server with metadata.engine sqlite, and "
        f"{_how_to_serve(settings, bucket)}. To keep new buckets next to them, {beside} on all nodes. To "
        f"make each of their folders a bucket, run {command} on one node, and start all nodes again"
    )


def _how_to_serve(settings: Settings, cloud_bucket: str) -> str:
    name = bucket_name_for(cloud_bucket)
    if is_single_writer(settings):
        steps = _set(settings, as_bucket=name, read_only=True)
    else:
        steps = _set(settings, as_bucket=name)
    if set(configured_buckets(settings)) - {name}:
        is_option = settings.sources.get("buckets") == COMMAND_LINE
        steps += ", and remove " + ("--bucket" if is_option else "the setting buckets")
    return steps


def _set(settings: Settings, **values: str | bool) -> str:
    """How to change settings of the backend, in the form in which the operator has configured it."""
    backend = settings.storage.backend
    at = f"storage.{backend}"
    _, host = CLOUDS[backend]
    sources = (settings.sources.get(f"{at}.{name}", "") for name in (host, *values))
    if any(source in os.environ for source in sources):
        variable = f"BLEEPSTORE_STORAGE_{backend.upper()}_"
        lines = [f"`{variable}{name.upper()}={_literal(value)}`" for name, value in values.items()]
        return f"set {' and '.join(lines)}"
    if settings.server.configuration_file.endswith(".toml"):
        lines = [f"`{name} = {json.dumps(value, ensure_ascii=False)}`" for name, value in values.items()]
    else:
        lines = [f"`{name}: {_literal(value)}`" for name, value in values.items()]
    return f"set {' and '.join(lines)} under {at}"


def _literal(value: str | bool) -> str:
    is_plain = isinstance(value, str) and re.fullmatch(r"[A-Za-z][\w./-]*", value)
    return str(value) if is_plain else json.dumps(value, ensure_ascii=False)
