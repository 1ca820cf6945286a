"""The plugin for ``storage.backend: azure``."""

from __future__ import annotations

import os
from collections.abc import Iterable

from bleepstore.plugin import Context, StorageSpec, StorageUrl, hookimpl
from bleepstore.storage import StorageBackend

from bleepstore_backend_azure.settings import AzureBackupSettings, AzureGatewaySettings


def build(context: Context) -> StorageBackend:
    from bleepstore_backend_azure.backend import AzureBackend
    from bleepstore_backend_azure.client import check_account

    if isinstance(context.section, AzureBackupSettings):
        from bleepstore_backend_azure.backup_target import AzureBackupTarget

        return AzureBackupTarget(context.section)
    check_account(context.section, os.environ)  # `config check` builds the backend, but does not start it
    return AzureBackend(context.section)


class AzurePlugin:
    """Stores objects in a container of Azure Blob Storage."""

    name = "azure"
    requires_api = (2, 6)

    @hookimpl
    def bleepstore_storage_backends(self) -> Iterable[StorageSpec]:
        url = StorageUrl(scheme="az", host="container", path="prefix", section=AzureBackupSettings)
        return (StorageSpec(name="azure", build=build, section=AzureGatewaySettings, url=url),)


plugin = AzurePlugin()
