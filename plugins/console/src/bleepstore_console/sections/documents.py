"""The configuration documents of a bucket: as text, and as XML elements without namespaces."""

from __future__ import annotations

import base64
import hashlib
import json
from typing import NamedTuple
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement

from bleepstore.client import Client, ClientError
from bleepstore.client.replication import NO_RULES

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.policies.policy_text import read_value

ABSENT = (
    "NoSuchBucketPolicy",
    "NoSuchCORSConfiguration",
    "NoSuchLifecycleConfiguration",
    "NoSuchTagSet",
    "ObjectLockConfigurationNotFoundError",
    "NoSuchPublicAccessBlockConfiguration",
    "NoSuchWebsiteConfiguration",
    "ServerSideEncryptionConfigurationNotFoundError",
    NO_RULES,
)
"""Errors of buckets that do not have a document."""


class Document(NamedTuple):
    """A sub-resource of a bucket."""

    query: str
    action: str = ""
    """The permission to change it. Without this permission, the visitor sees no forms."""
    is_json: bool = False
    is_removable: bool = True
    """Whether it has a Delete operation. Others are changed by another document."""


POLICY = Document("policy", "s3:PutBucketPolicy", is_json=True)
CORS = Document("cors", "s3:PutBucketCORS")
LIFECYCLE = Document("lifecycle", "s3:PutLifecycleConfiguration")
TAGS = Document("tagging", "s3:PutBucketTagging")
VERSIONING = Document("versioning", "s3:PutBucketVersioning", is_removable=False)
LOCK = Document("object-lock", "s3:PutBucketObjectLockConfiguration", is_removable=False)
NOTIFICATIONS = Document("notification", "s3:PutBucketNotification", is_removable=False)
REPLICATION = Document("replication", "s3:PutReplicationConfiguration")
ENCRYPTION = Document("encryption", "s3:PutEncryptionConfiguration")
WEBSITE = Document("website", "s3:PutBucketWebsite")
LOGGING = Document("logging", "s3:PutBucketLogging", is_removable=False)
ACL = Document("acl", is_removable=False)
POLICY_STATUS = Document("policyStatus", is_removable=False)
PUBLIC_ACCESS_BLOCK = Document("publicAccessBlock")
EVERYONE = "http://acs.amazonaws.com/groups/global/AllUsers"
"""The grantee in an ACL that stands for all people, also without keys."""


async def read_element(client: Client, bucket: str, document: Document) -> Element | None:
    """The root of an XML document, without namespaces. ``None``: the bucket does not have the document."""
    with suppress_error(*ABSENT):
        return await read_resource(client, bucket, {document.query: ""})
    return None


async def read_resource(client: Client, bucket: str, query: dict[str, str]) -> Element:
    """The reply to a GET of a sub-resource, without namespaces."""
    root = await client.document("GET", f"/{bucket}", query)
    for element in root.iter():
        element.tag = element.tag.rpartition("}")[2]
    if root.tag == "ListBucketResult":  # the server ignores the query, and would also do so for a DELETE
        raise ClientError(501, "NotImplemented", "The server does not have this setting.")
    return root


async def read_if_allowed(client: Client, bucket: str, document: Document) -> Element | None:
    """The document, or ``None`` if it is missing, forbidden to the visitor or unknown to the server."""
    with suppress_error(403, 404, 405, 501):
        return await read_element(client, bucket, document)
    return None


async def write_element(client: Client, bucket: str, document: Document, root: Element) -> None:
    """Set a document. An element without children deletes it, if that is possible."""
    text = "" if len(root) == 0 and document.is_removable else xml_text(root)
    await write_text(client, bucket, document, text)


async def read_text(client: Client, bucket: str, document: Document) -> str:
    """A document with indentation. ``""``: the bucket does not have it."""
    if not document.is_json:
        root = await read_element(client, bucket, document)
        if root is None:
            return ""
        ElementTree.indent(root)
        return xml_text(root)
    text = ""
    with suppress_error(*ABSENT):
        reply = await client.request("GET", f"/{bucket}", {document.query: ""})
        text = (await reply.read()).decode()
    try:
        return json.dumps(read_value(text), indent=2, ensure_ascii=False)
    except ValueError:
        return text


async def write_text(client: Client, bucket: str, document: Document, text: str) -> None:
    """Set a document. An empty text deletes it, if that is possible."""
    query = {document.query: ""}
    body = text.strip().encode()
    if not body and document.is_removable:
        reply = await client.request("DELETE", f"/{bucket}", query)
    else:
        digest = base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()
        reply = await client.request("PUT", f"/{bucket}", query, {"content-md5": digest}, body)
    await reply.read()


def xml_text(root: Element) -> str:
    # A parser would read a literal carriage return as a line feed.
    return ElementTree.tostring(root, encoding="unicode").replace("\r", "&#13;")


def child(parent: Element, path: str) -> Element:
    """The element at a path. It is added if it is missing."""
    for name in path.split("/"):
        existing = parent.find(name)
        parent = SubElement(parent, name) if existing is None else existing
    return parent


def remove_children(parent: Element, name: str) -> None:
    parent[:] = [element for element in parent if element.tag != name]


def new_element(name: str, *content: Element | str | None) -> Element:
    """An element with a text or children. ``None`` is left out."""
    element = Element(name)
    for part in content:
        if isinstance(part, str):
            element.text = part
        elif part is not None:
            element.append(part)
    return element


def is_true(root: Element | None, name: str) -> bool:
    """Whether a child has the text ``true``."""
    return root is not None and (root.findtext(name) or "").lower() == "true"


def texts(root: Element | None, path: str) -> list[str]:
    """The texts of all elements at a path."""
    return [] if root is None else [element.text or "" for element in root.iterfind(path)]
