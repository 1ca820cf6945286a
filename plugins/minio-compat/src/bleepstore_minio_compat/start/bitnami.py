"""Reads the variables that the scripts of Bitnami's image read.

Authority: https://github.com/bitnami/containers/blob/main/bitnami/minio/README.md, and for the separators of
buckets ``defaultBuckets`` of Bitnami's Helm chart. ``packaging/image/bitnami-server`` chooses the
directories.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping

from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.settings import BucketSettings
from bleepstore.terminal import CommandFailed

from bleepstore_minio_compat.start.variables import Defaults

BUCKETS = "MINIO_DEFAULT_BUCKETS"
API_PORT = "MINIO_API_PORT_NUMBER"
CONSOLE_PORT = "MINIO_CONSOLE_PORT_NUMBER"
DISTRIBUTED = "MINIO_DISTRIBUTED_MODE_ENABLED"


class Bitnami:
    """Reads Bitnami's variables. With ``is_enabled``, the server replaces that image. Raises CommandFailed.

    MinIO's own image ignores the variables. In its place they must not move a port or publish a bucket, so
    only the names of the buckets apply.
    """

    def __init__(self, environ: Mapping[str, str], *, is_enabled: bool) -> None:
        self._environ = environ
        self._is_enabled = is_enabled
        self.read = {BUCKETS}
        """The names of the variables that have a meaning."""
        self.defaults: Defaults = {}
        self.warnings: list[str] = []
        if is_enabled:
            self.read |= {API_PORT, CONSOLE_PORT, DISTRIBUTED, "MINIO_DATA_DIR", "MINIO_SCHEME"}
            self._read_addresses()
        entries = re.findall(r"[^\s,;]+", environ.get(BUCKETS, ""))
        self.buckets = [bucket for entry in entries if (bucket := self._bucket(entry))]

    def _read_addresses(self) -> None:
        if self._environ.get(DISTRIBUTED, "").lower() in ("yes", "true", "1"):
            raise CommandFailed(
                f"{DISTRIBUTED}: remote drives are not supported: run one server, or configure a cluster; "
                f"see docs/from-minio/compose.md#several-drives-or-hosts"
            )
        if self._environ.get(API_PORT):
            self.defaults["server.port"] = self._port(API_PORT), API_PORT
        if self._environ.get(CONSOLE_PORT) and not self._environ.get("MINIO_CONSOLE_ADDRESS"):
            self.defaults["console.address"] = f":{self._port(CONSOLE_PORT)}", CONSOLE_PORT

    def _port(self, name: str) -> int:
        value = self._environ[name]
        if not re.fullmatch("[0-9]{1,5}", value) or int(value) > 65535:
            raise CommandFailed(f"{name}: expected a port from 0 to 65535, found {value!r}")
        return int(value)

    def _bucket(self, entry: str) -> BucketSettings | None:
        """Parse an entry of the list of buckets.

        A wrong entry does not stop the start: Bitnami's own example has the policy ``policy``.
        """
        name, _, permission = entry.partition(":")
        if not is_bucket_name(name):
            self.warnings.append(f"{BUCKETS}: {name!r} is not created, because it is not a valid bucket name")
            return None
        if permission in ("", "none", "private"):
            return BucketSettings(name=name)
        from bleepstore_minio_compat.mc.anonymous_policy import PERMISSIONS, AnonymousPolicy

        if permission not in PERMISSIONS:
            reason = f"expected none, download, upload or public, found {permission!r}"
        elif not self._is_enabled:
            reason = f"MinIO's image ignores this variable; use `mc anonymous set {permission}`"
        else:
            policy = AnonymousPolicy(name, {})
            policy.set("", permission)
            return BucketSettings(name=name, initial_policy=json.dumps(policy.document()))
        self.warnings.append(
            f"{BUCKETS}: {name} gets no policy: {reason}; see docs/from-minio/compose.md#bitnamis-image"
        )
        return BucketSettings(name=name)
