"""Refuses to copy the storage of a gateway or a served folder into itself.

If the destination is inside the source, each run also copies the copies of the run before.
"""

from __future__ import annotations

import re
from argparse import Namespace
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from bleepstore.exchange import Services
from bleepstore.s3.other_servers.replica_protocol import IDENTITY, identity
from bleepstore.storage._cloud_bucket import CloudBucket, cloud_of
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.store_listing import all_buckets
from bleepstore.upkeep.upstream_listing import gateway_of

from bleepstore_transfer.import_sources import Source
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.s3_endpoint import SCHEME, BucketPrefix, Endpoint, Failed, endpoint_of, parse_url
from bleepstore_transfer.store_markers import PRIVATE_FOLDER, gateway_at
from bleepstore_transfer.tree_source import TreeSource

_AWS_HOST = re.compile(r"s3[.-](?:[\w-]+\.)*amazonaws\.com")
_ACCESS_POINT_SUFFIX = "-s3alias"
SAME_BUCKET = "the source is this very bucket or its restored backup, which proves nothing: check --endpoint"


async def check_import(options: Namespace, services: Services, source: Source) -> None:
    """Check that no destination of an import is inside its source. Raises CommandFailed."""
    if options.source.startswith(SCHEME):
        await _check_server_import(options, services, source)
    elif services.settings.storage.backend == "files" and isinstance(source, TreeSource):
        names = [name async for name in source.buckets(options.bucket)]
        _check_folder_import(options, services, names)


async def report_own_buckets(options: Namespace, services: Services, source: Source, report: Report) -> None:
    """Report if ``--verify`` would compare a bucket with itself, as when the endpoint is this store's."""
    place = parse_url(options.source)
    endpoint = endpoint_of(options)
    endpoint.client.meta.events.register("before-call.s3.GetBucketVersioning", _ask_for_identity)
    async for name in source.buckets(options.bucket):
        bucket = await services.metadata.bucket(name)
        if bucket is None:
            continue
        with suppress(Failed):
            reply = await endpoint.call(endpoint.client.get_bucket_versioning, Bucket=place.bucket or name)
            found = reply["ResponseMetadata"]["HTTPHeaders"].get(IDENTITY)
            if found == identity(services.metadata.store_id, bucket.id):
                report.add_finding("same bucket", name, "", SAME_BUCKET)


def _ask_for_identity(params: dict[str, Any], **_: object) -> None:
    params["headers"][IDENTITY] = "?"


async def _check_server_import(options: Namespace, services: Services, source: Source) -> None:
    cloud = _cloud(services)
    if cloud is None:
        return
    place = parse_url(options.source)
    endpoint = endpoint_of(options)
    async for name in source.buckets(options.bucket):
        source_bucket = place.bucket or name
        folder = cloud.full(f"{name}/")
        # The keys of the copies keep --prefix, and lose the prefix of the URL.
        is_inside = (folder + options.prefix).startswith(place.prefix + options.prefix)
        if not is_inside or not await _is_backing_bucket(services, cloud, endpoint, source_bucket):
            continue
        if place.bucket is None:
            remedy = "select the other buckets with --bucket"
        else:
            remedy = (
                f"copy one folder with {SCHEME}{source_bucket}/FOLDER/ as SOURCE, or import without SOURCE "
                "and --into to register the objects in place"
            )
        raise CommandFailed(
            f"{place} would be copied into itself, because this gateway stores the bucket {name} inside it, "
            f"at {BucketPrefix(source_bucket, folder)}: {remedy}"
        )


def _check_folder_import(options: Namespace, services: Services, buckets: list[str]) -> None:
    served = services.settings.sections["storage.files"]
    served_path = served.path.resolve()
    root = Path(options.source).resolve()
    for name in buckets:
        source_folder = root if options.into else root / name
        destination = served_path if served.as_bucket else served_path / name
        if source_folder not in destination.parents:
            continue  # if both are the same folder, the import adds no files
        prefix_of_copies = f"{destination.relative_to(source_folder)}/{options.prefix}"
        if prefix_of_copies.startswith(options.prefix):
            raise CommandFailed(
                f"{source_folder} would be copied into itself, because the bucket {name} is served from "
                f"{destination}: choose a SOURCE that does not contain this folder"
            )


async def check_export(options: Namespace, services: Services, exported: list[str]) -> None:
    """Check that an export of these buckets writes into no folder of the gateway. Raises CommandFailed."""
    cloud = _cloud(services)
    if cloud is None or not options.destination.startswith(SCHEME):
        return
    place = parse_url(options.destination)
    written = place.prefix + options.prefix
    if not written.startswith(cloud.prefix):
        return
    folders = [cloud.full(f"{bucket.name}/") async for bucket in all_buckets(services)]
    folders.append(cloud.prefix + PRIVATE_FOLDER)
    if not any(written.startswith(folder) or folder.startswith(written) for folder in folders):
        return
    endpoint = endpoint_of(options)
    for name in exported:
        bucket = place.bucket or name
        if await _is_backing_bucket(services, cloud, endpoint, bucket):
            raise CommandFailed(
                f"{BucketPrefix(bucket, written)} is where this gateway stores its objects, so it would be "
                "copied into itself: export to another bucket or prefix"
            )


def _cloud(services: Services) -> CloudBucket | None:
    gateway = gateway_of(services)
    return None if gateway is None else cloud_of(gateway.storage)


async def _is_backing_bucket(services: Services, cloud: CloudBucket, endpoint: Endpoint, bucket: str) -> bool:
    section = services.settings.sections.get(f"storage.{services.settings.storage.backend}")
    has_same_name = bucket == getattr(section, "bucket", None)
    if not has_same_name and not bucket.endswith(_ACCESS_POINT_SUFFIX):
        return False  # even with the marker, because a copy of the bucket has it too
    # The marker is not enough: a read-only gateway has none, and the credentials may not allow reading it.
    if has_same_name and _address(endpoint.client.meta.endpoint_url) == _address(cloud.endpoint()):
        return True
    # A server can have any number of names and proxies.
    return await gateway_at(endpoint, bucket, cloud.prefix) == services.metadata.store_id


def _address(url: str) -> tuple[str, int | None, str]:
    """Host, port and path of an endpoint, which are the same for its common spellings."""
    parts = urlsplit(url)
    host = parts.hostname or ""
    if _AWS_HOST.fullmatch(host):
        host = "s3.amazonaws.com"
    if host == "localhost":
        host = "127.0.0.1"
    port = None if parts.port in (80, 443) else parts.port
    return host, port, parts.path.rstrip("/")
