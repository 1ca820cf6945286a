"""Errors of metadata engines, and the closed set of reasons for which a command is refused."""

from __future__ import annotations

import enum


class Reason(enum.Enum):
    """Why a command was refused."""

    BUCKET_EXISTS = "BucketExists"
    NO_SUCH_BUCKET = "NoSuchBucket"
    BUCKET_NOT_EMPTY = "BucketNotEmpty"
    BUCKET_STATE = "BucketState"
    """The change conflicts with the versioning or object lock of the bucket. The detail has the reason."""
    LOCKED = "Locked"
    """A retention or a legal hold protects the version."""
    NO_SUCH_KEY = "NoSuchKey"
    NO_SUCH_VERSION = "NoSuchVersion"
    NO_SUCH_UPLOAD = "NoSuchUpload"
    IF_MATCH = "If-Match"
    IF_NONE_MATCH = "If-None-Match"
    UPLOAD_CHANGED = "UploadChanged"
    """The parts changed after the generation in the command: read them and decide again."""
    SOURCE_CHANGED = "SourceChanged"
    """The copy source is no longer the version in the command: read it and decide again."""
    OBJECT_CHANGED = "ObjectChanged"
    """The object is no longer the one in the command: read it and authorize again."""
    DOCUMENT_CHANGED = "DocumentChanged"
    """A document of the bucket changed after the caller read it: read it and decide again."""
    IAM_CHANGED = "IamChanged"
    """A document changed after the caller read it: read it and decide again."""
    HELD = "Held"
    """Native layout: another write of the key is being published; wait for it, or resolve it."""
    QUOTA_EXCEEDED = "QuotaExceeded"
    """The write would exceed the quota of the bucket or of its owner."""
    RESERVATION_LOST = "ReservationLost"
    """Another process has resolved the intent: the object upstream is the outcome of the write."""
    JOB_STATE = "JobState"
    """The batch job or its task is not in the state that the command needs, or there are too many jobs."""
    REPLICA_EXISTS = "ReplicaExists"
    """The key has a version with the id of the replica already."""
    TOKEN_REUSED = "TokenReused"  # noqa: S105 - not a secret
    """An earlier rename had the same token and other parameters."""
    TOO_MANY_ANNOTATIONS = "TooManyAnnotations"
    """The version has the maximum number of annotations."""
    RESTORE_RUNNING = "RestoreRunning"
    """The restore of the archived version has not finished."""
    NOT_FOR_TESTS = "NotForTests"
    """The command needs a store that was created for tests."""


class Refused(Exception):
    """A command was refused and changed nothing."""

    def __init__(self, reason: Reason, detail: str = "") -> None:
        super().__init__(reason.value, detail)
        self.reason = reason
        self.detail = detail
        """BUCKET_EXISTS: canonical id of the bucket's owner. HELD: the intent's name. QUOTA_EXCEEDED
        and BUCKET_STATE: a sentence for the client. LOCKED: the lock, for administrators. IF_MATCH of a
        rename: the header. Otherwise empty."""


class MetadataUnavailable(Exception):
    """The outcome of a command is unknown, or the engine is read-only since such an outcome."""


class MetadataOutage(MetadataUnavailable):
    """The process that applies commands died or does not answer: the outcome of this one is unknown."""


class MetadataDamaged(MetadataUnavailable):
    """The read or command needs damaged metadata. Nothing was changed, and other rows may still work."""


class MetadataFull(Exception):
    """The disk is full. The command changed nothing."""


class MetadataBusy(Exception):
    """The command queue is full, or no process takes commands. Nothing was changed: try again later."""


class MetadataFailed(Exception):
    """The engine cannot start: the message is one line for the operator."""
