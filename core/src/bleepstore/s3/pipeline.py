"""Takes an S3 request, the Exchange ``x``, from its address to its reply.

1. Find bucket and key, and the operation's *row* in the table: its route, permission and handler.
2. Authenticate the request by its headers.
3. Load the bucket, object or upload that the row requires.
4. Authorize the request.
5. Refresh, if a folder or a cloud bucket is served: update records from it, and authorize changes again.
6. Load and authorize the copy source, if there is one.
7. Call the handler, inside the wrappers of plugins.

So no handler can forget to authorize, and a denied request is answered before its body is read. A request
without a row gets 405, and a row without a handler 501. Errors of the metadata engine and of the storage
backend become S3Errors here. A cluster node that may lack writes answers 503 in place of a *doubtful* reply:
a listing, or an error that says that something is missing, different or denied.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import lru_cache, partial

from bleepstore.access import Scope
from bleepstore.auth.signatures.presigned_headers import NO_HEADER_PARAMETERS, with_query_headers
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, ExchangeWrapper, Handler, Load, Operation, Reply, Services
from bleepstore.http import unknown_domain
from bleepstore.http.address import MAX_HOST_LENGTH, Addressing
from bleepstore.http.entrance import authenticate
from bleepstore.http.isolated_node import CUT_OFF, catch_up, is_doubtful
from bleepstore.http.rehearsal_hooks import RehearsalHooks
from bleepstore.http.revocations import check_named_key, must_refuse, refusal
from bleepstore.metadata import MetadataEngine
from bleepstore.objects.blob_keeping import keeping_object
from bleepstore.s3.authorization import (
    REQUESTER_PAYS,
    authorize,
    authorize_again,
    is_owner,
    load,
    load_source,
    may_mean,
)
from bleepstore.s3.documents import read_body
from bleepstore.s3.error_replies import FAULTS, s3_error
from bleepstore.s3.headers.cors_headers import CORS_DOCUMENT, VARY, origin_headers, preflight
from bleepstore.s3.headers.encryption_headers import key_of_read
from bleepstore.s3.other_servers.foreign_names import CONSISTENT
from bleepstore.s3.other_servers.foreign_requests import (
    answer_foreign,
    may_be_foreign,
    refuse_foreign_lookup,
    refuse_foreign_method,
    snapshot_handler,
)
from bleepstore.s3.other_servers.key_spellings import read_plus_as_space, try_key_with_spaces, use_stored_key
from bleepstore.s3.other_servers.minio_calls import drop_ignored_arguments
from bleepstore.s3.router import OperationTable
from bleepstore.s3.unimplemented import not_implemented
from bleepstore.storage import Layout

CONSISTENCY = "x-bleepstore-consistency"
"""If this header is ``strong``, a read of a cluster finds all writes that were acknowledged before it."""

# Python 3.11 needs 0.1 us to get a member of an enum, and a request needs a dozen.
_SERVICE = Scope.SERVICE
_BUCKET = Scope.BUCKET
_OBJECT = Scope.OBJECT
_LOAD_DATA = Load.OBJECT_DATA
_METHODS = ("HEAD", "DELETE", "POST", "GET", "PUT")


class Pipeline:
    """Answers requests to the S3 API."""

    def __init__(
        self,
        services: Services,
        table: OperationTable,
        addressing: Addressing,
        wrappers: Sequence[ExchangeWrapper] = (),
    ) -> None:
        self._services = services
        self._table = table
        self._has_default_cors = bool(services.settings.server.cors_origins)
        self._addressing = addressing
        self._wrappers = wrappers
        buckets_in_host = partial(unknown_domain.buckets_in_host, services.settings.server)
        self._buckets_in_host = lru_cache(maxsize=1024)(buckets_in_host)

        # The variants of the steps are chosen once, so that a request does not pay for modes that are off.
        self._replicated = services.metadata.replicated
        self._process = self._process_in_cluster if self._replicated else self._process_request

        self._load = load
        self._authorize = authorize
        self._refresh = None
        if services.objects is not None and services.objects._refreshes:
            from bleepstore.s3.folder_requests import (
                authorize_before_refresh,
                load_with_checked_key,
                load_with_new_folder,
                refresh,
            )

            self._load = load_with_new_folder if services.objects.is_watched else load_with_checked_key
            self._authorize = authorize_before_refresh
            self._refresh = refresh
        elif services.objects is not None and services.storage.capabilities.layout is Layout.NATIVE:
            self._refresh = _refresh_in_gateway

        self._run: Callable[[Exchange, Operation], Awaitable[Reply]] = self._run_operation
        intercept = RehearsalHooks.of(services).intercept
        if intercept:  # a server for tests sees each request before its authorization, to inject faults
            self._run = lambda x, _: intercept(x, self._run_intercepted)

        self._handlers = {
            row.name: wrapped(_handler_of(row), wrappers) for row in table.rows if row.handler is not None
        }

    async def answer(self, x: Exchange, process: Handler | None = None) -> Reply:
        """The reply to ``x``. Raises S3Error.

        ``process`` answers in place of an operation of S3. Its reply gets the same CORS headers.
        """
        process = process or self._process
        address = self._addressing.resolve(x.host, x.raw_path)
        x.bucket_name = address.bucket
        x.key = address.key

        if x.method == "OPTIONS":
            return await self._preflight(x)  # a CORS preflight has no signature and no row

        if "origin" not in x.headers:
            reply = await process(x)
            if self._has_default_cors or (x.bucket is not None and CORS_DOCUMENT in x.bucket.documents):
                # The reply to an <img> lacks the CORS headers. A browser must not take it from its cache
                # when a script requests the same URL.
                reply.headers["vary"] = VARY
            return reply

        # Errors also get these headers, or a browser would hide them from the script.
        cors_headers = await origin_headers(x)
        try:
            reply = await process(x)
        except S3Error as error:
            if not must_refuse(x):  # they show the stored rules
                error.headers |= cors_headers
            raise
        reply.headers |= cors_headers
        return reply

    async def _preflight(self, x: Exchange) -> Reply:
        """The reply to OPTIONS, or a 503 if this node may have outdated rules."""
        if x.bucket_name is not None and must_refuse(x):
            raise refusal()

        was_stale = self._services.metadata.is_cut_off
        try:
            return await preflight(x)
        except S3Error as error:
            if is_doubtful(x, error, was_stale=was_stale):
                raise S3Error("ServiceUnavailable", CUT_OFF) from error
            raise

    async def _process_in_cluster(self, x: Exchange) -> Reply:
        """The reply of a node that may have lost contact with the rest of the cluster."""
        check_named_key(x)  # a refused client does not wait for the other nodes
        if not self._services.metadata.is_cut_off:
            return await self._process_unless_doubtful(x)

        # A load balancer for TCP, such as a Service of Kubernetes, keeps the open connections of a node
        # that is not ready. Their clients get another node only if this one closes them.
        try:
            reply = await self._process_unless_doubtful(x)
        except S3Error as error:
            error.headers["connection"] = "close"
            raise
        reply.headers = {**reply.headers, "connection": "close"}
        return reply

    async def _process_unless_doubtful(self, x: Exchange) -> Reply:
        """The reply, or a 503 if it may be wrong because this node lacks writes."""
        # The other nodes stop waiting for this one when its lease ends, long before it counts as cut off. A
        # write then catches up first, because a client gives up a whole upload after one wrong 404.
        metadata = self._services.metadata
        was_stale = metadata.is_cut_off
        if x.method not in ("GET", "HEAD") and not metadata.has_lease and not self._is_query(x):
            has_caught_up = await catch_up(metadata)
            was_stale = not has_caught_up

        try:
            reply = await self._process_request(x)
        except S3Error as error:
            if is_doubtful(x, error, was_stale=was_stale):
                raise S3Error("ServiceUnavailable", CUT_OFF) from error
            raise
        if is_doubtful(x, was_stale=was_stale):
            raise S3Error("ServiceUnavailable", CUT_OFF)
        return reply

    def _is_query(self, x: Exchange) -> bool:
        """Whether a request only reads its object, as SelectObjectContent does with a POST."""
        if x.key is None:
            return False
        operation = self._table.find(x.method, _OBJECT, x.query, x.headers)
        return operation is not None and operation.queries_object

    async def _process_request(self, x: Exchange) -> Reply:
        """Find the operation, authenticate the request, and run the operation."""
        if x.key is not None:
            scope = _OBJECT
        elif x.bucket_name is not None:
            scope = _BUCKET
        else:
            scope = _SERVICE

        # A presigned URL can have headers in its query, and they can select the operation.
        headers = x.headers
        if x.query and not x.query.keys() <= NO_HEADER_PARAMETERS:
            headers = with_query_headers(x)
        operation = self._table.find(x.method, scope, x.query, headers)
        if operation is None:
            # The two calls raise a more helpful error if they recognize what the client has tried.
            refuse_foreign_method(x)
            if scope is _SERVICE and x.method == "GET":
                unknown_domain.refuse_listing_without_bucket(x)
            is_form_for_key = scope is _OBJECT and x.method == "POST"  # the key may be meant as a bucket
            if is_form_for_key and self._addressing.has_bucket_by_domain(x.host, x.raw_path):
                x._host_explains_error = True
            raise self._method_not_allowed(x, scope)
        x.operation = operation

        if x.services.dialect is not None:
            # A *dialect* gives the store the rules of another server, which may spell keys differently.
            # This precedes the authorization, or another spelling of a key could evade a policy.
            use_stored_key(x)

        if self._replicated and is_strong(self._services.metadata, headers):
            # This precedes the authentication, because another node may have deleted the access key.
            try:
                await self._services.metadata.current()
            except FAULTS as fault:
                raise s3_error(fault, x) from fault

        authentication = await authenticate(x)
        x.authentication = authentication
        x.body.authenticated(authentication)
        if authentication.plus_is_space:
            read_plus_as_space(x, self._addressing)

        # Headers and query change only now, because the signature covers them as they were sent.
        query_headers = authentication.query_headers
        x.headers = {**headers, **query_headers} if query_headers else headers
        if x.services.dialect is not None:
            drop_ignored_arguments(x)

        try:
            if scope is _SERVICE and operation.name == "ListBuckets":
                # This precedes the authorization, whose refusal would name the wrong permission.
                unknown_domain.refuse_listing_without_bucket(x)
            # The length comes first, so that a long host does not enter the cache.
            if len(x.host) <= MAX_HOST_LENGTH and self._buckets_in_host(x.host):
                await self._refuse_bucket_in_unknown_host(x)
            if (
                operation.loads is _LOAD_DATA and not operation.queries_object
            ) or operation.source is not None:
                # Register as a reader before the record is loaded. Otherwise a concurrent delete could
                # remove the object's data before the handler opens them.
                with self._services.metadata.reading():
                    return await self._run(x, operation)
            return await self._run(x, operation)
        except FAULTS as fault:
            raise s3_error(fault, x) from fault
        except S3Error as error:
            is_bucket_missing = error.code == "NoSuchBucket" and x.bucket is None
            if is_bucket_missing and self._addressing.has_bucket_by_domain(x.host, x.raw_path):
                x._host_explains_error = True
            raise

    async def _refuse_bucket_in_unknown_host(self, x: Exchange) -> None:
        """Refuse a request whose path may be a key of the bucket in its host. Raises S3Error."""
        if x.identity.anonymous or self._addressing.of_plugins(x.host, x.raw_path) is not None:
            return
        for name in self._buckets_in_host(x.host):
            bucket = await self._services.metadata.bucket(name)
            if bucket is not None and await may_mean(x, bucket):
                raise unknown_domain.ambiguous_host_error(x.host, name)

    async def _run_intercepted(self, x: Exchange) -> Reply:
        try:
            return await self._run_operation(x, x.operation)
        except FAULTS as fault:
            raise s3_error(fault, x) from fault

    def _method_not_allowed(self, x: Exchange, scope: Scope) -> S3Error:
        allowed = [method for method in _METHODS if self._table.find(method, scope, x.query, x.headers)]
        kind = "UPLOAD" if "uploadId" in x.query else scope.value.upper()
        headers = {"allow": ", ".join(allowed)}
        return S3Error("MethodNotAllowed", Method=x.method, ResourceType=kind, headers=headers)

    async def _run_operation(self, x: Exchange, operation: Operation) -> Reply:
        """Load the records, authorize the request, and call the handler."""
        # A *foreign* request has a header or parameter of another server, or of a later S3. It gets a 501 if
        # ignoring that name would change its meaning.
        is_foreign = may_be_foreign(x)
        if is_foreign:
            # A request with Tigris's headers for snapshots skips steps 3 to 6. The feature ``snapshots``
            # loads and authorizes it, and chooses its handler (see ``endpoints.SnapshotApi``).
            handler = await snapshot_handler(x, has_wrappers=bool(self._wrappers))
            if handler is not None:
                return await wrapped(handler, self._wrappers)(x)

        await self._load(x)
        if "+" in x.raw_path:
            await try_key_with_spaces(x, self._addressing)

        try:
            await self._authorize(x)
            if self._refresh is not None:
                must_authorize_again = await self._refresh(x)
                if must_authorize_again:
                    await load(x)
                    await authorize(x)
            if operation.source is not None:
                await load_source(x)
        except S3Error as error:
            refuse_foreign_lookup(x, error)  # a 501 replaces a 404 if the other server might find the key
            raise

        handler = self._handlers.get(operation.name)
        if handler is None:
            raise not_implemented(operation)
        if is_foreign:
            handler = wrapped(partial(answer_foreign, _handler_of(operation)), self._wrappers)
        reply = await handler(x)

        if x.bucket is not None and REQUESTER_PAYS in x.bucket.documents and not is_owner(x, x.bucket):
            reply.headers["x-amz-request-charged"] = "requester"
        if not isinstance(reply, Reply):
            raise TypeError(f"the handler of {operation.name}, or a wrapper, returned {reply!r}, not a Reply")
        return reply


def is_strong(metadata: MetadataEngine, headers: Mapping[str, str]) -> bool:
    """Whether a request must see all writes that any node has acknowledged."""
    return (
        metadata.strong
        or headers.get(CONSISTENCY, "").lower() == "strong"
        or not CONSISTENT.isdisjoint(headers)
    )


def wrapped(handler: Handler, wrappers: Sequence[ExchangeWrapper]) -> Handler:
    """A handler inside the wrappers of plugins. The first wrapper is the outermost."""
    for wrapper in reversed(wrappers):
        handler = partial(_call_wrapper, wrapper, handler)
    return handler


async def _call_wrapper(wrapper: ExchangeWrapper, handler: Handler, x: Exchange) -> Reply:
    return await wrapper(x, handler)


def _handler_of(row: Operation) -> Handler:
    assert row.handler is not None
    return partial(_answer_query, row.handler) if row.queries_object else row.handler


async def _refresh_in_gateway(x: Exchange) -> bool:
    """Update a row that another program has outdated. Returns whether it was. Raises StorageFault."""
    if x.object is None or x.operation.loads is _LOAD_DATA:  # a read of the data notices a change itself
        return False
    if not await x.services.objects.is_stale(x.object):
        return False
    await x.services.objects.renew(x.loaded_bucket, x.object)
    return True


async def _answer_query(handler: Handler, x: Exchange) -> Reply:
    """Call the handler of an operation with ``queries_object``."""
    # The client can take long to send its query, and the query can wait for its turn.
    with keeping_object(x.services.metadata, x.loaded_object):
        return await _run_query(handler, x)


async def _run_query(handler: Handler, x: Exchange) -> Reply:
    x.document = await read_body(x, long=True)

    # A query reads its object many times, and cannot start again with another one. So it checks first whether
    # another program has changed the object in the cloud or folder.
    objects = x.services.objects
    if await objects.is_stale(x.loaded_object):
        await objects.renew(x.loaded_bucket, x.loaded_object)
        await authorize_again(x)

    x.customer_key = key_of_read(x, x.loaded_object)
    return await handler(x)
