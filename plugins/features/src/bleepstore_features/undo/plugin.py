"""The plugin for undo."""

from __future__ import annotations

from bleepstore.app.feature import Feature
from bleepstore.plugin import CommandSpec


class UndoPlugin(Feature):
    name = "undo"
    commands = (
        CommandSpec(
            name="undo",
            help="roll a bucket's objects back to an earlier time or a snapshot",
            module="bleepstore_features.undo.commands",
            group="Objects",
            examples=(
                "bleepstore undo s3://photos/2026/ --to 1h --dry-run  # what has changed in the last hour",
                "bleepstore undo photos --snapshot before-import --dry-run  # what differs from a snapshot",
            ),
        ),
    )


plugin = UndoPlugin()
