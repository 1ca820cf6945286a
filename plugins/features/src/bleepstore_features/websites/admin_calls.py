"""The admin call that returns the host names of a bucket's website."""

from __future__ import annotations

from urllib.parse import urlsplit

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.admin_calls import Call, CallSpec, Json
from bleepstore.auth.policies.named_buckets import is_named
from bleepstore.http.address import hostname

READ = Permission(action="s3:GetBucketWebsite", right=AclRight.OWNER, on=Scope.BUCKET)
LOCAL_LISTENERS = ("127.0.0.1", "::1", "localhost", "0.0.0.0", "::", "")
"""Values of ``server.host`` with which the server answers at the addresses of ``localhost``."""


async def list_website_hosts(call: Call) -> Json:
    """ListWebsiteHosts: the hosts of a bucket, even if it has no website configuration yet."""
    from bleepstore_features.websites.local_hosts import local_host  # any admin call imports this module

    bucket, server = await call.bucket(), call.services.settings.server
    hosts = [
        hostname(host)
        for host, entry in server.websites.items()
        if is_named(call.services, f"server.websites.{host}", (entry,), bucket)
    ]
    local = await local_host(call.services, bucket)
    is_free = server.host in LOCAL_LISTENERS and all(hostname(host) != local for host in server.websites)
    own = urlsplit(server.url)
    url = f"{own.scheme}://{local}:{own.port}/" if local and is_free and own.port else None
    return {"hosts": hosts, "local_url": url}


CALLS = (
    CallSpec(
        name="ListWebsiteHosts",
        method="GET",
        path="/buckets/{bucket}/website",
        handler=list_website_hosts,
        permission=READ,
    ),
)
