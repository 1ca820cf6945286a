"""Lists the settings of buckets that an import leaves behind, and copies them with ``--settings``.

Settings are written by S3 requests of the first account, without a socket. So they are checked like those of
any client.
"""

from __future__ import annotations

from argparse import Namespace
from collections.abc import AsyncIterator, Mapping
from dataclasses import replace
from typing import Any

from bleepstore.access import Authentication, Identity
from bleepstore.auth.regions import default_region
from bleepstore.client import AsgiTransport, Client, ClientError
from bleepstore.exchange import Authenticator, Exchange, Services
from bleepstore.http.address import Addressing
from bleepstore.imports import Translation
from bleepstore.metadata.encryption import ENCRYPTION
from bleepstore.metadata.version_ids import VERSIONING as VERSIONING_DOCUMENT
from bleepstore.s3.entry import S3Entry
from bleepstore.s3.pipeline import Pipeline
from bleepstore.s3.registry import Registry
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore.upkeep.parallel_work import for_each

from bleepstore_transfer.bucket_settings import (
    DEFAULT_CLASS,
    LIFECYCLE,
    OBJECT_LOCK,
    POLICY,
    VERSIONING,
    Setting,
    SettingsSource,
    meaning,
    renamed,
)
from bleepstore_transfer.published_objects import could_publish_earlier_copies, objects_at_risk
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.s3_endpoint import AT_ONCE, Failed, endpoint_of
from bleepstore_transfer.source_dialects import Translator, dialect_of_server, report_differences

LOCK_ALONE = (
    b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
)
"""Set before the objects, so that replicas keep their locks. A default retention would lock all of them."""
SET_AGAIN = "set them again using this server's accounts and targets"
UNPROTECTED = (
    "the destination bucket lacks the source's versioning or object lock, so the rules would delete more"
)


class SettingsImport:
    def __init__(self, options: Namespace, services: Services | None, report: Report) -> None:
        # A dry run without a store has no services.
        self._options = options
        self._services = services
        self._report = report
        self._endpoint = endpoint_of(options)
        self._source = SettingsSource(self._endpoint)
        self._store = StoreSettings(services, report)
        self._later: list[tuple[str, Setting, Translation]] = []
        self._sources_to_check: dict[str, str] = {}
        """The name at the source, for each bucket whose policy could publish the copies of an earlier run."""
        self.with_own_rules: set[str] = set()
        """The buckets that have the lifecycle rules of their source, or get them in :meth:`finish`."""

    async def begin(self, buckets: Mapping[str, str]) -> None:
        """Read the settings, and set those that must precede the objects.

        Call this before the objects are imported. ``buckets`` maps the names at the source to the names here.
        """

        async def names() -> AsyncIterator[str]:
            for name in buckets:
                yield name

        dialect = await dialect_of_server(self._options, self._endpoint)
        translator = Translator(self._options, dialect, self._services)
        await for_each(names(), lambda name: self._bucket(name, buckets[name], translator), at_once=AT_ONCE)
        for bucket, setting, translation in self._later:
            assert self._services is not None
            assert translation.document is not None
            if setting is LIFECYCLE and await self._store.make_way_for_rules(bucket):
                self.with_own_rules.add(bucket)
            if setting is POLICY and await could_publish_earlier_copies(
                self._services, bucket, translation.document
            ):
                self._sources_to_check[bucket] = buckets[bucket]

    async def finish(self) -> None:
        """Set lifecycle rules, policies and the others, which must not act on an unfinished import."""
        for bucket, setting, translation in self._later:
            if setting is not POLICY or await self._may_publish(bucket):
                await self._store.copy(bucket, setting, translation)

    async def _may_publish(self, bucket: str) -> bool:
        """Whether the bucket may get its policy. If not, the reasons are reported."""
        if (source := self._sources_to_check.get(bucket)) is None:
            return True
        assert self._services is not None
        reasons = await objects_at_risk(self._services, self._endpoint, source, bucket)
        for key, reason in reasons.items():
            self._report.add_finding("refused", bucket, key, reason)
        if reasons:
            self._report.add_omission(bucket, [POLICY.name], "it would publish these objects", is_fault=True)
        return not reasons

    async def _bucket(self, source_bucket: str, bucket: str, translator: Translator) -> None:
        options = self._options
        documents = await self._read(source_bucket, bucket)
        if options.replica:
            documents.pop(VERSIONING, None)  # replicas need it
        elif VERSIONING in documents:
            self._report.add_omission(bucket, ["older versions"], "--replica imports them")
        if options.settings_too and not options.dry_run:
            assert self._services is not None
            versioning = {VERSIONING_DOCUMENT: b"Enabled"} if options.replica else None
            await find_bucket(self._services, bucket, make=True, documents=versioning)
        omitted: dict[str, list[str]] = {}
        for setting, document in documents.items():
            document = renamed(setting, document, source_bucket, bucket)
            translation = (
                translator.translate(setting, document) if setting.is_portable else Translation(document)
            )
            reason = await self._import(bucket, setting, translation)
            if reason:
                omitted.setdefault(reason, []).append(setting.name)
        for reason, names in omitted.items():
            self._report.add_omission(bucket, names, reason)

    async def _read(self, source_bucket: str, bucket: str) -> dict[Setting, bytes]:
        """The documents that are set at the source."""
        documents = {}
        unknown = list[str]()
        problem = ""
        for setting in self._source.known:
            try:
                document = await self._source.read(source_bucket, setting)
                if document:
                    documents[setting] = document
            except Failed as error:
                if not error.answered:
                    unknown = ["settings"]
                    problem = str(error)
                    break
                unknown.append(setting.name)
                problem = "the credentials are not allowed to read them"
        # A policy that lists only AWS's actions does not allow reading the default class.
        lacks_only_default_class = unknown == [DEFAULT_CLASS.name]
        if unknown and self._options.settings_too and not lacks_only_default_class:
            self._report.add_finding("unreadable", bucket, "", f"{', '.join(unknown)}: {problem}")
        elif unknown:
            self._report.add_omission(bucket, unknown, f"cannot tell whether they are set: {problem}")
        return documents

    async def _import(self, bucket: str, setting: Setting, translation: Translation) -> str | None:
        """Copy a setting now or later. If it is left behind, return the reason for the report."""
        options = self._options
        existing = await self._store.existing(bucket, setting, translation.document)
        if translation.document is None and translation.differences and not options.settings_too:
            return "; ".join(translation.differences)
        if translation.document is None or existing == meaning(setting, translation.document):
            if setting is LIFECYCLE and translation.document is not None:
                self.with_own_rules.add(bucket)
            if options.settings_too:
                report_differences(self._report, bucket, setting, translation)
            return None
        if not setting.is_portable:
            return None if existing else SET_AGAIN
        if setting is OBJECT_LOCK and existing == meaning(setting, LOCK_ALONE):
            # An interrupted import may have set this, so it does not count as the bucket's own setting.
            existing = None
        may_replace = options.settings_too and options.overwrite
        if existing is not None and not may_replace:
            return "the destination bucket has its own: --settings --overwrite replaces them"
        if not options.settings_too:
            return "--settings copies them"
        if options.dry_run:
            self._report.add_note("to set", bucket, "", setting.name)
            report_differences(self._report, bucket, setting, translation)
        elif setting.is_early:
            await self._store.copy(bucket, setting, translation)
        elif setting is OBJECT_LOCK and existing is None:
            # Enable object lock now, and set its default retention after the objects.
            is_enabled = await self._store.put(bucket, setting, LOCK_ALONE)
            if is_enabled:
                self._later.append((bucket, setting, translation))
        else:
            self._later.append((bucket, setting, translation))
        return None


