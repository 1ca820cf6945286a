"""Chooses for how long a target keeps its points. Each point records that time, and passes it on."""

from __future__ import annotations

from bleepstore.settings import Settings

from bleepstore_backup.settings import BackupSettings, spelling_of
from bleepstore_backup.targets.points import Point


def keep_for(settings: Settings, url: str, newest: Point | None) -> int:
    """The value of ``Point.keep`` for the next point at a target.

    A command may lack the configuration of the server. So the default, and the setting for another target,
    never shorten the time that the target has.
    """
    section = settings.sections.get("backup")
    section = section if isinstance(section, BackupSettings) else BackupSettings()
    if newest is None or not newest.keep:
        return int(section.keep)
    if "backup.keep" not in settings.sources:
        return newest.keep
    is_for_this_target = not section.to or spelling_of(section.to) == spelling_of(url)
    return int(section.keep if is_for_this_target else max(section.keep, newest.keep))
