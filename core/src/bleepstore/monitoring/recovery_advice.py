"""Replaces the advice for damaged metadata if the storage backend cannot follow it.

``salvage`` and ``restore --missing`` work only with the local backend. The metadata engine does not know the
backend, so its messages name these commands. The code that shows a message adapts it to the store.
"""

from __future__ import annotations

from bleepstore.metadata._damage_report import (
    METADATA_REMEDY,
    RESTORE_KEY,
    SALVAGE,
    SALVAGE_LOG,
    SALVAGE_STEPS,
)
from bleepstore.settings import Settings
from bleepstore.storage import Layout

MANUAL = "docs/reference/troubleshooting.md#the-database-is-malformed"
RESTORE = (
    "stop the server, move the database and its -wal file to another folder, and run "
    "`bleepstore restore DIR BACKUP`"
)
AFTER_RESTORE = {
    Layout.OPAQUE: (
        "Then run `bleepstore scrub`, without --trash: the blobs that were written since the backup are the "
        "only copy of their objects"
    ),
    Layout.NATIVE: (
        "Without a backup, run `bleepstore import --claim DIR` instead, "
        "which loses users, tags, ACLs and bucket settings"
    ),
}
ON_NODE = "the node copies the database from the other nodes automatically. If none has an intact one"


def for_backend(text: str, settings: Settings, layout: Layout | None = None) -> str:
    """The text with advice that this store can follow. Call this before its commands are completed.

    ``layout`` is ``None`` if the backend has not been built, for example because the database cannot be read.
    """
    if _can_follow_salvage(settings):
        return text

    steps = _restore_steps(settings, layout)
    sentences = f"{steps[0].upper()}{steps[1:]}."
    # The whole remedy comes first, because it contains one of the others.
    for remedy in (METADATA_REMEDY, SALVAGE_STEPS, RESTORE_KEY):
        text = text.replace(remedy, sentences)
    for clause in (SALVAGE, SALVAGE_LOG):
        text = text.replace(clause, steps)
    return text


def with_lost_database(refusal: str) -> str:
    """Add the advice for a lost database to the refusal of a new store by a third party's opaque backend."""
    return (
        f"{refusal}; if that store's metadata is lost, run `bleepstore restore DIR BACKUP`. "
        f"{AFTER_RESTORE[Layout.OPAQUE]}"
    )


def _can_follow_salvage(settings: Settings) -> bool:
    """For a served folder or bucket, ``salvage`` prints the commands that serve it again."""
    backend = settings.storage.backend
    if backend in ("aws", "azure", "gcp"):  # only these can serve a bucket
        return getattr(settings.sections.get(f"storage.{backend}"), "as_bucket", None) is not None
    return backend in ("local", "files")


def _restore_steps(settings: Settings, layout: Layout | None) -> str:
    if settings.metadata.engine != "sqlite":
        return f"{ON_NODE}, restore a backup of the metadata: see {MANUAL}"
    if layout is None:
        return f"{RESTORE}; see {MANUAL}"
    return f"{RESTORE}. {AFTER_RESTORE[layout]}"
