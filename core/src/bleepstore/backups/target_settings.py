"""The warnings about the section ``backup`` for ``bleepstore config check``."""

from __future__ import annotations

from collections.abc import Iterator

from bleepstore.config.backup_key import configured_target, shared_key_warnings
from bleepstore.optional.parts import part_with
from bleepstore.settings import Settings


def backup_warnings(settings: Settings) -> list[str]:
    """Warnings about settings for backups that have no effect, or that share a key."""
    return [*_unused_settings(settings, configured_target(settings)[0]), *shared_key_warnings(settings)]


def _unused_settings(settings: Settings, url: str) -> Iterator[str]:
    if "backup" not in settings.sections:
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
