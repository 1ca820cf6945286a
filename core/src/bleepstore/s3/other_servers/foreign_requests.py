"""Finds requests for a later S3 or for another server that look like a plain operation, and refuses them.

``foreign_names`` has the table that decides about each name. A request is refused inside the
wrappers of plugins, which can answer it, or remove the name and pass it on. The feature ``snapshots`` answers
most requests with Tigris's headers for snapshots and forks (:class:`~bleepstore.s3.endpoints.SnapshotApi`).

Authority: https://www.tigrisdata.com/docs/buckets/snapshots-and-forks
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set
from functools import partial

from bleepstore.auth.signatures.presigned_headers import NO_HEADER_PARAMETERS
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.s3.authorization import authorize, load
from bleepstore.s3.endpoints import SnapshotApi
from bleepstore.s3.other_servers.foreign_names import (
    BUCKET_PATCH,
    FAMILIES,
    KNOWN,
    KNOWN_HEADERS,
    KNOWN_PARAMETERS,
    MINIO,
    MINIO_FIELD,
    MINIO_PREFIX,
    NEW_VERSION,
    PARAMETERS,
    PUBLIC_LISTING,
    RENAME_SOURCE,
    REPLICATION_STATUS,
    SNAPSHOTS,
    SNOWBALL,
    SOFT_DELETE,
    STORAGE_CLASS,
    SUBRESOURCE,
    TIGRIS_PREFIX,
    Rule,
    header_rule,
    refusal,
)
from bleepstore.s3.registry import Registry
from bleepstore.s3.router import OperationTable

_READS = ("GET", "HEAD")
_FORCE_DELETE = f"{TIGRIS_PREFIX}force-delete"
_USUAL = KNOWN_PARAMETERS | NO_HEADER_PARAMETERS | {"uploadId"}
"""Query names that are never refused. Most requests have no others."""
_CHECKED = frozenset(PARAMETERS.keys() - KNOWN_PARAMETERS - {"versionId"})
_UNSIGNED_STS = (
    "AssumeRoleWithWebIdentity, AssumeRoleWithClientGrants, AssumeRoleWithLDAPIdentity, "
    "AssumeRoleWithCertificate and AssumeRoleWithCustomToken are not implemented. Call AssumeRole with a "
    "user's access key."
)


def may_be_foreign(x: Exchange) -> bool:
    """Whether the table may refuse a name of a request, and its operation is one of S3 without such a name.

    It runs for each request, so it first looks only for parts of names. An operation of a plugin handles the
    names itself, except an unknown sub-resource if no query name has selected it.
    """
    headers = x.headers
    query = x.query
    names = "".join(headers)
    if not (
        MINIO_PREFIX in names
        or TIGRIS_PREFIX in names
        or (headers.get("accept") == "application/json" and x.bucket_name is None)
        or (
            x.method not in _READS
            and (
                SNOWBALL in headers
                or REPLICATION_STATUS in headers
                or (RENAME_SOURCE in headers and "renameObject" not in query)
                or ((STORAGE_CLASS in headers or PUBLIC_LISTING in headers) and x.key is None)
                or (
                    ("-if-" in names or "-lock-" in names or "-encryption-" in names)
                    and _has_unknown(headers)
                )
            )
        )
        or (query and not query.keys() <= _USUAL and _has_foreign_parameter(x))
    ):
        return False
    row = x.operation
    if any(
        item.partition("=")[0] in _CHECKED or header_rule(item.lower()) is SNAPSHOTS for item in row.query
    ):
        return False
    if any(header_rule(name) is not KNOWN for name in row.headers):
        return False
    if any(row.name == known.name for known in x.services.shared[Registry].built_in_operations()):
        return True
    return not row.query and _subresource(x, ()) is not None


def _has_unknown(headers: Mapping[str, str]) -> bool:
    return any(name.startswith(FAMILIES) for name in headers.keys() - KNOWN_HEADERS)


def _has_foreign_parameter(x: Exchange) -> bool:
    query = x.query
    return (
        not _CHECKED.isdisjoint(query)
        or ("versionId" in query and x.operation.name in NEW_VERSION)
        or TIGRIS_PREFIX in "".join(query).lower()
        or ("" in query.values() and _subresource(x, x.operation.query) is not None)
    )


def _subresource(x: Exchange, own: tuple[str, ...]) -> str | None:
    """The first query name without a value that neither ``own`` nor the table has.

    Browsers and people add such names to links (``cat.jpg?1699999``), so a read counts only if it is signed
    in its headers. A form ignores its query. In a write, the sub-resource of another row counts too: a
    request to delete a part must not abort the upload.
    """
    names = [name for name, value in x.query.items() if not (value or name in own or name in PARAMETERS)]
    names = [name for name in names if name and not name.lower().startswith("x-")]
    if not names:
        return None
    is_read = x.method in _READS
    is_form = x.method == "POST" and x.key is None and not own
    if (is_read or is_form) and "authorization" not in x.headers:
        return None
    known = _listing_names(x, own)
    table = x.services.shared.get(OperationTable)
    if table is not None and (is_read or not own):
        # The further query names of a plugin's row select nothing by themselves, so they stay unknown.
        known |= table.subresources
    return next((name for name in names if name not in known), None)


def _listing_names(x: Exchange, own: tuple[str, ...]) -> set[str]:
    """The query names that plugins have added to the operation with the query names ``own``."""
    is_listing = "list-type=2" in own or "versions" in own
    return {spec.name for spec in x.services.shared[Registry].listings()} if is_listing else set()


def _objections(x: Exchange) -> Iterator[tuple[Rule, str, str]]:
    """The rule, the kind and the name of each header and parameter that the table refuses."""
    candidates = [(header_rule(name), "header", name, value) for name, value in x.headers.items()]
    of_plugins = _listing_names(x, x.operation.query)
    for name, value in x.query.items():
        if name in of_plugins:
            continue
        rule = PARAMETERS.get(name, KNOWN)
        if name.lower().startswith(TIGRIS_PREFIX) and not header_rule(name.lower()).is_default:
            rule = header_rule(name.lower())
        candidates.append((rule, "parameter" if value else "sub-resource", name, value))
    if subresource := _subresource(x, x.operation.query):
        candidates.insert(0, (SUBRESOURCE, "sub-resource", subresource, ""))
    for rule, kind, name, value in candidates:
        if _is_refused(x, rule, value):
            yield rule, kind, name


def _is_refused(x: Exchange, rule: Rule, value: str) -> bool:
    if rule.passes(x, value):
        return False
    if rule is SUBRESOURCE and not x.operation.query:
        return True
    is_of_plugin = x.operation.name in x.services.shared[Registry].third_parties.operations
    return not (rule.is_default and is_of_plugin)


async def answer_foreign(handler: Handler, x: Exchange) -> Reply:
    """Call the handler, or raise S3Error NotImplemented. It runs inside the wrappers of plugins."""
    if x.method not in _READS and MINIO_PREFIX in "".join(x.headers):
        from bleepstore.s3.other_servers.minio_force import forced
        from bleepstore.s3.other_servers.minio_replicas import translate_replica

        await translate_replica(x)
        handler = partial(forced, handler)
    for objection in _objections(x):
        raise refusal(*objection)
    return await handler(x)


def refuse_foreign_lookup(x: Exchange, error: S3Error) -> None:
    """Refuse with NotImplemented if ``error`` says that something is missing which the client may expect.

    MinIO would find a key in an archive, and Tigris in a snapshot. No wrapper has seen the request, so an
    unknown name counts only if no third party has one. MinIO's replicas are not translated yet.
    """
    if error.status in (404, 405) and may_be_foreign(x):
        has_wrappers = x.services.shared[Registry].third_parties.have_wrappers
        for rule, kind, name in _objections(x):
            if not (rule.is_default and has_wrappers) and (rule.vendor != MINIO or x.method in _READS):
                raise refusal(rule, kind, name)


def refuse_foreign_fields(x: Exchange, fields: Mapping[str, str]) -> None:
    """Refuse MinIO's form fields, and those that are refused as headers. Raises S3Error NotImplemented."""
    for name, value in fields.items():
        if name.startswith(MINIO_PREFIX):
            raise refusal(MINIO_FIELD, "form field", name)
        if name.startswith(FAMILIES) and _is_refused(x, rule := header_rule(name), value):
            raise refusal(rule, "form field", name)


