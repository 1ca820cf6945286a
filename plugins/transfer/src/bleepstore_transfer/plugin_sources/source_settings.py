"""Sets the settings of one bucket of a plugin's source. Existing ones are kept without ``--overwrite``."""

from __future__ import annotations

from argparse import Namespace
from xml.etree.ElementTree import ParseError

from bleepstore.exchange import Services
from bleepstore.imports import SourceBucket, Translation
from bleepstore.metadata._served_bucket import NO_QUOTAS
from bleepstore.metadata.commands import SetQuota
from defusedxml.ElementTree import fromstring

from bleepstore_transfer.bucket_settings import LIFECYCLE, OBJECT_LOCK, SETTINGS, Setting, meaning, renamed
from bleepstore_transfer.plugin_sources.imported_settings import ImportedSettings
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.settings_import import LOCK_ALONE, StoreSettings
from bleepstore_transfer.source_dialects import Translator, report_differences

HAS_OWN = "the destination bucket has its own: --overwrite replaces them"
WAS_REMOVED = "it was removed after an earlier import: --overwrite sets it again"


class SourceSettings:
    def __init__(
        self,
        services: Services | None,
        store: StoreSettings,
        bucket: SourceBucket,
        translator: Translator,
        report: Report,
        options: Namespace,
    ) -> None:
        name = options.into or bucket.name
        self._store = store
        self._imported = ImportedSettings(services, name, dry_run=options.dry_run)
        self._name = name
        self._report = report
        self._options = options
        self._max_bytes = bucket.max_bytes
        self._omitted = bucket.omitted
        self._documents: dict[Setting, Translation] = {}
        for setting in SETTINGS:
            document = bucket.settings.get(setting.query)
            if document and not _is_empty(setting, document):
                document = renamed(setting, document, bucket.name, name)
                self._documents[setting] = translator.translate(setting, document)

    async def set_early(self) -> None:
        """Set the settings that apply to the writes of the import."""
        for setting in self._documents:
            if setting.is_early:
                await self._set(setting)

    async def enable_lock(self) -> None:
        """Enable object lock without its default retention, which is not for the imported versions."""
        if OBJECT_LOCK not in self._documents or self._options.dry_run:
            return
        if await self._store.existing(self._name, OBJECT_LOCK) is not None:
            return
        if not await self._store.put(self._name, OBJECT_LOCK, LOCK_ALONE):
            del self._documents[OBJECT_LOCK]
        elif meaning(OBJECT_LOCK, self._documents[OBJECT_LOCK].document) == meaning(OBJECT_LOCK, LOCK_ALONE):
            self._report.add_note("set", self._name, "", OBJECT_LOCK.name)

    async def set_late(self, services: Services | None) -> None:
        """Set the remaining settings, which must not act on an unfinished import."""
        await self._set_quota(services)
        for name, remedy in self._omitted.items():
            self._report.add_omission(self._name, [name], remedy, is_fault=True)
        # The policy is the last one, because it can deny the others.
        for setting in sorted(self._documents, key=lambda setting: setting.query == "policy"):
            if not setting.is_early:
                await self._set(setting)

    async def postpone(self) -> None:
        """Let the next import set the lifecycle rules again, because the user must remove them for it."""
        if await self._store.existing(self._name, LIFECYCLE) is not None:
            await self._imported.discard(LIFECYCLE)

    def omit_late(self, reason: str) -> None:
        names = [setting.name for setting in self._documents if not setting.is_early]
        if self._max_bytes is not None:
            names.append("quota")
        names += self._omitted
        if names:
            self._report.add_omission(self._name, names, reason)

    async def _set(self, setting: Setting) -> None:
        translation = self._documents[setting]
        document = translation.document
        existing = await self._store.existing(self._name, setting, document)
        is_set = existing is not None and existing == meaning(setting, document)
        if is_set:
            await self._imported.add(setting)  # the import that set it may have been killed
        if document is None or is_set:
            report_differences(self._report, self._name, setting, translation)
            return
        if existing is None and not self._options.overwrite and await self._imported.has(setting):
            self._report.add_omission(self._name, [setting.name], WAS_REMOVED)
            return
        if setting is OBJECT_LOCK and existing == meaning(setting, LOCK_ALONE):
            existing = None  # `enable_lock` sets this, so it does not count as the bucket's own setting
        if self._may_set(setting.name, has_own=existing is not None):
            await self._store.copy(self._name, setting, translation)
            if await self._store.existing(self._name, setting) is not None:
                await self._imported.add(setting)
        elif existing is None or self._options.overwrite:  # a dry run
            report_differences(self._report, self._name, setting, translation)
        else:
            self._store.mark_missing(self._name, setting)

    async def _set_quota(self, services: Services | None) -> None:
        if self._max_bytes is None:
            return
        if services is not None and services.objects._lists_cloud:
            self._report.add_omission(self._name, ["quota"], NO_QUOTAS, is_fault=True)
            return
        bucket = None if services is None else await services.metadata.bucket(self._name)
        if services is None or bucket is None:
            self._may_set("quota", has_own=False)  # a dry run: this reports the quota
            return
        usage = await services.metadata.usage(bucket.owner, bucket.id)
        has_own = usage.max_bytes is not None
        if usage.max_bytes != self._max_bytes and self._may_set("quota", has_own=has_own):
            command = SetQuota(
                **services.stamp(), bucket=bucket.id, max_objects=usage.max_objects, max_bytes=self._max_bytes
            )
            await services.metadata.apply(command)
            self._report.add_note("set", self._name, "", "quota")

    def _may_set(self, name: str, *, has_own: bool) -> bool:
        """Whether a setting may be written now. If not, the reason is printed."""
        if has_own and not self._options.overwrite:
            self._report.add_omission(self._name, [name], HAS_OWN, is_fault=True)
            return False
        if self._options.dry_run:
            self._report.add_note("to set", self._name, "", name)
            return False
        return True


def _is_empty(setting: Setting, document: bytes) -> bool:
    """Whether a document is well-formed and sets nothing. The store reports those that are malformed."""
    if setting.query == "policy":
        return False
    try:
        fromstring(document)
    except (ValueError, LookupError, ParseError):
        return False
    return meaning(setting, document) is None
