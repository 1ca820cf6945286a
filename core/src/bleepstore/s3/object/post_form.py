"""PostObject: an upload with an HTML form.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/RESTObjectPOST.html
The fields of the form become the headers of a PutObject, and the file becomes its body. The client signs the
policy in the form. A form without a signature works only if everybody may write to the bucket.
"""

from __future__ import annotations

from functools import partial
from urllib.parse import SplitResult, parse_qsl, quote, urlencode, urlsplit, urlunsplit

from bleepstore import xml
from bleepstore.access import ANONYMOUS, Authentication
from bleepstore.auth.signatures.post_policy import PostPolicy, read_policy
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Body, Exchange, Reply
from bleepstore.http.bodies.forms import FILENAME, MAX_FIELD_BYTES, Form, FormFile
from bleepstore.http.dates import parse_amz_date
from bleepstore.http.entrance import enter_share
from bleepstore.http.headers import is_header
from bleepstore.http.object_headers import SYSTEM_HEADERS
from bleepstore.http.rehearsal_hooks import RehearsalHooks, clock_offset
from bleepstore.http.revocations import check_identity, check_named_key
from bleepstore.objects.name_rules import check_key, stored_key
from bleepstore.s3.authorization import authorize, authorize_again
from bleepstore.s3.content_range import CONTENT_RANGE
from bleepstore.s3.documents import XML_TYPE, in_time
from bleepstore.s3.object.put import put_object
from bleepstore.s3.other_servers.foreign_requests import refuse_foreign_fields
from bleepstore.s3.tags import object_tags
from bleepstore.xml.shapes import PostResponse, Tagging

SIGNATURES = ("x-amz-signature", "signature")
_HEADERS = frozenset(
    {
        *SYSTEM_HEADERS,
        "content-md5",
        "x-amz-date",
        "x-amz-storage-class",
        "x-amz-server-side-encryption",
        "x-amz-grant-full-control",
        "x-amz-grant-read",
        "x-amz-grant-read-acp",
        "x-amz-grant-write-acp",
    }
)
_KEPT = ("host", "expect", "referer", "user-agent", "x-forwarded-for", "x-real-ip", "forwarded")
"""Headers of the request that are also used for the PutObject."""
_PREFIXES = (
    "x-amz-meta-",
    "x-amz-checksum-",
    "x-amz-server-side-encryption-",
    "x-amz-object-lock-",
)


async def post_object(x: Exchange) -> Reply:
    """Read the fields, authorize the request by them, and store the file."""
    content_type = x.headers.get("content-type", "")
    if content_type.partition(";")[0].strip().lower() != "multipart/form-data":
        condition = "Bucket POST must be of the enclosure-type multipart/form-data"
        raise S3Error("PreconditionFailed", Condition=condition)
    form = Form(aiter(x.body), content_type)
    raw = x.body
    raw.piece = MAX_FIELD_BYTES  # use little memory until the request is authorized
    await in_time(form.read_fields(), MAX_FIELD_BYTES)
    raw.piece = Body.piece
    was_stale = check_named_key(x, form.fields)
    await authorize_again(x)  # the bucket may have been replaced since the form began
    fields = {name: value.replace(FILENAME, form.filename) for name, value in form.fields.items()}
    refuse_foreign_fields(x, fields)
    dialect = x.services.dialect
    key = stored_key(dialect, fields.get("key", ""))  # the policy of the form checks the field as it was sent
    if not key:
        message = "Bucket POST must contain a field named 'key'.  If it is specified, please check the order "
        raise invalid_argument(f"{message}of the fields.", "key", "")
    check_key(key)
    if dialect is not None:
        dialect.check_new_key(key)
    x.key = key
    policy = await _authenticate(x, fields, was_stale=was_stale)
    x.headers = _headers(x, fields)
    x.query = {}
    limit = x.services.settings.server.limits.put_bytes
    x.body = FormFile(form, dict(x.headers), x.body, policy.length if policy else None, limit)
    if intercept := RehearsalHooks.of(x.services).intercept:
        return await intercept(x, partial(_store, fields))
    return await _store(fields, x)


