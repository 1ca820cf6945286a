"""The plugin object: what the entry point names. Imports nothing that is large."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from bleepstore.dialects import Dialect, DialectSpec
from bleepstore.events import EventSink
from bleepstore.exchange import (
    AddressResolver,
    Authenticator,
    Authorizer,
    ExchangeWrapper,
    Operation,
    ReplyObserver,
    Services,
)
from bleepstore.imports import ImportSpec
from bleepstore.notifications import NotificationTarget, TargetSpec
from bleepstore.plugin import (
    ApiSpec,
    BackgroundTask,
    CommandSpec,
    ConsoleSpec,
    Context,
    KeyProviderSpec,
    ListingSpec,
    MetadataSpec,
    ProblemCheck,
    SectionSpec,
    StorageSpec,
    StorageWrapper,
    hookimpl,
)
from bleepstore.problems import Problem
from bleepstore.secret import Secret
from bleepstore.settings import REQUIRED, setting

if TYPE_CHECKING:
    from bleepstore.admin_calls import CallSpec
    from bleepstore.kms import KeyProvider
    from bleepstore.metadata import MetadataEngine
    from bleepstore.metrics import MetricSource
    from bleepstore.storage import StorageBackend
    from starlette.routing import BaseRoute


@dataclass(frozen=True, slots=True, kw_only=True)
class ExampleSettings:
    """Section ``example``."""

    token: Secret = setting(lambda: Secret(""), "A request with this token acts as the root account.")
    frozen: tuple[str, ...] = setting((), "Buckets in which nothing may be changed.")
    journal: Path | None = setting(None, "File that gets a line for every change.")
    access_log: Path | None = setting(None, "File that gets a line for every reply.")
    inbox: str = setting("", "A bucket that is made when it is missing.")


@dataclass(frozen=True, slots=True, kw_only=True)
class ShelfSettings:
    """Section ``storage.shelf``."""

    label: str = setting(REQUIRED, "Name of the shelf.")


@dataclass(frozen=True, slots=True, kw_only=True)
class OutboxSettings:
    """Settings of a notification target with ``type: outbox``."""

    folder: Path = setting(REQUIRED, "Folder that gets a file for each message.")


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyFolderSettings:
    """Section ``encryption.folder``."""

    path: Path = setting(REQUIRED, "Folder with a file for each key.")


def build_key_folder(context: Context) -> KeyProvider:
    """Called when a key is first needed."""
    from bleepstore_example.key_folder import KeyFolder

    return KeyFolder(context.section.path)


def build_outbox(settings: OutboxSettings) -> NotificationTarget:
    """Called once for each target with ``type: outbox``."""
    from bleepstore_example.beside import Outbox

    return Outbox(settings.folder)


def build_shelf(context: Context) -> StorageBackend:
    """The backend of a configuration: an SDK would be imported here, not above."""
    from bleepstore_example.shelf import ShelfBackend

    section: ShelfSettings = context.section
    return ShelfBackend(section.label)


def build_scratch(context: Context) -> MetadataEngine:
    """An engine whose database goes with the process."""
    from bleepstore_example.scratch import scratch_engine

    return scratch_engine(context)


def section_of(context: Context) -> ExampleSettings:
    """The section ``example``, also where the settings were made by hand."""
    section: ExampleSettings = context.settings.sections.get("example", ExampleSettings())
    return section


class ExampleDialect(Dialect):
    name = "example"


class ExamplePlugin:
    """One of everything."""

    name = "example"
    requires_api = (2, 9)

    @hookimpl
    def bleepstore_storage_backends(self) -> Iterable[StorageSpec]:
        return [StorageSpec(name="shelf", build=build_shelf, section=ShelfSettings)]

    @hookimpl
    def bleepstore_storage_wrappers(self, context: Context) -> Iterable[StorageWrapper]:
        from bleepstore.storage.native import NativeBackend

        from bleepstore_example.shelf import ReadCounter

        def wrap(storage: StorageBackend, metadata: MetadataEngine) -> StorageBackend:
            if isinstance(storage, NativeBackend):
                return storage
            return ReadCounter(storage)

        return [wrap]

    @hookimpl
    def bleepstore_metadata_engines(self) -> Iterable[MetadataSpec]:
        return [MetadataSpec(name="scratch", build=build_scratch)]

    @hookimpl
    def bleepstore_key_providers(self) -> Iterable[KeyProviderSpec]:
        return [KeyProviderSpec(name="folder", build=build_key_folder, section=KeyFolderSettings)]

    @hookimpl
    def bleepstore_sections(self) -> Iterable[SectionSpec]:
        return [SectionSpec(name="example", section=ExampleSettings)]

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        return [CommandSpec(name="greet", help="say hello", module="bleepstore_example.greeting")]

    @hookimpl(tryfirst=True)
    def bleepstore_authenticators(self, context: Context) -> Iterable[Authenticator]:
        from bleepstore_example.access import BearerToken

        return [BearerToken(section_of(context).token)]

    @hookimpl
    def bleepstore_authorizers(self, context: Context) -> Iterable[Authorizer]:
        from bleepstore_example.access import Frozen

        return [Frozen(section_of(context).frozen)]

    @hookimpl
    def bleepstore_dialects(self) -> Iterable[DialectSpec]:
        return [DialectSpec(name="example", build=ExampleDialect)]

    @hookimpl
    def bleepstore_operations(self, context: Context) -> Iterable[Operation]:
        from bleepstore_example.requests import GREETING

        return [GREETING]

    @hookimpl
    def bleepstore_listings(self) -> Iterable[ListingSpec]:
        return [ListingSpec(name="types", elements=lambda of: {"Type": of.headers.get("content-type", "")})]

    @hookimpl
    def bleepstore_address_resolvers(self, context: Context) -> Iterable[AddressResolver]:
        from bleepstore_example.requests import TildeResolver

        return [TildeResolver()]

    @hookimpl
    def bleepstore_exchange_wrappers(self, context: Context) -> Iterable[ExchangeWrapper]:
        from bleepstore_example.requests import name_the_operation

        return [name_the_operation]

    @hookimpl
    def bleepstore_reply_observers(self, context: Context) -> Iterable[ReplyObserver]:
        from bleepstore_example.beside import AccessLog

        path = section_of(context).access_log
        return [AccessLog(path)] if path is not None else []

    @hookimpl
    def bleepstore_routes(self, context: Context, services: Services) -> Iterable[BaseRoute]:
        from bleepstore_example.pages import routes

        return routes(services)

    @hookimpl
    def bleepstore_admin_calls(self) -> Iterable[CallSpec]:
        from bleepstore_example.operating import COUNT_BUCKETS

        return [COUNT_BUCKETS]

    @hookimpl
    def bleepstore_signed_apis(self) -> Iterable[ApiSpec]:
        from bleepstore_example.user_names import UserNames

        return [ApiSpec(prefix="/_bleepstore/example/users", build=lambda services: UserNames().answer)]

    @hookimpl
    def bleepstore_metrics(self) -> Iterable[MetricSource]:
        from bleepstore_example.operating import frozen_buckets

        return [frozen_buckets]

    @hookimpl
    def bleepstore_asgi_wrappers(self, context: Context) -> Sequence[object]:
        from bleepstore_example.pages import NoStore

        return [NoStore]

    @hookimpl
    def bleepstore_background_tasks(self, context: Context) -> Iterable[BackgroundTask]:
        from bleepstore_example.beside import inbox_keeper

        inbox = section_of(context).inbox
        return [BackgroundTask(name="inbox", run=inbox_keeper(inbox))] if inbox else []

    @hookimpl
    def bleepstore_problems(self, context: Context) -> Iterable[ProblemCheck]:
        journal = section_of(context).journal

        async def check(services: Services) -> Iterable[Problem]:
            if journal is None or journal.exists():
                return []
            text = f"The journal {journal} was deleted."
            remedy = "Create the file again."
            return [Problem(kind="journal-missing", severity="warning", text=text, remedy=remedy)]

        return [ProblemCheck(name="journal", run=check)]

    @hookimpl(tryfirst=True)
    def bleepstore_consoles(self) -> Iterable[ConsoleSpec]:
        from bleepstore_example.console import serve_bucket_names

        return [ConsoleSpec(serve=serve_bucket_names)]

    @hookimpl
    def bleepstore_event_sinks(self, context: Context) -> Iterable[EventSink]:
        from bleepstore_example.beside import Journal

        journal = section_of(context).journal
        return [Journal(journal)] if journal is not None else []

    @hookimpl
    def bleepstore_notification_targets(self) -> Iterable[TargetSpec]:
        return [TargetSpec(name="outbox", section=OutboxSettings, build=build_outbox)]

    @hookimpl
    def bleepstore_import_sources(self) -> Iterable[ImportSpec]:
        from bleepstore_example.diary import open_diary

        return [ImportSpec(name="diary", open=open_diary)]

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        section: ExampleSettings = services.settings.sections.get("example", ExampleSettings())
        if section.token and len(section.token.reveal()) < 8:
            raise ValueError("example.token: must have 8 characters or more")
        if section.journal is not None:
            section.journal.touch()

    @hookimpl
    def bleepstore_stop(self, services: Services) -> None:
        section: ExampleSettings = services.settings.sections.get("example", ExampleSettings())
        if section.journal is not None and section.journal.stat().st_size == 0:
            section.journal.unlink()


plugin = ExamplePlugin()
