"""The plugin. Every server imports this module, so it imports the other modules only when they are used."""

from __future__ import annotations


class MinioCompatPlugin:
    """What users of MinIO expect."""

    name = "minio_compat"
    requires_api = (2, 5)


plugin = MinioCompatPlugin()
