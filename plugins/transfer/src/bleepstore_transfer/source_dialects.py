"""Imports from a server with other rules than AWS: translates its settings, and reports the differences."""

from __future__ import annotations

from argparse import Namespace
from contextlib import suppress
from dataclasses import replace
from typing import Any

from bleepstore.exchange import Services
from bleepstore.imports import SourceDialect, Translation
from bleepstore.settings import Settings
from bleepstore.terminal import print_error

from bleepstore_transfer.bucket_settings import Setting
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.s3_endpoint import Endpoint, Failed


def for_new_store(settings: Settings, dialect: SourceDialect) -> Settings:
    """The settings with which a new store gets the dialect of the source, unless they name another one."""
    name = settings.server.new_store_dialect or dialect.name
    return replace(settings, server=replace(settings.server, new_store_dialect=name))


async def dialect_of_server(options: Namespace, endpoint: Endpoint) -> SourceDialect | None:
    specs = [spec for specs in options.plugins.manager.hook.bleepstore_import_sources() for spec in specs]
    dialects: list[SourceDialect] = [spec.server_dialect for spec in specs if spec.server_dialect]
    signs: set[str] = set()

    def keep_signs(http_response: Any, parsed: dict[str, Any], **_: object) -> None:
        signs.add(http_response.headers.get("server", "").partition("/")[0])
        signs.add(parsed.get("Owner", {}).get("ID", ""))

    if dialects:
        endpoint.client.meta.events.register("after-call.s3.ListBuckets", keep_signs)
        with suppress(Failed):  # a refusal also has the header
            await endpoint.call(endpoint.client.list_buckets)
    return next((dialect for dialect in dialects if not signs.isdisjoint(dialect.server_signs)), None)


class Translator:
    def __init__(self, options: Namespace, dialect: SourceDialect | None, services: Services | None) -> None:
        """Prints which rules the store has. ``services``: ``None`` for a dry run without a store."""
        self._dialect = dialect or SourceDialect()
        self._is_active = False
        if dialect is None:
            return
        server = options.settings.server
        if services is None:
            name = server.dialect or server.new_store_dialect
        elif services.dialect is not None:
            name = services.dialect.name
        else:
            name = server.dialect if options.dry_run else ""
        self._is_active = name == dialect.name
        if not self._is_active:
            print_error(dialect.notice)
        elif services is None or services.metadata.fresh:
            print_error(f"the new store follows the source's rules (server.dialect: {name})")

    def translate(self, setting: Setting, document: bytes) -> Translation:
        return self._dialect.translate(setting.query, document, is_active=self._is_active)


def report_differences(report: Report, bucket: str, setting: Setting, translation: Translation) -> None:
    """Report how a translated setting differs from its source.

    Call this if the bucket gets the translation, or if the translation has no document.
    """
    if translation.document is not None:
        for difference in translation.differences:
            report.add_finding("adapted", bucket, "", f"{setting.name}: {difference}")
    elif translation.differences:
        report.add_omission(bucket, [setting.name], "; ".join(translation.differences), is_fault=True)
