"""The plugin for ``storage.backend: aws`` and ``encryption.kms: aws``."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.kms import KeyProvider
from bleepstore.plugin import Context, KeyProviderSpec, StorageSpec, StorageUrl, hookimpl
from bleepstore.storage import StorageBackend

from bleepstore_backend_aws.settings import AwsBackupSettings, AwsGatewaySettings, AwsKmsSettings


def build(context: Context) -> StorageBackend:
    from bleepstore_backend_aws.backend import AwsBackend

    if isinstance(context.section, AwsBackupSettings):
        from bleepstore_backend_aws.backup_target import AwsBackupTarget

        return AwsBackupTarget(context.section, is_cluster=context.settings.metadata.engine != "sqlite")
    return AwsBackend(context.section)


def build_key_provider(context: Context) -> KeyProvider:
    from bleepstore_backend_aws.key_provider import AwsKeyProvider

    return AwsKeyProvider(context.section)


class AwsPlugin:
    """Stores objects in a bucket of Amazon S3, and wraps data keys with AWS KMS."""

    name = "aws"
    requires_api = (2, 8)

    @hookimpl
    def bleepstore_storage_backends(self) -> Iterable[StorageSpec]:
        url = StorageUrl(scheme="s3", host="bucket", path="prefix", section=AwsBackupSettings)
        return (StorageSpec(name="aws", build=build, section=AwsGatewaySettings, url=url),)

    @hookimpl
    def bleepstore_key_providers(self) -> Iterable[KeyProviderSpec]:
        return (KeyProviderSpec(name="aws", build=build_key_provider, section=AwsKmsSettings),)


plugin = AwsPlugin()