def refuse_foreign_method(x: Exchange) -> None:
    """Refuse a request without a row with NotImplemented, if it is for a later S3 or another server."""
    query = x.query
    content_type = x.headers.get("content-type", "")
    if x.method == "POST":
        is_form = content_type.startswith("application/x-www-form-urlencoded")
        if x.bucket_name is None and "authorization" not in x.headers and (is_form or "Action" in query):
            raise S3Error("NotImplemented", _UNSIGNED_STS)
        for name in sorted(query.keys() & _CHECKED):
            if not PARAMETERS[name].passes(x, query[name]):
                raise refusal(PARAMETERS[name], "parameter", name)
    is_for_bucket = x.bucket_name is not None and x.key is None
    if is_for_bucket and x.method == "POST" and "restore" in query:
        raise refusal(SOFT_DELETE, "sub-resource", "restore")
    if is_for_bucket and x.method == "PATCH" and content_type == "application/json":
        raise refusal(BUCKET_PATCH, "method", "PATCH")
    if unknown := _subresource(x, ()):
        raise refusal(SUBRESOURCE, "sub-resource", unknown)


# --- snapshots and forks ----------------------------------------------------------------------------


async def snapshot_handler(x: Exchange, *, has_wrappers: bool) -> Handler | None:
    """Let the feature ``snapshots`` load and authorize a request. ``None``: it does not answer this one.

    A request that also names a version or an extension of MinIO is never for it. Wrappers may know these
    headers themselves, so they also get a refused request if its plain operation is allowed. Raises S3Error.
    """
    api = x.services.shared.get(SnapshotApi)
    names = _snapshot_headers(x)
    if api is None or not names or any(name.startswith(MINIO_PREFIX) for name in x.headers):
        return None
    listings = (spec.name for spec in x.services.shared[Registry].listings())
    if not x.query.keys().isdisjoint(("versionId", *listings)):
        return None
    answer: Handler | S3Error | None
    try:
        answer = await api.authorize(x, names)
    except S3Error as error:
        if not has_wrappers:
            raise
        try:
            await _authorize_plain(x)
        except S3Error:
            raise error from None
        answer = error
    return None if answer is None else partial(_answer_unless_removed, answer, names)


def _snapshot_headers(x: Exchange) -> set[str]:
    names = {name for name in x.headers if header_rule(name) is SNAPSHOTS}
    if _FORCE_DELETE in x.headers and x.operation.name == "DeleteBucket":
        names.add(_FORCE_DELETE)
    return names


async def _authorize_plain(x: Exchange) -> None:
    x.bucket = x.object = None
    await load(x)
    await authorize(x)


async def _answer_unless_removed(answer: Handler | S3Error, names: Set[str], x: Exchange) -> Reply:
    """Answer a snapshot request, or run the plain operation if a wrapper has removed its headers."""
    if _snapshot_headers(x) != names:
        await _authorize_plain(x)
        assert x.operation.handler is not None
        return await answer_foreign(x.operation.handler, x)
    for rule, kind, name in _objections(x):
        if kind != "header" or name not in (*names, "accept"):  # the list of forks is JSON
            raise refusal(rule, kind, name)
    if isinstance(answer, S3Error):
        raise answer
    return await answer(x)
