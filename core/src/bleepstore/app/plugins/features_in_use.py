"""Finds data of a built-in feature that a plugin would replace.

The data would stay in effect while clients could no longer change it, or would become unreadable. So the
server does not start then.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Mapping, Sequence

from bleepstore.app.plugins.discovery import remedy
from bleepstore.app.plugins.plugin_manager import Replacement
from bleepstore.metadata import MetadataBusy, MetadataEngine, MetadataOutage, MetadataUnavailable
from bleepstore.xml.document_writer import HEAD

CLUSTER_TIMEOUT = 5.0
"""Seconds that a node waits for the others. It must start even if they do not answer."""
_XML = re.escape(HEAD.encode())
DOCUMENTS: Mapping[str, tuple[str, bytes]] = {
    "PutBucketEncryption": ("encryption", rb'\{"algorithm": '),
    "PutBucketLifecycleConfiguration": ("lifecycle", rb"\w+_storage_class\w*\n"),
    "PutBucketLogging": ("logging", _XML),
    "PutBucketRequestPayment": ("requester-pays", _XML),
    "PutBucketVersioning": ("versioning", rb"(Enabled|Suspended)\Z"),
    "PutBucketWebsite": ("website", _XML),
    **{f"{verb}BucketDefaultStorageClass": ("tiering-by-default", rb"\Z") for verb in ("Get", "Put")},
    **dict.fromkeys(("PutBucketNotificationConfiguration", "notifications"), ("notification", _XML)),
    **dict.fromkeys(("PutBucketReplication", "replication"), ("replication", _XML)),
    **dict.fromkeys(
        ("PutObjectLockConfiguration", "PutObjectRetention", "PutObjectLegalHold"),
        ("object-lock", rb"\Z|GOVERNANCE |COMPLIANCE "),
    ),
    **{
        f"{verb}Bucket{noun}Configuration": (document, rb'\{"[^"]+": ?"<')
        for verb in ("Get", "Put")
        for noun, document in (
            ("Analytics", "analytics"),
            ("IntelligentTiering", "intelligent-tiering"),
            ("Inventory", "inventory"),
            ("Metrics", "metrics"),
        )
    },
}
"""The bucket document of each operation or section, and a pattern for its first bytes.

A plugin may have stored a document of its own under the same name, which does not count.
"""
_ANNOTATIONS = (
    "PutObjectAnnotation",
    "GetObjectAnnotation",
    "DeleteObjectAnnotation",
    "ListObjectAnnotations",
)

log = logging.getLogger("bleepstore")


async def refusal(metadata: MetadataEngine, replacements: Sequence[Replacement]) -> str | None:
    """Why the store cannot be served with these replacements, if it cannot."""
    for replacement in replacements:
        if replacement.kind not in ("operation", "configuration section"):
            continue
        try:
            async with asyncio.timeout(CLUSTER_TIMEOUT if metadata.replicated else None):
                use = await _use(metadata, replacement.name)
        except (TimeoutError, MetadataBusy, MetadataOutage, MetadataUnavailable) as error:
            reason = str(error) or "the other nodes do not answer"
            log.warning("cannot check whether the store uses a feature that a plugin replaces: %s", reason)
            return None
        if use:
            plugin, kind, name = replacement
            return (
                f"plugin {plugin}: the {kind} {name} is built in now, and this store uses it ({use}); "
                f"{remedy(plugin)}"
            )
    return None


async def _use(metadata: MetadataEngine, name: str) -> str | None:
    """Where the store uses the feature with this operation or section."""
    if name in _ANNOTATIONS:
        reads = metadata.annotation_reads
        return "objects have annotations" if reads is not None and await reads.any_stored() else None
    if name == "encryption":
        return "it has encryption keys" if await metadata.data_keys() else None
    if name not in DOCUMENTS:
        return None
    (document, beginning) = DOCUMENTS[name]
    after = ""
    while True:
        page = await metadata.all_buckets(after=after, limit=1000)
        buckets = [entry for entry in page.entries if not isinstance(entry, str)]
        for bucket in buckets:
            if document in bucket.documents:
                stored = await metadata.bucket_document(bucket.id, document)
                if stored is not None and re.match(beginning, stored):
                    return f"bucket {bucket.name}"
        if not page.truncated:
            return None
        after = buckets[-1].name
