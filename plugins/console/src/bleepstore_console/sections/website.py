"""The website of a bucket: its documents, its addresses, and whether the public can read it.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketWebsite.html
"""

from __future__ import annotations

from typing import Literal, NamedTuple
from urllib.parse import urlsplit
from xml.etree.ElementTree import Element

from bleepstore.client import Client
from starlette.datastructures import FormData

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.console_server import is_local
from bleepstore_console.sections import public_read
from bleepstore_console.sections.access_settings import AccessSettings, read_settings
from bleepstore_console.sections.bucket_access import READ, public_extent
from bleepstore_console.sections.documents import (
    WEBSITE,
    child,
    read_element,
    remove_children,
    texts,
    write_element,
    write_text,
)
from bleepstore_console.sections.form_values import invalid, key_part, text
from bleepstore_console.sections.policy_grants import Extent
from bleepstore_console.sections.present_value import PresentValue
from bleepstore_console.sections.store_facts import StoreFacts

Visibility = Literal["unknown", "public", "partly public", "by ACL", "blocked", "private"]


class Website(NamedTuple):
    """The state of the section."""

    is_on: bool
    index_document: str
    error_document: str
    redirect: str
    """The host to which all requests are redirected. Such a website has no documents."""
    routing_rules: int
    lacks_index: bool
    visibility: Visibility
    """Which objects anonymous clients can read."""
    can_publish: bool
    """Whether a statement for public reading is missing, and would have an effect."""


class Link(NamedTuple):
    url: str
    is_local: bool
    """Whether it opens only on the machine of the server."""


async def read(client: Client, bucket: str) -> Website:
    root = await read_element(client, bucket, WEBSITE)
    paths = ("IndexDocument/Suffix", "ErrorDocument/Key", "RedirectAllRequestsTo/HostName")
    index, error, redirect = ("".join(texts(root, path)) for path in paths)
    lacks_index = False
    if index:
        with suppress_error(400, 403):
            page = await client.list_objects(bucket, prefix=index, limit=1)
            lacks_index = [entry.key for entry in page.objects] != [index]
    rules = len(texts(root, "RoutingRules/RoutingRule"))
    settings = await read_settings(client, bucket)
    visibility = _visibility(settings)
    can_publish = visibility in ("by ACL", "private") and settings.accepts_public_policy
    return Website(root is not None, index, error, redirect, rules, lacks_index, visibility, can_publish)


def _visibility(settings: AccessSettings) -> Visibility:
    if "policy" in settings.unread:
        return "unknown"
    extent = public_extent(settings, {"s3:getobject"})
    if extent is Extent.ALL:
        return "public"
    if public_extent(settings, READ.actions) is not Extent.NONE:
        return "partly public"
    if not settings.ignores_public_acls:
        return "by ACL"
    return "private" if settings.accepts_public_policy else "blocked"


async def links(client: Client, bucket: str, endpoint: str) -> list[Link]:
    """The addresses of the website. ``endpoint`` is the address of the S3 API for this visitor."""
    reply, api = await client.admin("GET", "buckets", bucket, "website"), urlsplit(endpoint)
    port = f":{api.port}" if api.port else ""
    addresses = [Link(f"{api.scheme}://{host}{port}/", is_local=False) for host in reply["hosts"]]
    if url := reply["local_url"]:
        if is_local(endpoint):  # a container or a tunnel can have another port than the server
            url = f"{api.scheme}://{urlsplit(url).hostname}{port}/"
        addresses.append(Link(url, is_local=True))
    return addresses


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    root = await read_element(client, bucket, WEBSITE)
    if root is None:
        return PresentValue("off", "Off")
    if host := root.findtext("RedirectAllRequestsTo/HostName"):
        return PresentValue("on", f"Redirects to {host}")
    return PresentValue("on", "On", [f"The index document is {root.findtext('IndexDocument/Suffix')}."])


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Apply the button: ``off``, ``public``, or one that sets the documents. Routing rules stay."""
    if text(form, "do") == "off":
        await write_text(client, bucket, WEBSITE, "")
        return "Turned the website off. Public objects stay readable through the S3 API."
    if text(form, "do") == "public":
        return await public_read.change(client, bucket, FormData(public="on"))
    stored = await read_element(client, bucket, WEBSITE)
    root = Element("WebsiteConfiguration") if stored is None else stored
    if root.find("RedirectAllRequestsTo") is not None:
        raise invalid("This website redirects all requests, and has no documents. Edit it as XML.")
    index = key_part(form, "index", root.findtext("IndexDocument/Suffix", ""))
    error = key_part(form, "error", root.findtext("ErrorDocument/Key", ""))
    if not index.strip() or "/" in index:
        raise invalid("Index document: enter a name without a slash, such as index.html.")
    child(root, "IndexDocument/Suffix").text = index
    if error.strip():
        child(root, "ErrorDocument/Key").text = error
    else:
        remove_children(root, "ErrorDocument")
    await write_element(client, bucket, WEBSITE, root)
    return "Turned the website on." if stored is None else "Saved the website settings."
