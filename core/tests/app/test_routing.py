"""Which API gets a request. Each table has a request and its API on each line.

A request is its host, method and path, and then names from ``HEADERS``. No signature is valid, because the
API is chosen before the signature is checked. For S3, a line also has the bucket and the key.
"""

from pathlib import Path

import httpx
import pytest
from bleepstore.access import AclRight, Permission, Scope
from bleepstore.app import create_app
from bleepstore.app.plugins.discovery import discover
from bleepstore.exchange import Address, AddressResolver, Load, Operation, Reply
from bleepstore.plugin import ApiSpec, hookimpl
from bleepstore.settings import MetadataSettings, PluginsSettings, ServerSettings, Settings
from importlib_metadata import entry_points

pytestmark = pytest.mark.anyio


def signed(scope: str) -> tuple[str, str]:
    credential = f"Credential=key/20260101/{scope}/aws4_request"
    return "authorization", f"AWS4-HMAC-SHA256 {credential}, SignedHeaders=host, Signature=0"


HEADERS = {
    "s3": signed("us-east-1/s3"),
    "regionless": signed("/s3"),
    "iam": signed("us-east-1/iam"),
    "sts": signed("us-east-1/sts"),
    "account": ("x-amz-account-id", "000000000000"),
    "for-bucket": ("x-forwarded-host", "b.localhost"),
    "for-server": ("x-forwarded-host", "localhost"),
    "for-minio": ("x-forwarded-host", "minio.localhost"),
    "for-site": ("x-forwarded-host", "www.example"),
}
DEFAULT = """
localhost               GET  /                                   S3
localhost               GET  /b/k                                S3 b k
b.localhost:9000        GET  /k                                  S3 b k
localhost               GET  /_bleepstore/health/live            Starlette
localhost               GET  /_bleepstore/unknown                Starlette
localhost               GET  /_bleepstore                        S3 _bleepstore
localhost               GET  /%5Fbleepstore/health/live          S3 _bleepstore health/live
localhost               GET  /_bleepstore/v1/server              admin API
localhost               GET  /_bleepstore/v1/server?a=%FF        admin API
localhost               POST /_bleepstore/v1/server iam account  admin API
localhost               GET  /_bleepstore/extra/a                signed API
localhost               GET  /minio/health/live                  Starlette
localhost               GET  /minio/v2/metrics/node              Starlette
localhost               GET  /minio/admin/v3/info s3             mc admin
localhost               GET  /minio/admin/v3/info regionless     mc admin
localhost               GET  /minio/other                        S3 minio other
b.localhost             GET  /_bleepstore/health/live            S3 b _bleepstore/health/live
b.localhost             GET  /_bleepstore/v1/server s3           S3 b _bleepstore/v1/server
b.localhost             GET  /_bleepstore/extra/a regionless     S3 b _bleepstore/extra/a
b.localhost             GET  /minio/admin/v3/info regionless     S3 b minio/admin/v3/info
localhost               GET  /_bleepstore/v1/server for-bucket   admin API
localhost               GET  /v20180820/jobs account             S3 Control
000000000000.localhost  GET  /v20180820/jobs account             S3 Control
localhost               POST /v20180820/jobs account iam         S3 Control
localhost               GET  /v20180820/jobs                     S3 v20180820 jobs
localhost               GET  /b/k account                        S3 b k
localhost               POST / iam                               IAM
localhost               POST / sts                               STS
localhost               POST / s3                                S3
localhost               GET  / iam                               S3
localhost               POST /b iam                              S3 b
b.localhost             POST / iam                               S3 b
localhost               POST /?extra iam                         S3
www.example             GET  /k                                  website site k
WWW.example.:80         GET  /_bleepstore/health/live            website site _bleepstore/health/live
www.example             GET  /minio/admin/v3/info regionless     website site minio/admin/v3/info
www.example             GET  /v20180820/jobs account             website site v20180820/jobs
www.example             POST / iam                               website site
site.localhost          PUT  /k s3                               website site k
b.s3-website.localhost  GET  /k                                  website b k
b.s3-website.localhost  GET  /_bleepstore/v1/server              website b _bleepstore/v1/server
b.s3-website.localhost  GET  /v20180820/jobs account             website b v20180820/jobs
b.s3-website.localhost  GET  /_bleepstore/v1/server s3           S3 b.s3-website _bleepstore/v1/server
b.s3-website.localhost  GET  /v20180820/jobs account s3          S3 Control
b.s3-website.localhost  POST / iam                               S3 b.s3-website
s3-website.localhost    GET  /k                                  S3 s3-website k
minio.localhost:9000    GET  /b/k                                S3 b k
minio.localhost         GET  /                                   S3
minio.localhost         PUT  /                                   S3 minio
minio.localhost         OPTIONS /                                S3
minio.localhost         GET  /minio/health/live                  Starlette
minio.localhost         GET  /minio/v2/metrics/node              Starlette
minio.localhost         GET  /minio/admin/v3/info regionless     mc admin
minio.localhost         GET  /_bleepstore/v1/server?a=%FF        admin API
minio.localhost         GET  /_bleepstore/extra/a                signed API
minio.localhost         POST / sts                               STS
minio.localhost         POST /?extra iam                         S3
minio.localhost         POST / s3                                S3 minio
S3.localhost.           POST / iam                               IAM
s3.localhost            PUT  /                                   S3
s3.localhost            GET  /v20180820/jobs account             S3 Control
0000.minio.localhost    GET  /v20180820/jobs account             S3 Control
b.s3.localhost          GET  /_bleepstore/v1/server s3           S3 b _bleepstore/v1/server
b.minio.localhost       POST / iam                               S3 b
"""
WITH_MINIO_BUCKET = """
localhost               GET  /minio/health/live                  S3 minio health/live
localhost               GET  /minio/health/live regionless       S3 minio health/live
localhost               GET  /minio/v2/metrics/node              S3 minio v2/metrics/node
localhost               GET  /minio/admin/v3/info s3             S3 minio admin/v3/info
localhost               GET  /minio/admin/v3/info regionless     mc admin
minio.localhost         GET  /minio/admin/v3/info regionless     S3 minio minio/admin/v3/info
localhost               GET  /_bleepstore/health/live            Starlette
localhost               GET  /_bleepstore/extra/a                signed API
minio.localhost         DELETE /b                                S3 minio b
minio.localhost         POST / iam                               S3 minio
b.minio.localhost       GET  /k                                  S3 b k
s3.localhost            GET  /_bleepstore/health/live            Starlette
"""
WITHOUT_LOCALHOST = """
b.localhost             GET  /_bleepstore/health/live            Starlette
b.s3-website.localhost  PUT  /_bleepstore/v1/server s3           website b _bleepstore/v1/server
b.s3-website.localhost  GET  /v20180820/jobs account s3          website b v20180820/jobs
b.s3-website.localhost  POST / iam                               website b
b.own.s3-website.localhost GET /k                                S3 b k
own.s3-website.localhost   GET /_bleepstore/health/live          Starlette
b.minio.localhost       GET  /c/k                                S3 c k
"""
BEHIND_PROXY = """
localhost               GET  /_bleepstore/v1/server for-bucket   S3 b _bleepstore/v1/server
b.localhost             GET  /_bleepstore/v1/server for-server   admin API
localhost               GET  /_bleepstore/v1/server for-site     website site _bleepstore/v1/server
localhost               POST / iam for-bucket                    S3 b
b.localhost             GET  /minio/health/live for-minio        Starlette
"""
WITH_RESOLVER = """
pinned                  GET  /_bleepstore/health/live            S3 pinned _bleepstore/health/live
pinned                  GET  /v20180820/jobs account             S3 Control
pinned                  POST / iam                               S3 pinned
localhost               GET  /~b/k                               S3 b k
minio.localhost         GET  /~b/k                               S3 b k
localhost               POST /~ iam                              IAM
www.example             GET  /~b/k                               website site ~b/k
b.s3-website.localhost  GET  /~c/k                               S3 c k
b.s3-website.localhost  GET  /k                                  website b k
"""
DISABLED = """
www.example             GET  /_bleepstore/health/live            website site _bleepstore/health/live
b.s3-website.localhost  GET  /k                                  S3 b.s3-website k
localhost               GET  /minio/admin/v3/info regionless     Starlette
localhost               GET  /minio/health/live                  Starlette
"""
SERVERS = {
    "default": (DEFAULT, {}),
    "bucket named minio": (WITH_MINIO_BUCKET, {"buckets": ("minio",)}),
    "without localhost": (WITHOUT_LOCALHOST, {"domains": ("own.s3-website.localhost",)}),
    "behind a proxy": (BEHIND_PROXY, {"trusted_proxies": ("127.0.0.1",), "trust_forwarded_host": True}),
    "resolver of a plugin": (WITH_RESOLVER, {"resolves": True}),
    "disabled plugins": (DISABLED, {"disabled": ("websites", "minio_compat")}),
}


