"""Reads the settings of a bucket on another S3 server, as the documents of its replies.

The documents are copied unchanged. boto3 would drop the elements that only this server has, and a lifecycle
rule could then delete other objects.
"""

from __future__ import annotations

import json
import re
from hashlib import sha256
from typing import Any, NamedTuple
from xml.etree.ElementTree import Element, ParseError

from defusedxml.ElementTree import fromstring

from bleepstore_transfer.s3_endpoint import Endpoint, Failed


class Setting(NamedTuple):
    name: str
    """The name in messages."""
    operation: str
    """The method of boto3 that reads it."""
    query: str
    is_portable: bool = True
    """A setting is not portable if it names accounts, buckets or targets of the other server."""
    is_early: bool = False
    """It is set before the objects are imported, because it applies to their writes."""


VERSIONING = Setting("versioning", "get_bucket_versioning", "versioning", is_early=True)
OBJECT_LOCK = Setting("object lock", "get_object_lock_configuration", "object-lock")
LIFECYCLE = Setting("lifecycle", "get_bucket_lifecycle_configuration", "lifecycle")
DEFAULT_CLASS = Setting("default storage class", "get_bucket_default_storage_class", "default-storage-class")
POLICY = Setting("policy", "get_bucket_policy", "policy")
ACL = Setting("ACL", "get_bucket_acl", "acl", is_portable=False)
SETTINGS = (
    VERSIONING,
    Setting("encryption", "get_bucket_encryption", "encryption", is_early=True),
    OBJECT_LOCK,
    Setting("public access block", "get_public_access_block", "publicAccessBlock"),
    Setting("ownership", "get_bucket_ownership_controls", "ownershipControls"),
    Setting("tags", "get_bucket_tagging", "tagging"),
    Setting("CORS", "get_bucket_cors", "cors"),
    LIFECYCLE,
    Setting("website", "get_bucket_website", "website"),
    Setting("requester pays", "get_bucket_request_payment", "requestPayment"),
    DEFAULT_CLASS,
    POLICY,  # last, because it can deny the others
    ACL,
    *(
        Setting(name, operation, query, is_portable=False)
        for name, operation, query in (
            ("notifications", "get_bucket_notification_configuration", "notification"),
            ("replication", "get_bucket_replication", "replication"),
            ("access log", "get_bucket_logging", "logging"),
            ("inventories", "list_bucket_inventory_configurations", "inventory"),
            ("analyses", "list_bucket_analytics_configurations", "analytics"),
            ("metrics", "list_bucket_metrics_configurations", "metrics"),
        )
    ),
)
"""The settings are applied in this order."""
_DEFAULTS = {
    ("Payer", "BucketOwner"),
    ("DefaultStorageClass", "STANDARD"),
    ("IsTruncated", "false"),
    ("MfaDelete", "Disabled"),
    ("BucketKeyEnabled", "false"),
}
"""Elements that mean the same as their absence."""


class SettingsSource:
    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint
        operations = endpoint.client.meta.method_to_api_mapping
        self.known = [setting for setting in SETTINGS if setting.operation in operations]
        """The settings that the installed boto3 can read."""
        for setting in self.known:
            endpoint.client.meta.events.register(f"after-call.s3.{operations[setting.operation]}", _keep_body)

    async def read(self, bucket: str, setting: Setting) -> bytes | None:
        """The document; ``None`` if it is not set. Raises Failed if the server is down or denies the read."""
        try:
            reply = await self._endpoint.call(
                getattr(self._endpoint.client, setting.operation), Bucket=bucket
            )
        except Failed as error:
            if error.code == "AccessDenied" or not error.answered:
                raise
            return None  # servers have many codes for a setting that is missing or unknown
        document: bytes = reply["Document"]
        return None if meaning(setting, document) is None else document


def _keep_body(http_response: Any, parsed: dict[str, Any], **_: object) -> None:
    parsed["Document"] = http_response.content


def meaning(setting: Setting, document: bytes | None) -> object:
    """A value that is equal for documents with the same content; ``None`` if a document sets nothing."""
    try:
        if setting is POLICY:
            return json.loads(document or b"null")
        root = fromstring(document or b"")
        if _name(root) == "ListBucketResult":  # the server has ignored the query
            return None
        if setting.query in ("lifecycle", "notification"):  # the store gives an id to each rule without one
            for rule in root:
                rule[:] = [child for child in rule if _name(child).lower() != "id"]
        content = _other_grants(root) if setting is ACL else _content(root)
        return content or None
    except (ValueError, LookupError, ParseError):  # LookupError: an unknown encoding
        return None
    except RecursionError:  # the store refuses it, which is reported
        return document


def _name(element: Element) -> str:
    return element.tag.rpartition("}")[2]


def _content(element: Element) -> str:
    """The text of an element, or a hash of its sorted children. Empty elements are left out."""
    children = ((_name(child), _content(child)) for child in element)
    kept = sorted(child for child in children if child[1] and child not in _DEFAULTS)
    # Without the hash, the escapes of ``repr`` would double the length at each level of a document.
    return sha256(repr(kept).encode()).hexdigest() if kept else (element.text or "").strip()


def _other_grants(policy: Element) -> list[str]:
    """The grants of an ACL that are not for its owner."""
    owner = policy.findtext("{*}Owner/{*}ID") or ""
    others = []
    for grant in policy.iterfind("{*}AccessControlList/{*}Grant"):
        grantee = grant.findtext("{*}Grantee/{*}URI") or grant.findtext("{*}Grantee/{*}ID")
        if grantee and grantee != owner:
            others.append(_content(grant))
    return sorted(others)


def renamed(setting: Setting, document: bytes, old: str, new: str) -> bytes:
    """The document for a bucket with a different name. Only policies are changed."""
    if setting is not POLICY:
        return document
    return re.sub(rf'(?<=arn:aws:s3:::){re.escape(old)}(?=["/*])'.encode(), new.encode(), document)
