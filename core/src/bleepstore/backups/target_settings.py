"""The checks of the section ``backup`` for ``bleepstore config check``.

A server starts despite all of these mistakes, because its clients do not depend on its backups.
"""

from __future__ import annotations

from collections.abc import Iterator

from bleepstore.backups.target_key import why_misplaced
from bleepstore.config.data_directory import store_folders
from bleepstore.keys.backup_key import backup_section, configured_target, shared_key_warnings
from bleepstore.optional.parts import part_with
from bleepstore.settings import ConfigError, Settings


def check_backup(settings: Settings) -> list[str]:
    """Raises ConfigError if the key is in a wrong place. Returns warnings."""
    url, key = configured_target(settings)
    if key is not None and (reason := why_misplaced(key, store_folders(settings), url)):
        reason = reason.replace(str(key), settings.shown(key))
        raise ConfigError(f"{settings.sources['backup.key_file']}: backup.key_file: {reason}")
    if reason := why_not_for_cluster(settings, url):
        raise ConfigError(f"{settings.sources['backup.aws.conditions']}: {reason}")
    return [*_unused_settings(settings, url), *shared_key_warnings(settings)]


def why_not_for_cluster(settings: Settings, url: str) -> str:
    """Two nodes can both believe for a moment that they have the task, and only a precondition stops one."""
    conditions = getattr(settings.sections.get("backup.aws"), "conditions", "")
    if settings.metadata.engine != "raft" or not url.startswith("s3://") or conditions != "single_writer":
        return ""
    return (
        "backup.aws.conditions: single_writer is not safe in a cluster, where any node can write backups: "
        "remove it, and use a service that honours If-None-Match"
    )


def _unused_settings(settings: Settings, url: str) -> Iterator[str]:
    if backup_section(settings) is None:
        return
    given = {name: source for name, source in settings.sources.items() if name.startswith("backup.")}
    given.pop("backup.to", None)
    if given and not url:
        name = "backup.every" if "backup.every" in given else min(given)
        yield f"{given[name]}: {name}: the server makes no backups, because backup.to is not set"
    scheme = url.partition("://")[0]
    if (used := part_with("schemes", scheme)) is not None:
        for name, source in given.items():
            if name.count(".") > 1 and not name.startswith(f"backup.{used.name}."):
                yield f"{source}: {name}: is not used, because backup.to begins with {scheme}://"