class Resolver(AddressResolver):
    def resolve(self, host, raw_path):
        if host == "pinned":
            return Address("pinned", raw_path[1:] or None, virtual=True)
        bucket, _, key = raw_path[2:].partition("/")
        return Address(bucket or None, key or None) if raw_path.startswith("/~") else None


class Extra:
    """A plugin that adds to the APIs, and notes the requests of its observer and its ASGI wrapper."""

    def __init__(self, *, resolves):
        self.resolvers = [Resolver()] if resolves else []
        self.seen = []

    @hookimpl(tryfirst=True)
    def bleepstore_address_resolvers(self):
        return self.resolvers

    @hookimpl
    def bleepstore_operations(self):
        permission = Permission(action="extra:Post", right=AclRight.SIGNED, on=Scope.SERVICE)
        route = {"method": "POST", "scope": Scope.SERVICE, "query": ("extra",)}
        return [Operation(name="Post", permission=permission, loads=Load.NOTHING, handler=extra, **route)]

    @hookimpl
    def bleepstore_signed_apis(self):
        return [ApiSpec(prefix="/_bleepstore/extra/", build=lambda services: extra)]

    @hookimpl
    def bleepstore_reply_observers(self):
        return [lambda reply: self.seen.append(reply.exchange)]

    @hookimpl
    def bleepstore_asgi_wrappers(self):
        def wrapper(application):
            async def note(scope, receive, send):
                self.seen.append(None)
                await application(scope, receive, send)

            return note

        return [wrapper]


