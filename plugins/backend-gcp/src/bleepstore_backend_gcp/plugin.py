"""The plugin for ``storage.backend: gcp``."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.plugin import Context, StorageSpec, StorageUrl, hookimpl
from bleepstore.storage import StorageBackend

from bleepstore_backend_gcp.settings import GcpBackupSettings, GcpGatewaySettings


def build(context: Context) -> StorageBackend:
    from bleepstore_backend_gcp.backend import GcpBackend

    if isinstance(context.section, GcpBackupSettings):
        from bleepstore_backend_gcp.backup_target import GcpBackupTarget

        return GcpBackupTarget(context.section)
    return GcpBackend(context.section)


class GcpPlugin:
    """Stores objects in a bucket of Google Cloud Storage."""

    name = "gcp"
    requires_api = (2, 6)

    @hookimpl
    def bleepstore_storage_backends(self) -> Iterable[StorageSpec]:
        url = StorageUrl(scheme="gs", host="bucket", path="prefix", section=GcpBackupSettings)
        return (StorageSpec(name="gcp", build=build, section=GcpGatewaySettings, url=url),)


plugin = GcpPlugin()
