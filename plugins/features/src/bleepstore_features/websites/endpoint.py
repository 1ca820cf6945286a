"""Answers requests to the hosts of websites. It is imported at the first such request.

Each object is read by a GetObject through the pipeline, without authenticators, query and ``x-amz-*``
headers. So a visitor is always anonymous, and can reach no other operation.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/WebsiteHosting.html
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from html import escape
from http import HTTPStatus
from urllib.parse import quote

from bleepstore import xml
from bleepstore.access import ANONYMOUS, Authentication
from bleepstore.auth.policies.named_buckets import is_named
from bleepstore.auth.refusal_reasons import refusal_reason
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply, Services
from bleepstore.http.revocations import must_refuse, refusal
from bleepstore.s3.authorization import REQUESTER_PAYS, may
from bleepstore.s3.error_replies import FAULTS, s3_error
from bleepstore.s3.object import get
from bleepstore.s3.table import READ_ROWS
from bleepstore.xml.shapes import WebsiteConfiguration

from bleepstore_features.websites.operations import WEBSITE
from bleepstore_features.websites.redirects import redirect_all, redirect_by_rule, redirect_to_folder
from bleepstore_features.websites.sites import Site, key_of

REDIRECT = "x-amz-website-redirect-location"
NOT_READABLE = (403, 404)
"""Statuses that get the error document."""
_READS = {row.method: row for row in READ_ROWS}
_ANONYMOUS = Authentication(identity=ANONYMOUS)
_SELECTING = ("range", "if-")
"""Headers that refer to the requested object, and not to a document that is read in its place."""


class WebsiteEndpoint:
    """Answers visitors with the objects that it reads through the pipeline."""

    def __init__(
        self, services: Services, pipeline: Handler, refusal: Callable[[], S3Error] | None = None
    ) -> None:
        self._refusal = refusal
        self._services = replace(services, authenticators=())
        self._pipeline = pipeline

    async def answer(self, x: Exchange, site: Site) -> Reply:
        self._services.dialect = x.services.dialect  # a cluster can get one while it runs
        x.services = self._services
        x.bucket_name = site.bucket
        x.query = {}
        x.authentication = _ANONYMOUS
        x.headers = _without(x.headers, ("authorization", "x-amz-"))
        x.is_website = True
        with suppress(S3Error):  # for logs. A request that needs the key gets the error later
            x.key = key_of(x.raw_path)
        if x.method in _READS:
            x.operation = _READS[x.method]
        was_stale = x.services.metadata.is_cut_off
        try:
            try:
                if self._refusal is not None:
                    raise self._refusal()
                if must_refuse(x):  # a redirect reads no object, so the pipeline would not see it
                    raise refusal()
                await _load_bucket(x, site)
                if x.method == "OPTIONS":
                    return await self._pipeline(x)
                if x.method not in _READS:
                    allow = {"allow": "GET, HEAD"}
                    raise S3Error("MethodNotAllowed", Method=x.method, ResourceType="OBJECT", headers=allow)
                return await self._page(x, await _configuration(x, site.bucket))
            except FAULTS as fault:
                raise s3_error(fault, x) from fault
        except S3Error as error:
            # A node of a cluster may lack the bucket, its configuration or its policy.
            is_stale = was_stale or x.services.metadata.is_cut_off
            failure = S3Error("ServiceUnavailable") if is_stale and error.status in (403, 404) else error
            _note_error(x, failure)
            return _error_page(x, failure)

    async def _page(self, x: Exchange, website: WebsiteConfiguration) -> Reply:
        if website.redirect_all_requests_to is not None and x.raw_path.startswith("/"):
            return redirect_all(x, website.redirect_all_requests_to)
        x.key = key_of(x.raw_path)
        key = x.key or ""
        if redirect := redirect_by_rule(x, website, key):
            return redirect
        assert website.index_document is not None
        assert website.index_document.suffix
        index = quote(website.index_document.suffix)
        is_folder = not key or key.endswith("/")
        try:
            return await self._object(x, x.raw_path + index if is_folder else x.raw_path)
        except S3Error as error:
            failure = error
        unreadable = failure.status in NOT_READABLE
        if unreadable and not is_folder and await self._other_object(x, "HEAD", f"{x.raw_path}/{index}"):
            return redirect_to_folder(x, key)
        if redirect := redirect_by_rule(x, website, key, failure.status):
            return redirect
        if unreadable and website.error_document is not None and website.error_document.key:
            reply = await self._other_object(x, x.method, f"/{quote(website.error_document.key)}")
            if reply is not None:
                _note_error(x, failure)
                reply.status = failure.status
                reply.headers = _without(reply.headers, ("accept-ranges", REDIRECT))
                reply.headers["x-amz-error-code"] = failure.code
                return reply
        raise failure

    async def _object(self, x: Exchange, path: str) -> Reply:
        """The requested object, or its redirect. Raises S3Error."""
        try:
            reply = await self._read(x, path)
        except S3Error as error:
            if error.code == "AccessDenied" and await _is_missing_public_key(x):
                raise S3Error("NoSuchKey", Key=x.key or "", headers=error.headers) from None
            if error.status not in get.DECIDED_BY_ROW or REDIRECT not in _stored_headers(x):
                raise
            reply = Reply(headers=error.headers)
        location = _stored_headers(x).get(REDIRECT)
        if location is None:
            return reply
        if not isinstance(reply.body, bytes):
            await reply.body.aclose()
        cors = {name: text for name, text in reply.headers.items() if name.startswith(("access-", "vary"))}
        return Reply(301, {**cors, "location": location})

    async def _other_object(self, x: Exchange, method: str, path: str) -> Reply | None:
        """A whole object, or ``None`` if the visitor cannot read it. Logs still see the original request."""
        original = x.method, x.headers, x.operation, x.key, x.object
        x.method, x.headers = method, _without(x.headers, _SELECTING)
        try:
            return await self._read(x, path)
        except S3Error as error:
            if error.status >= 500:
                raise
            return None
        finally:
            x.method, x.headers, x.operation, x.key, x.object = original

    async def _read(self, x: Exchange, path: str) -> Reply:
        assert path != "/"  # that would list the bucket
        requested, x.raw_path = x.raw_path, path
        try:
            return await self._pipeline(x)
        finally:
            x.raw_path = requested


def _without(headers: Mapping[str, str], prefixes: tuple[str, ...]) -> dict[str, str]:
    return {name: value for name, value in headers.items() if not name.startswith(prefixes)}


def _stored_headers(x: Exchange) -> Mapping[str, str]:
    return {} if x.object is None else x.object.properties.attributes.headers


async def _load_bucket(x: Exchange, site: Site) -> None:
    """Sets ``x.bucket``. Raises S3Error NoSuchBucket, also for a bucket of the wrong account."""
    bucket = await x.services.metadata.bucket(site.bucket)
    if bucket is None or (site.setting and not is_named(x.services, site.setting, (site.entry,), bucket)):
        raise S3Error("NoSuchBucket", BucketName=site.bucket)
    x.bucket = bucket
    # The pipeline loads the bucket again. Another account could have created one of this name by then.
    x.headers = {**x.headers, "x-amz-expected-bucket-owner": bucket.owner}


async def _configuration(x: Exchange, name: str) -> WebsiteConfiguration:
    """The website configuration of the bucket. Raises S3Error NoSuchWebsiteConfiguration."""
    document = await WEBSITE.stored(x)
    if document is None:
        raise S3Error("NoSuchWebsiteConfiguration", BucketName=name)
    return _parsed(document)


@lru_cache(maxsize=256)
def _parsed(document: bytes) -> WebsiteConfiguration:
    return xml.read(WebsiteConfiguration, document)


async def _is_missing_public_key(x: Exchange) -> bool:
    """Whether the key is missing, and a policy would let visitors read it. A 404 then needs no listing."""
    if x.object is not None or x.bucket is None or REQUESTER_PAYS in x.bucket.documents:
        return False
    return await may(x, x.operation.permission, x.key or "")


def _note_error(x: Exchange, error: S3Error) -> None:
    """Set what logs and metrics report about the error."""
    x.error = error.code
    if error.status == HTTPStatus.FORBIDDEN:
        x.refusal = refusal_reason(x, error)


def _error_page(x: Exchange, error: S3Error) -> Reply:
    title = f"{error.status} {HTTPStatus(error.status).phrase}"
    facts = {"Code": error.code, "Message": error.message, **error.elements, "RequestId": x.request_id}
    items = "".join(f"<li>{name}: {escape(text)}</li>\n" for name, text in facts.items())
    page = f"<html>\n<head><title>{title}</title></head>\n<body>\n<h1>{title}</h1>\n<ul>\n{items}</ul>\n"
    headers = {**error.headers, "content-type": "text/html; charset=utf-8", "x-amz-error-code": error.code}
    return Reply(error.status, headers, f"{page}</body>\n</html>\n".encode(errors="replace"))
