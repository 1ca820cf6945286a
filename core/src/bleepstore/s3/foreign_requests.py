"""Finds requests for features of other servers that look like a plain operation of S3.

Unknown query names and headers are ignored, as on AWS. For the names here, that would run another operation
than the client asked for:

- ``events`` listens for MinIO's notifications. minio-py takes a listing for the end of the stream, and asks
  again without end.
- With ``X-Tigris-Snapshot-Version``, DeleteBucket deletes a snapshot, and reads return the past. The feature
  ``snapshots`` answers most of these requests (:class:`~bleepstore.s3.endpoints.SnapshotApi`). Such a name in
  the query is refused.
- :mod:`bleepstore.s3.minio_extensions` has the other names of MinIO, and is imported by the first of them.

Authority: https://www.tigrisdata.com/docs/buckets/snapshots-and-forks
"""

from __future__ import annotations

import re
from collections.abc import Set
from functools import partial

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.s3.authorization import authorize, load
from bleepstore.s3.endpoints import SnapshotApi
from bleepstore.s3.minio_names import MINIO, MINIO_PARAMETERS, NEW_VERSION, REPLICATION_STATUS, SNOWBALL
from bleepstore.s3.registry import Registry

_EVENTS = "events"
_TIGRIS = "x-tigris-"
_PARAMETERS = MINIO_PARAMETERS | {_EVENTS}
_is_tigris_header = re.compile(f"{_TIGRIS}(fork(-|$)|.*snapshot)").match
_FORCE_DELETE = f"{_TIGRIS}force-delete"
"""Without the feature it is ignored: DeleteBucket then refuses a bucket that has objects."""


def may_be_foreign(x: Exchange) -> bool:
    """Whether a request may have one of these names, and its operation is one of S3 without such a name.

    The operations of plugins handle the names themselves.
    """
    names, query = "".join(x.headers), x.query
    if not (
        MINIO in names
        or _TIGRIS in names
        or (x.method != "GET" and (SNOWBALL in x.headers or REPLICATION_STATUS in x.headers))
        or (query and _has_foreign_parameter(x))
    ):
        return False
    row, built_in = x.operation, x.services.shared[Registry].built_in_operations()
    if any(item.partition("=")[0] in _PARAMETERS or _is_tigris_header(item.lower()) for item in row.query):
        return False
    if any(name.startswith(MINIO) or name == SNOWBALL or _is_tigris_header(name) for name in row.headers):
        return False
    return any(row.name == known.name for known in built_in)


def _has_foreign_parameter(x: Exchange) -> bool:
    return (
        not _PARAMETERS.isdisjoint(x.query)
        or ("versionId" in x.query and x.operation.name in NEW_VERSION)
        or _TIGRIS in "".join(x.query).lower()
    )


def _tigris_parameter(x: Exchange) -> str | None:
    """A name for snapshots or forks in the query, in any case."""
    return next((name for name in x.query if _is_tigris_header(name.lower())), None)


async def snapshot_handler(x: Exchange, *, has_wrappers: bool) -> Handler | None:
    """Let the feature ``snapshots`` load and authorize a request. ``None``: it does not answer this one.

    A request that also names a version or an extension of MinIO is never for it. Wrappers may know these
    headers themselves, so they also get a refused request if its plain operation is allowed. Raises S3Error.
    """
    api, names = x.services.shared.get(SnapshotApi), _snapshot_headers(x)
    if api is None or not names or any(name.startswith(MINIO) for name in x.headers):
        return None
    listings = (spec.name for spec in x.services.shared[Registry].listings())
    if not x.query.keys().isdisjoint((*_PARAMETERS, "versionId", *listings)) or _tigris_parameter(x):
        return None
    answer: Handler | S3Error | None
    try:
        answer = await api.authorize(x, names)
    except S3Error as refusal:
        if not has_wrappers:
            raise
        try:
            await _authorize_plain(x)
        except S3Error:
            raise refusal from None
        answer = refusal
    return None if answer is None else partial(_answer_unless_removed, answer, names)


def _snapshot_headers(x: Exchange) -> set[str]:
    names = set(filter(_is_tigris_header, x.headers))
    if _FORCE_DELETE in x.headers and x.operation.name == "DeleteBucket":
        names.add(_FORCE_DELETE)
    return names


async def _authorize_plain(x: Exchange) -> None:
    x.bucket = x.object = None
    await load(x)
    await authorize(x)


async def _answer_unless_removed(answer: Handler | S3Error, names: Set[str], x: Exchange) -> Reply:
    """If a wrapper has removed the headers, the request is for the plain operation."""
    if _snapshot_headers(x) != names:
        await _authorize_plain(x)
        assert x.operation.handler is not None
        return await answer_foreign(x.operation.handler, x)
    if isinstance(answer, S3Error):
        raise answer
    return await answer(x)


async def answer_foreign(handler: Handler, x: Exchange) -> Reply:
    """Call the handler, or raise S3Error NotImplemented.

    It runs inside the wrappers of plugins, which can answer the request, or remove the name and pass it on.
    """
    from bleepstore.s3.minio_extensions import answer

    if _EVENTS in x.query:
        message = "Listening for events (?events) is not implemented. Use bucket notifications instead."
        raise S3Error("NotImplemented", message)
    _refuse_tigris_names(x)
    return await answer(handler, x)


def _refuse_tigris_names(x: Exchange) -> None:
    if name := _tigris_parameter(x):
        message = f"The parameter {name[:256]} is not implemented. Send it as a signed header."
        raise S3Error("NotImplemented", message)
    if name := next(filter(_is_tigris_header, x.headers), None):
        raise S3Error("NotImplemented", Header=name[:256])


def refuse_foreign_read(x: Exchange, error: S3Error) -> None:
    """Raises S3Error NotImplemented if ``error`` says that a key is missing which the client may expect.

    MinIO would find it in an archive, and Tigris in a snapshot.
    """
    if error.code == "NoSuchKey" and may_be_foreign(x):
        from bleepstore.s3.minio_extensions import refuse_reading

        _refuse_tigris_names(x)
        refuse_reading(x)


def refuse_foreign_post(x: Exchange) -> None:
    """Raises S3Error NotImplemented if a request without an operation of S3 is one of MinIO."""
    if x.method == "POST":
        from bleepstore.s3.minio_extensions import refuse_post

        refuse_post(x)