async def extra(x):
    return Reply(body=b"signed API")


def api_of(reply, x):
    """The API that sent a reply. ``x`` is ``None`` for a request that reached Starlette."""
    if x is None:
        return "admin API" if "request_id" in reply.text else "Starlette"
    if reply.text == "signed API":
        return reply.text
    if reply.headers["content-type"] == "application/json":
        return "mc admin"
    if hasattr(x, "operation") and x.operation.service != "s3":
        return x.operation.service.upper()
    if hasattr(x, "operation") and x.operation.name in ("ListJobs", "CreateJob"):
        return "S3 Control"
    return " ".join(filter(None, ("website" if hasattr(x, "is_website") else "S3", x.bucket_name, x.key)))


def application(data: Path, *, resolves=False, buckets=(), disabled=(), **server):
    plugin = Extra(resolves=resolves)
    plugins = discover(disabled)
    plugins.manager.register(plugin, "extra")
    settings = Settings(
        buckets=buckets,
        server=ServerSettings(websites={"www.example": "site", "site.localhost": "site"}, **server),
        metadata=MetadataSettings(durability="relaxed"),
        plugins=PluginsSettings(disabled=disabled),
    )
    return create_app(settings, plugins, data=data), plugin.seen


@pytest.mark.parametrize("server", SERVERS)
async def test_host_path_and_signature_select_the_api(tmp_path, server):
    table, options = SERVERS[server]
    app, seen = application(tmp_path, **options)
    wrong = []
    async with app.lifespan(), httpx.AsyncClient(transport=httpx.ASGITransport(app)) as client:
        for line in table.strip().splitlines():
            request, _, expected = line.rpartition("  ")
            host, method, path, *names = request.split()
            headers = {"host": host, **dict(HEADERS[name] for name in names)}
            reply = await client.request(method, f"http://server{path}", headers=headers)
            [x] = seen
            seen.clear()
            if (api := api_of(reply, x)) != expected:
                wrong.append(f"{line}, but got {api}")
            # Only ASGI reaches these APIs. S3 avoids it, because its header names are in lower case.
            pairs = [(name.encode(), value.encode()) for name, value in headers.items()]
            takes_asgi = app.entry.work(path.encode(), b"", pairs, "127.0.0.1", "http") is None
            needs_asgi = expected in ("Starlette", "admin API", "signed API", "mc admin")
            if takes_asgi != needs_asgi and not expected.startswith("S3 minio"):
                wrong.append(f"{line}, through ASGI: {takes_asgi}")
    assert wrong == []


async def test_iam_replies_have_the_default_cors_headers(tmp_path):
    app, _ = application(tmp_path, cors_origins=("https://app.example",))
    async with app.lifespan(), httpx.AsyncClient(transport=httpx.ASGITransport(app)) as client:
        headers = dict([HEADERS["sts"]], origin="https://app.example")
        reply = await client.post("http://localhost/", headers=headers)
    assert "sts.amazonaws.com" in reply.text
    assert reply.headers["access-control-allow-origin"] == "https://app.example"


async def test_website_host_answers_501_if_the_feature_is_not_installed(tmp_path):
    plugins = discover(found=[one for one in entry_points(group="bleepstore") if one.name != "websites"])
    settings = Settings(
        server=ServerSettings(websites={"www.example": "site"}),
        metadata=MetadataSettings(durability="relaxed"),
    )
    app = create_app(settings, plugins, data=tmp_path)
    async with app.lifespan(), httpx.AsyncClient(transport=httpx.ASGITransport(app)) as client:
        for path in ("/", "/site/k", "/_bleepstore/health/live"):
            reply = await client.get(f"http://www.example{path}")
            assert reply.status_code == 501
            assert "bleepstore-features" in reply.text