async def _store(fields: dict[str, str], x: Exchange) -> Reply:
    await authorize(x)
    return _reply(x, await put_object(x, "s3:ObjectCreated:Post"), fields)


async def _authenticate(x: Exchange, fields: dict[str, str], *, was_stale: bool) -> PostPolicy | None:
    """Find the account that signed the policy, and check the form against the policy. Raises S3Error."""
    identity = None
    for authenticator in x.services.authenticators:
        identity = await authenticator.authenticate_form(x, fields)
        if identity is not None:
            break
    if identity is None and any(name in fields for name in SIGNATURES):
        raise invalid_argument("The signature version of the form is not supported.", "x-amz-algorithm", "")
    x.authentication = Authentication(identity=identity or ANONYMOUS)
    check_identity(x, x.identity, was_stale=was_stale)
    enter_share(x.identity)
    if "policy" not in fields:
        return None
    policy = read_policy(fields["policy"])
    signed = parse_amz_date(fields.get("x-amz-date", ""))  # Version 2 has only the expiration of the policy
    now = policy.expiration if clock_offset(x, policy.expiration if signed is None else signed) else x.now
    policy.check(fields, x.loaded_bucket.name, now)
    return policy


def _headers(x: Exchange, fields: dict[str, str]) -> dict[str, str]:
    """The headers of the PutObject, from the fields. Like all headers they are decoded as latin-1."""
    headers = {name: x.headers[name] for name in (*_KEPT, CONTENT_RANGE) if name in x.headers}
    for name, value in fields.items():
        if name in _HEADERS or name.startswith(_PREFIXES):
            if not is_header(name, value):
                raise invalid_argument(
                    "This form field replaces a header and must be valid as one.", name, value
                )
            headers[name] = value.encode().decode("latin-1").strip(" \t")
    if "acl" in fields:
        headers["x-amz-acl"] = fields["acl"]
    if fields.get("tagging"):
        tags = object_tags(xml.read(Tagging, fields["tagging"].encode()).tag_set or ())
        headers["x-amz-tagging"] = (tags or b"").decode()  # tags are stored in the form of the header
    return headers


def _split(url: str) -> SplitResult | None:
    try:
        return urlsplit(url)
    except ValueError:
        return None


def _reply(x: Exchange, reply: Reply, fields: dict[str, str]) -> Reply:
    """Convert the reply of PutObject as the form requests: to a redirect, a document, or no body."""
    assert x.key is not None
    etag = reply.headers["etag"]
    target = fields.get("success_action_redirect") or fields.get("redirect")
    if target:
        parts = _split(target)
        if parts is not None and parts.scheme in ("http", "https") and parts.netloc and target.isprintable():
            added = [("bucket", x.loaded_bucket.name), ("key", x.key), ("etag", etag)]
            query = urlencode(parse_qsl(parts.query, keep_blank_values=True) + added, quote_via=quote)
            location = urlunsplit((parts.scheme, parts.netloc, parts.path, query, parts.fragment))
            reply.headers["location"] = quote(location, safe="/:?#[]@!$&'()*+,;=%-._~")
            reply.status = 303
            return reply
        # As documented, a redirect that is not a valid URL is ignored.
    path = quote((x.root_path + x.raw_path).rstrip("/"), safe="/%-._~")
    location = f"{x.scheme}://{x.host}{path}/{quote(x.key)}"
    reply.headers["location"] = location
    status = fields.get("success_action_status")
    reply.status = int(status) if status in ("200", "201") else 204
    if reply.status == 201:
        reply.headers["content-type"] = XML_TYPE
        reply.body = xml.write(
            PostResponse(location=location, bucket=x.loaded_bucket.name, key=x.key, e_tag=etag),
            namespace=None,
        )
    return reply


# Key and signature are in the body, so the handler authorizes the request.
