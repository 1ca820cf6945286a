"""Warns of settings that ask for the work of a feature that is not installed."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from bleepstore.config.environment import PREFIX
from bleepstore.config.notification_targets import TARGETS, minio_switches
from bleepstore.config.parsing.file import dotted
from bleepstore.config.parsing.setting_values import Place
from bleepstore.optional.install_command import install_command
from bleepstore.optional.parts import PARTS

WITH_LOCAL = "is disabled together with local: remove local from plugins.disabled"


def unused_settings(
    features: Collection[str], places: Iterable[Place], environ: Mapping[str, str], disabled: Collection[str]
) -> Iterator[str]:
    """One line for each such setting or section. ``places`` locates all that the configuration has."""
    given = {dotted(place.at): str(place) for place in places}
    for variable, _ in minio_switches(environ):
        given.setdefault(dotted(TARGETS), variable)
    # An operator who disables the unused local backend may not expect to lose the backups.
    implied = {"backup"} if "local" in disabled and "backup" not in disabled else set()
    for part in (PARTS[name] for name in sorted({*features, *implied})):
        for section in part.sections:
            prefix = f"{PREFIX}{section.upper()}_"
            if variables := [name for name in environ if name.startswith(prefix)]:
                given.setdefault(section, min(variables))
        for setting in (*part.sections, *part.settings):
            if setting in given:
                reason = WITH_LOCAL if part.name in implied else f"is not installed: {install_command(part)}"
                yield f"{given[setting]}: needs the feature {part.name}, which {reason}"