class StoreSettings:
    """Reads and sets the settings of the buckets of the open store."""

    def __init__(self, services: Services | None, report: Report) -> None:
        # A dry run without a store has no services.
        self._report = report
        self._services = services
        self._client = None if services is None else _own_client(services)
        self._unprotected: set[str] = set()
        """The buckets that did not get the versioning or the object lock of their source."""

    def mark_missing(self, bucket: str, setting: Setting) -> None:
        """Record that a bucket did not get a setting."""
        if setting in (VERSIONING, OBJECT_LOCK):
            self._unprotected.add(bucket)

    async def existing(self, bucket: str, setting: Setting, wanted: bytes | None = None) -> object:
        """The :func:`meaning` of the setting in this store.

        With a root key, a bucket without a default encryption shows SSE-S3. That counts only if it is the
        ``wanted`` document.
        """
        if self._client is None or self._services is None:
            return None
        try:
            reply = await self._client.request("GET", f"/{bucket}", {setting.query: ""})
        except ClientError as error:
            return None if error.status in (404, 501) else error.code  # unreadable, but not missing
        shown = meaning(setting, await reply.read())
        if setting.query == ENCRYPTION and shown != meaning(setting, wanted):
            record = await self._services.metadata.bucket(bucket)
            return shown if record is not None and ENCRYPTION in record.documents else None
        return shown

    async def make_way_for_rules(self, bucket: str) -> bool:
        """Remove the rules that those of the source will replace. Returns ``False`` if they will not.

        Otherwise the old rules would act on the imported objects, which keep their age.
        """
        if bucket in self._unprotected:
            return False
        if await self.existing(bucket, LIFECYCLE) is not None:
            assert self._client is not None
            reply = await self._client.request("DELETE", f"/{bucket}", {LIFECYCLE.query: ""})
            await reply.read()
        return True

    async def copy(self, bucket: str, setting: Setting, translation: Translation) -> None:
        assert translation.document is not None
        if setting is LIFECYCLE and bucket in self._unprotected:
            self._report.add_omission(bucket, [setting.name], UNPROTECTED, is_fault=True)
        elif await self.put(bucket, setting, translation.document):
            self._report.add_note("set", bucket, "", setting.name)
            report_differences(self._report, bucket, setting, translation)

    async def put(self, bucket: str, setting: Setting, document: bytes) -> bool:
        """Put a setting. Returns whether the store accepted it. If not, that is reported."""
        assert self._client is not None
        try:
            await self._client.document("PUT", f"/{bucket}", {setting.query: ""}, document)
        except ClientError as error:
            if setting.is_portable:
                self._report.add_finding("refused", bucket, "", f"{setting.name}: {error}")
            else:
                self._report.add_omission(bucket, [setting.name], f"{SET_AGAIN} ({error})", is_fault=True)
            self.mark_missing(bucket, setting)
            return False
        return True


class _FirstAccount(Authenticator):
    async def authenticate(self, x: Exchange) -> Authentication:
        return Authentication(identity=Identity(account=x.services.accounts.first))


def _own_client(services: Services) -> Client:
    """A client of the S3 API of the open store."""

    async def no_other_paths(*_: Any) -> None:
        raise AssertionError("only buckets are requested")

    services = replace(services, authenticators=(_FirstAccount(),))
    addressing = Addressing(())
    pipeline = Pipeline(services, services.shared[Registry].built_in_table(), addressing)
    entry = S3Entry(pipeline.answer, services, no_other_paths)
    auth = services.settings.auth
    region = default_region(services.settings)
    return Client(AsgiTransport(entry, scheme="https"), auth.access_key, auth.secret_key, region)
