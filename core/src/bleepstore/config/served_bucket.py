"""The settings of a gateway that serves an existing cloud bucket, and what its store records of them.

The record is in the database. Commands need it before they open the store, when it may be only in the
database's log, so :data:`RECORD_COPY` repeats it. See ``specs/storage/gateways.md``.
"""

from __future__ import annotations

import contextlib
import json
import logging
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from bleepstore.config.built_in_engine import built_in_engine
from bleepstore.config.data_directory import CLOUDS
from bleepstore.config.minio_volumes import first_bytes
from bleepstore.metadata._store_layout import MAX_SMALL_FILE
from bleepstore.settings import ConfigError, Settings
from bleepstore.sqlite.files.folder_kinds import is_backup

RECORD_COPY = Path("status", "served-bucket.json")
_BACKENDS = {scheme: backend for backend, (scheme, _) in CLOUDS.items()}
MAY_BE_INSIDE = (
    "is inside the served bucket, unless it is at another service: clients could reach the backups"
)

log = logging.getLogger("bleepstore")


class ServedBucket(NamedTuple):
    url: str
    as_bucket: str
    read_only: bool = False
    service: str = ""
    """The address of the cloud. The same URL names another bucket at another endpoint or Azure account."""

    @classmethod
    def parse(cls, record: str | bytes | None) -> ServedBucket | None:
        with contextlib.suppress(ValueError, TypeError, AttributeError, RecursionError):
            served = cls(**json.loads(record or ""))
            if served.url.partition("://")[0] in _BACKENDS:
                return served
        return None

    def record(self) -> str:
        return json.dumps(self._asdict())

    def options(self) -> str:
        """The options of ``serve``."""
        words = ["--files", self.url]
        if self.as_bucket != split_url(self.url)[1]:
            words += ["--as-bucket", self.as_bucket]
        if self.read_only:
            words.append("--read-only")
        return shlex.join(words)


def split_url(url: str) -> tuple[str, str, str]:
    """The backend, the bucket and the prefix."""
    scheme, _, rest = url.partition("://")
    bucket, _, prefix = rest.partition("/")
    return _BACKENDS[scheme], bucket, prefix


def cloud_section(settings: Settings) -> Any:
    backend = settings.storage.backend
    return settings.sections.get(f"storage.{backend}") if backend in CLOUDS else None


def cloud_url(settings: Settings) -> str | None:
    """The bucket and prefix of a gateway, in either mode."""
    section = cloud_section(settings)
    if not hasattr(section, "prefix"):
        return None
    scheme, host = CLOUDS[settings.storage.backend]
    return f"{scheme}://{getattr(section, host, '')}/{section.prefix.strip('/')}".removesuffix("/")


def configured_bucket(settings: Settings) -> ServedBucket | None:
    section = cloud_section(settings)
    url = cloud_url(settings)
    if url is None or getattr(section, "as_bucket", None) is None:
        return None
    return ServedBucket(url, section.as_bucket, section.read_only)


def is_single_writer(settings: Settings) -> bool:
    return getattr(cloud_section(settings), "conditions", None) == "single_writer"


def recorded_bucket(database: Path) -> ServedBucket | None:
    """The record of a store or a backup that this process has not opened."""
    if not is_backup(database.parent):
        copy = ServedBucket.parse(first_bytes(database.parent / RECORD_COPY, MAX_SMALL_FILE))
        if copy is not None:
            return copy
    return ServedBucket.parse(built_in_engine().served_bucket(database))


def settings_for_commands(settings: Settings, database: Path) -> dict[str, Any]:
    """The values that a command adds to its configuration, by dotted path."""
    recorded = recorded_bucket(database)
    if recorded is None:
        return {}
    backend, bucket, prefix = split_url(recorded.url)
    if settings.storage.backend != backend and "storage.backend" in settings.sources:
        return {}
    at = f"storage.{backend}"
    values: dict[str, Any] = {"storage.backend": backend}
    # A configuration with as_bucket names its own place, which the store refuses if it is another one.
    if configured_bucket(settings) is None:
        _, host = CLOUDS[backend]
        values |= {f"{at}.{host}": bucket, f"{at}.prefix": prefix, f"{at}.as_bucket": recorded.as_bucket}
    if recorded.read_only:
        values[f"{at}.read_only"] = True
    return values


def other_place_error(directory: Path, recorded: ServedBucket) -> ConfigError:
    return ConfigError(
        f"{directory}: this store serves {recorded.url} as the bucket {recorded.as_bucket}, and its ACLs, "
        "tags and policies belong to those objects: on a single server, run `bleepstore serve DIR "
        f"{recorded.options()}`. To serve anything else, specify a new data directory"
    )


def _is_inside(settings: Settings, url: str) -> bool:
    served = configured_bucket(settings)
    return served is not None and f"{url}/".startswith(f"{served.url}/")


def check_target_outside(settings: Settings, url: str, target: Any) -> None:
    """Refuse a backup target that clients could reach. ``target`` is its section. Raises ConfigError."""
    if not _is_inside(settings, url):
        return
    section = cloud_section(settings)
    names = ("endpoint_url", "endpoint", "account")
    is_same_service = all(getattr(section, name, "") == getattr(target, name, "") for name in names)
    if is_same_service:
        raise ConfigError(f"{url}: is inside the served bucket, which clients can reach: use another place")
    log.warning("%s: %s", url, MAY_BE_INSIDE)


def bucket_warnings(settings: Settings) -> Iterator[str]:
    """The warnings about the settings of a gateway."""
    # At the start, it is unknown whether two endpoints lead to the same service.
    if _is_inside(settings, str(getattr(settings.sections.get("backup"), "to", ""))):
        yield f"backup.to: {MAY_BE_INSIDE}"
    # Only its peers can tell a node whether it founds a cluster or joins one, so this is not an error.
    if settings.metadata.engine == "raft" and is_single_writer(settings):
        yield (
            "storage.aws.conditions: is single_writer, with which a cluster can lose acknowledged writes: a "
            "new cluster refuses to start, and an existing one reports a problem; remove the setting, or run "
            "a single server"
        )


def banner_lines(settings: Settings, *, is_trial: bool) -> list[str]:
    served = configured_bucket(settings)
    if served is None:
        url = cloud_url(settings)
        return [] if url is None else [f"  cloud       {url}"]
    effect = "deletes remove the real objects, and uploads replace them"
    return [
        f"  cloud       {served.url}, as the bucket {served.as_bucket}",
        f"              {'read-only' if served.read_only or is_trial else effect}",
    ]
