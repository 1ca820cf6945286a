"""Warnings about valid settings. The server logs them at its start, and ``config check`` prints them.

The engines need not be started, so nothing here depends on a store.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from bleepstore.objects.store import ObjectStore
from bleepstore.settings import Duration, Settings, UpkeepSettings
from bleepstore.storage import StorageBackend


def settings_warnings(
    settings: Settings, storage: StorageBackend, objects: ObjectStore, disabled_features: Collection[str]
) -> Iterator[str]:
    """Warnings about settings that have no effect, or another one than the operator may expect."""
    if settings.encryption.has_root_key and objects.keyring is None:
        if objects.is_watched:
            yield "the root key is not used: the files of a served folder are not encrypted"
        else:
            yield "the root key is not used: a gateway leaves encryption to its cloud"

    days = settings.upkeep.scrub_days
    is_configured = "upkeep.scrub_days" in settings.sources or days != UpkeepSettings().scrub_days
    if days > 0 and is_configured and not storage.capabilities.scrub:
        yield "upkeep.scrub_days has no effect: this storage backend cannot be scrubbed"

    lifecycle = settings.lifecycle
    applies_rules = "lifecycle" not in disabled_features and not lifecycle.paused
    if applies_rules and lifecycle.day != Duration.UNITS["d"]:
        yield f"lifecycle.day is {lifecycle.day}: lifecycle rules use days of this length"

    for user in settings.users:
        groups = [settings.groups[name] for name in user.groups]
        has_rights = user.rights or user.policy or any(group.rights or group.policy for group in groups)
        if not has_rights:
            yield f"user {user.user_name}: the configuration gives it no rights; set `rights`"
