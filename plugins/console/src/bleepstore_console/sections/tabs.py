"""All sections, in the order of their tabs."""

from __future__ import annotations

from types import ModuleType
from typing import Any, NamedTuple

from bleepstore.client import Client
from starlette.datastructures import FormData

from bleepstore_console.sections import (
    access_log,
    cors_origins,
    default_encryption,
    deleted_objects,
    documents,
    inventories,
    lifecycle_rules,
    notifications,
    object_lock,
    public_read,
    quota,
    replication_form,
    tags,
    website,
)
from bleepstore_console.sections.documents import Document, read_text
from bleepstore_console.sections.present_value import PresentValue
from bleepstore_console.sections.store_facts import StoreFacts


class Section(NamedTuple):
    """A tab of the settings."""

    name: str
    """The template is ``sections/NAME.html``."""
    title: str
    noun: str
    """The noun in messages such as "Saved the NOUN"."""
    module: ModuleType
    """It has ``read``, ``describe`` and ``change``, and ``stored`` if ``document`` is only a part."""
    document: Document | None = None
    """The document that can be edited as text."""
    feature: str = ""
    """The tab is missing if this feature is disabled, or the server does not have it."""

    @property
    def tab(self) -> str:
        """The last part of its address."""
        return self.title.lower().replace(" ", "-")

    @property
    def permission(self) -> str:
        """The action without which the visitor sees no forms. Empty: the permission to read suffices."""
        return self.document.action if self.document else getattr(self.module, "PERMISSION", "")

    async def read(self, client: Client, bucket: str) -> Any:
        """Read the setting, which the template gets as ``state``."""
        return await self.module.read(client, bucket)

    async def describe(self, client: Client, bucket: str, store: StoreFacts) -> PresentValue:
        """The stored value in words. Raises ClientError."""
        value: PresentValue = await self.module.describe(client, bucket, store)
        return value

    async def change(self, client: Client, bucket: str, form: FormData) -> str:
        """Apply a form, and return the short message. Raises ClientError."""
        return str(await self.module.change(client, bucket, form))

    async def stored(self, client: Client, bucket: str) -> str:
        """A text that changes with the setting. Raises ClientError if the visitor may not read it."""
        if self.document is None or hasattr(self.module, "stored"):
            return str(await self.module.stored(client, bucket))
        return await read_text(client, bucket, self.document)


POLICY_SECTION = Section("readers", "Policy", "policy", public_read, documents.POLICY)
"""It has no ``describe``: the summary has the two rows of ``bucket_access`` instead."""
SECTIONS = (
    POLICY_SECTION,
    Section(
        "deleted", "Versioning", "versioning settings", deleted_objects, documents.VERSIONING, "versioning"
    ),
    Section("lifecycle", "Lifecycle", "lifecycle rules", lifecycle_rules, documents.LIFECYCLE, "lifecycle"),
    Section("encryption", "Encryption", "default encryption", default_encryption, documents.ENCRYPTION),
    Section("lock", "Object lock", "object lock settings", object_lock, documents.LOCK, "object_lock"),
    Section(
        "replication",
        "Replication",
        "replication rules",
        replication_form,
        documents.REPLICATION,
        "replication",
    ),
    Section("quota", "Quota", "quota", quota),
    Section("website", "Website", "website settings", website, documents.WEBSITE, "websites"),
    Section("cors", "CORS", "CORS rules", cors_origins, documents.CORS, "cors"),
    Section(
        "notifications",
        "Notifications",
        "notifications",
        notifications,
        documents.NOTIFICATIONS,
        "notifications",
    ),
    Section("inventory", "Inventory", "inventory settings", inventories, feature="inventory"),
    Section("logging", "Access log", "access log settings", access_log, documents.LOGGING, "access_log"),
    Section("tags", "Tags", "tags", tags, documents.TAGS),
)


def section_of(tab: str) -> Section | None:
    return next((section for section in SECTIONS if section.tab == tab), None)
