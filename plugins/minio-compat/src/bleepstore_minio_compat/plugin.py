"""The plugin. Every server imports this module, so it imports the other modules only when they are used."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.exchange import Exchange, Handler, Load, Operation, Reply, Services
from bleepstore.plugin import (
    ApiSpec,
    BackgroundTask,
    CommandSpec,
    Context,
    ListingSpec,
    ObjectDetails,
    hookimpl,
)

from bleepstore_minio_compat import FOLDERS, SOURCE

if TYPE_CHECKING:
    from bleepstore.dialects import Dialect, DialectSpec
    from bleepstore.imports import ImportSpec


def _dialect() -> Dialect:
    from bleepstore_minio_compat.dialect.rules import MinioDialect

    return MinioDialect()


def _metadata_elements(details: ObjectDetails) -> Mapping[str, str | Mapping[str, str]]:
    from bleepstore_minio_compat.listings.metadata_elements import metadata_elements

    return metadata_elements(details)


def _admin_api(services: Services) -> Handler:
    from bleepstore_minio_compat.admin.admin_api import MinioAdminApi

    return MinioAdminApi().answer


async def _listen(x: Exchange) -> Reply:
    from bleepstore_minio_compat.listening.event_lines import listen

    return await listen(x)


async def _watch_folders(services: Services) -> None:
    from bleepstore_minio_compat.start.late_folders import watch

    await watch(services.settings.sources[FOLDERS], services)


_LISTENING = (
    Operation(
        name="ListenBucketNotification",
        method="GET",
        scope=Scope.BUCKET,
        query=("events",),
        permission=Permission(action="s3:ListenBucketNotification", right=AclRight.OWNER, on=Scope.BUCKET),
        handler=_listen,
    ),
    Operation(
        name="ListenNotification",
        method="GET",
        scope=Scope.SERVICE,
        query=("events",),
        permission=Permission(action="s3:ListenNotification", right=AclRight.SIGNED, on=Scope.SERVICE),
        loads=Load.NOTHING,
        handler=_listen,
    ),
)


class MinioCompatPlugin:
    """What users of MinIO expect."""

    name = "minio_compat"
    requires_api = (2, 6)

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        return (
            CommandSpec(
                name="server",
                help="run the server with MinIO's command line and environment variables",
                module="bleepstore_minio_compat.start.server_command",
                group="Server",
                examples=(
                    "MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=long-secret "
                    "bleepstore server ./volume --address 127.0.0.1:9000",
                ),
            ),
        )

    @hookimpl
    def bleepstore_dialects(self) -> Iterable[DialectSpec]:
        from bleepstore.dialects import DialectSpec

        return (DialectSpec(name="minio", build=_dialect),)

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        if services.dialect is None and services.settings.sources.get("server.dialect") == SOURCE:
            from bleepstore_minio_compat.dialect.notice import warn_of_aws_rules

            warn_of_aws_rules(services)

    @hookimpl
    def bleepstore_operations(self) -> Iterable[Operation]:
        return _LISTENING

    @hookimpl
    def bleepstore_listings(self) -> Iterable[ListingSpec]:
        return (ListingSpec(name="metadata", elements=_metadata_elements),)

    @hookimpl
    def bleepstore_signed_apis(self) -> Iterable[ApiSpec]:
        return (ApiSpec(prefix="/minio/admin/", build=_admin_api),)

    @hookimpl
    def bleepstore_background_tasks(self, context: Context) -> Iterable[BackgroundTask]:
        if FOLDERS not in context.settings.sources:
            return ()
        return (BackgroundTask(name="new folders", run=_watch_folders, per="node"),)

    @hookimpl
    def bleepstore_import_sources(self) -> Iterable[ImportSpec]:
        from bleepstore.imports import ImportSpec

        from bleepstore_minio_compat.volume.volume_source import VolumeSource, open_volume

        return (ImportSpec(name="minio", open=open_volume, server_dialect=VolumeSource.dialect),)


plugin = MinioCompatPlugin()
