"""Ties a store to the cloud bucket that it serves, and checks the cloud before a gateway starts.

With another URL, the server would delete all rows with their ACLs and tags, and the objects there would
get the policy of the bucket. Local stores do not import this module.
"""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Callable
from pathlib import Path
from typing import Any, cast

from bleepstore.config.served_bucket import (
    RECORD_COPY,
    ServedBucket,
    cloud_url,
    configured_bucket,
    other_place_error,
)
from bleepstore.exchange import Services
from bleepstore.interprocess.status_files import write_status_file
from bleepstore.metadata import MetadataEngine, Refused
from bleepstore.metadata._served_bucket import RecordServedBucket
from bleepstore.objects.gateway.bucket_objects import MAY_ONLY_READ
from bleepstore.objects.gateway.gateway import GatewayObjects
from bleepstore.objects.gateway.ownership import matching_share, sample_rows
from bleepstore.objects.store import ObjectStore
from bleepstore.settings import ConfigError, Settings
from bleepstore.storage import AccessRefused, OutOfSpace, StorageBackend, StorageFault, StoreMismatch
from bleepstore.storage._cloud_bucket import CloudBucket, cloud_of, is_private, served_cloud
from bleepstore.storage._order_probe import check_order
from bleepstore.upkeep.missing_buckets import find_bucket

log = logging.getLogger("bleepstore")


class BucketBinding:
    """Compares the settings with the record of an open store, before its backend starts."""

    def __init__(
        self,
        settings: Settings,
        metadata: MetadataEngine,
        directory: Path,
        stamp: Callable[[], dict[str, Any]],
    ) -> None:
        self._settings = settings
        self._metadata = metadata
        self._directory = directory
        self._stamp = stamp

    async def bind(self, storage: StorageBackend, *, serves: bool) -> None:
        """Record the configured bucket, or refuse it. Raises ConfigError, StorageFault."""
        # The record is read second, because another worker may write it now, and then create the bucket.
        has_bucket = bool((await self._metadata.all_buckets(after="", limit=1)).entries)
        record = await cast("Any", self._metadata).served_bucket()
        recorded = ServedBucket.parse(record)
        if record is not None and recorded is None:
            raise ConfigError(
                f"{self._directory}: the record of the served bucket is damaged: restore a backup"
            )
        configured = configured_bucket(self._settings)
        if recorded is None and configured is None:
            return
        is_same = _place(recorded) == _place(configured)
        can_record = not (self._metadata.read_only or self._metadata.attached)
        if not is_same and (has_bucket or not can_record):
            raise self._refusal(recorded, configured)

        cloud = served_cloud(storage)
        if cloud is not None and configured is not None:
            configured = configured._replace(service=await cloud.service())
            if recorded is not None and has_bucket and recorded.service != configured.service:
                await self._check_same_objects(cloud, recorded, configured)
                log.warning(
                    "%s: the endpoint is %s, and was %s", recorded.url, configured.service, recorded.service
                )

        # Only a server changes the mode and the service. A command may lack its options.
        if can_record and (serves or not is_same):
            await self._record(recorded, configured)

    async def _check_same_objects(
        self, cloud: CloudBucket, recorded: ServedBucket, configured: ServedBucket
    ) -> None:
        """Accept a new address, such as that of a proxy, only if the bucket is recognized there."""
        with contextlib.suppress(StoreMismatch):
            if await cloud.read_owner() == self._metadata.store_id:
                return
        # Two buckets, such as those of staging and production, can have some objects in common.
        sample = await sample_rows(self._metadata)
        if sample and await matching_share(cloud, sample) <= 1 / 2:
            raise ConfigError(
                f"{self._directory}: this store serves {recorded.url} at {recorded.service}, and "
                f"{configured.service} has too few of its objects: check the endpoint and the account, "
                "or use a new data directory"
            )

    async def _record(self, recorded: ServedBucket | None, configured: ServedBucket | None) -> None:
        record = None if configured is None else configured.record()
        if configured != recorded:
            try:
                await self._metadata.apply(RecordServedBucket(**self._stamp(), record=record))
            except Refused:
                raise self._refusal(recorded, configured) from None
        copy = self._directory / RECORD_COPY
        with contextlib.suppress(OSError):  # a server must start on a full disk
            if record is None:
                copy.unlink()
            elif self._metadata.is_writer:
                write_status_file(copy, record.encode())

    def _refusal(self, recorded: ServedBucket | None, configured: ServedBucket | None) -> ConfigError:
        if recorded is None:
            assert configured is not None
            return ConfigError(
                f"{self._directory}: this store is already in use, so it cannot change to serving "
                f"{configured.url} in place: specify a new data directory"
            )
        return other_place_error(self._directory, recorded)


def _place(served: ServedBucket | None) -> tuple[str, str] | None:
    return None if served is None else (served.url, served.as_bucket)


async def check_cloud(
    settings: Settings, objects: ObjectStore, store_id: str | None, *, is_new: bool, serves: bool
) -> None:
    """Refuse a place or a service that a gateway cannot write to safely, before its backend starts.

    ``store_id`` is ``None`` if the database does not exist yet, or a node has not started its storage.
    Raises ConfigError, StorageFault.
    """
    if not isinstance(objects, GatewayObjects) or objects.is_read_only:
        return
    try:
        owner = await objects.gateway.storage.read_owner()
    except StoreMismatch:
        return  # the start of the backend reports it, with advice
    is_served = served_cloud(objects.storage) is not None
    if owner is None and is_new and serves and not is_served:
        from bleepstore.app.used_place import check_place_unused

        await check_place_unused(settings, objects)

    # The tests of the service write objects, which must not reach the place of another store.
    # A node does not know yet whether it may create the marker, so it is checked again after its start.
    may_create = is_served or (is_new and not objects.metadata.replicated)
    may_write = may_create if owner is None else owner == store_id
    cloud = cloud_of(objects.storage)
    if cloud is None or not may_write:
        return
    try:
        await cloud.check_service()
        if is_served:  # a gateway with many buckets lists its rows
            await check_order(cloud, cloud_url(settings) or "")
    except AccessRefused as fault:
        if is_served:
            raise AccessRefused(f"{fault}; {MAY_ONLY_READ}") from fault
        raise
    except OutOfSpace as fault:
        if owner is None:
            raise
        # A server must start in front of a full service, so that objects can be deleted.
        log.warning("cannot test the service: %s", fault)


async def finish_start(services: Services) -> None:
    """Create the served bucket."""
    cloud = cloud_of(services.storage)
    if cloud is None or cloud.as_bucket is None:
        return
    await find_bucket(services, cloud.as_bucket, make=True)
    if services.metadata.fresh:
        with contextlib.suppress(StorageFault):  # advice must not stop a start
            page = await cloud.read_page("", "", None, 2, by_folder=True)
            if not page.objects and all(map(is_private, page.folders)):
                log.warning("the served URL has no objects. If it is wrong, start with a new data directory")
