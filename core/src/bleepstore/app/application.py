"""Builds the ASGI application: settings -> plugins -> engines -> application.

Any ASGI server can run what :func:`create_app` returns; its lifespan starts and stops the engines. The
command line runs it with ``server.http_server``, once in each worker.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import replace
from functools import partial
from pathlib import Path
from socket import socket
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, TypeAlias

from bleepstore.admin.call_registry import CallRegistry
from bleepstore.app.background import BackgroundRunner
from bleepstore.app.lifespan import Lifespan, answer_without_slash
from bleepstore.app.lost_store import check_not_lost
from bleepstore.app.needed_plugins import check_needed_plugins
from bleepstore.app.new_store import (
    NewStore,
    add_folder_advice,
    check_new_exclusions,
    check_served_bucket,
    check_served_folder,
    with_recorded_exclusions,
)
from bleepstore.app.other_servers import answer_other_server, record_real_connections
from bleepstore.app.plugins.discovery import Plugins, discover
from bleepstore.app.plugins.hook_results import one_line
from bleepstore.app.plugins.hooks import Hooks
from bleepstore.app.plugins.hooks import StartFailed as StartFailed
from bleepstore.app.plugins.plugin_manager import Manager
from bleepstore.app.plugins.plugin_routes import plugin_routes
from bleepstore.app.plugins.signed_api_handlers import signed_api_handlers
from bleepstore.app.provisioning.configured_buckets import check_buckets, warn_of_keys
from bleepstore.app.provisioning.configured_entries import Provisioning, check_documents
from bleepstore.app.provisioning.quota_report import report_full_quotas
from bleepstore.app.routing import SERVER_PATHS, Routing
from bleepstore.app.settings_warnings import ExposedSecrets, removed_part_warnings, settings_warnings
from bleepstore.app.store_for_tests import check_engines_for_tests, start_for_tests
from bleepstore.auth.regions import default_region
from bleepstore.auth.users.account_ids import fill_account_ids
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.auth.users.default_keys import DefaultKeyGuard
from bleepstore.auth.users.iam_api import IamApi
from bleepstore.auth.users.key_file import KeyFile
from bleepstore.auth.users.stored_users import StoredUsers
from bleepstore.config.built_in_engine import built_in_engine, is_trial
from bleepstore.config.data_directory import CLOUDS, check_system, placed
from bleepstore.config.parsing.mistakes import Mistakes, Reporter
from bleepstore.config.server_records.server_address import (
    database_of_configuration,
    last_server_required_root_key,
)
from bleepstore.exchange import AddressResolver, Authenticator, Authorizer, Services, SharedState
from bleepstore.http.bodies.request_body import Receive
from bleepstore.http.identifiers import random_digits
from bleepstore.http.rehearsal_hooks import RehearsalHooks
from bleepstore.http.reply_writer import Message, Send
from bleepstore.interprocess.shared_memory import SharedMemory
from bleepstore.kms import KeyProvider, KeyUnavailable
from bleepstore.metadata import (
    MetadataBusy,
    MetadataEngine,
    MetadataFailed,
    MetadataFull,
    MetadataUnavailable,
)
from bleepstore.metadata._damage_report import DAMAGED_METADATA
from bleepstore.monitoring.clock_guard import guard_clock, record_jump
from bleepstore.monitoring.metric_registry import MetricRegistry
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.objects.encryption.keyring import Keyring
from bleepstore.objects.encryption.object_keys import ObjectKeys
from bleepstore.objects.encryption.root_key_requirement import requires_root_key
from bleepstore.objects.store import ObjectStore
from bleepstore.objects.store_factory import make_store, wrap_storage
from bleepstore.optional.bundled_parts import RemovedParts
from bleepstore.plugin import (
    ApiSpec,
    BackgroundTask,
    ConsoleSpec,
    Context,
    KeyProviderSpec,
    MetadataSpec,
    ProblemCheck,
    StorageSpec,
)
from bleepstore.problems import Problems
from bleepstore.s3.entry import S3Entry
from bleepstore.s3.headers.cors_headers import allows_origin
from bleepstore.s3.router import OperationTable, RouteConflict
from bleepstore.settings import ConfigError, Settings
from bleepstore.storage import StorageBackend, StorageFault, StoreMismatch
from bleepstore.terminal import NO_STORE, CommandFailed
from bleepstore.upkeep.event_delivery import NewSinks, delivery

if TYPE_CHECKING:
    from bleepstore.app.store_dialect import StoreDialect

START_FAULTS = (
    ConfigError,
    MetadataFailed,
    MetadataBusy,
    MetadataUnavailable,
    StorageFault,
    RouteConflict,
    OSError,
)
"""Errors at the start that the operator sees as one line, without a traceback."""
Claim: TypeAlias = bool | Literal["forced"]
"""Whether a gateway takes the store marker. ``forced``: even if the cloud has none of its objects."""

log = logging.getLogger("bleepstore")


class Checked(NamedTuple):
    """The result of :meth:`App.check`."""

    warnings: Sequence[str]
    changes: Sequence[str] | None
    """What a start would change in the store; ``None`` if that cannot be read."""


class App:
    """The server as an ASGI application. One process can hold several."""

    services: Services
    """All exchanges share these services. :meth:`start` sets them."""
    console: Sequence[socket] = ()
    """Listening sockets of the console. ``bleepstore serve`` sets them; without them no console runs."""
    storage: StorageBackend | None = None
    """A command can set it. It replaces the configured backend and its wrappers."""

    def __init__(self, settings: Settings, manager: Manager, *, data: Path | str | None = None) -> None:
        self._data = data
        self._configured = self._settings = settings
        self._manager = manager
        self._hooks = Hooks(manager)
        self._shared = SharedState()
        self._folder: Path | None = None
        """Directory of the metadata, if the engine has one."""
        self.engine_sections: dict[str, Any] = {}
        """The settings of both engines, with the paths that follow from ``data``."""
        self._new_store = NewStore()
        self._entry: S3Entry | None = None
        self._running = contextlib.AsyncExitStack()
        """Stops everything that was started, in reverse order."""
        self._lifespan = Lifespan(self.start, self.stop)

    async def start(self) -> None:
        """Open the engines and get ready for requests. Raises :class:`StartFailed`."""
        self._shared = SharedState()
        async with self._stopped_on_failure():
            check_needed_plugins(self._configured, self._manager)
            self._shared[SharedMemory] = memory = SharedMemory()
            self._running.callback(memory.close)
            self._shared[RemovedParts] = self._manager.removed_parts
            self._shared[OperationTable] = self._hooks.operation_table(self._context())
            self.services = services = await self._open_engines()
            guard_clock(services)
            dialect = await self._open_dialect(record=True)
            context = self._context()
            documents = await check_documents(self._with_expected_dialect(services), has_store=True)
            entries = await Provisioning.of(services, documents)
            warnings = self._check_settings(services.storage, services.objects)
            if services.metadata.is_writer:
                await warn_of_keys(services, key_file=entries.users is None)  # or else after they are applied
            for warning in warnings if services.metadata.is_writer else ():
                log.warning("%s", warning)
            add_folder_advice(services)
            await entries.start()
            if services.metadata.is_writer and self._settings.storage.backend in CLOUDS:
                from bleepstore.app.cloud_start import finish_start

                await finish_start(services)  # after the provisioning, which may give the bucket an owner
            self._running.callback(self._hooks.stop, services)
            self._hooks.start(services)
            if self._hooks.has_foreign_admin_calls() or self._hooks.has_third_party("metrics"):
                self._shared[CallRegistry].calls()  # so that mistakes stop the start
                self._shared[MetricRegistry].sources()
            sinks = self._hooks.sinks(context)
            self._shared[NewSinks] = NewSinks(sinks)
            if not services.metadata.replicated:
                with contextlib.suppress(MetadataFull, MetadataBusy):  # the background task tries again
                    await self._shared[NewSinks].add(services)
            checks = [ProblemCheck(name="entries of the configuration", run=entries.problems)]
            checks += [ProblemCheck(name="dialect", run=dialect.problems)] if dialect else []
            secrets = ExposedSecrets(self._settings, self._folder)
            if services.metadata.is_writer:
                secrets.log_other_files()
            checks.append(ProblemCheck(name="secret files", run=secrets.problems))
            problems = self._problems_task(context, checks)
            self._entry = entry = self._new_entry(context, dialect)
            self._running.callback(entry.close)
            first_tasks = [
                BackgroundTask(name="provisioning", run=entries.run, per="node"),
                BackgroundTask(name="quotas", run=report_full_quotas),
            ]
            if dialect is not None:
                first_tasks.insert(
                    0, BackgroundTask(name="dialect", run=dialect.record_in_cluster, per="node")
                )
            of_plugins = self._hooks.by_plugin("background_tasks", BackgroundTask, context=context)
            last_tasks = [*(self._console_tasks() if self.console else ()), delivery(sinks), problems]
            # Two tasks with one name would overwrite each other's reports.
            of_core = [task.name for task in (*first_tasks, *last_tasks)]
            self._hooks.check_named("background task", of_plugins, of_core)
            tasks = [*first_tasks, *(task for _, task in of_plugins), *last_tasks]
            self._shared[BackgroundRunner] = background = BackgroundRunner(tasks, services)
            background.start()
            self._running.push_async_callback(background.stop)

    def check(self, *, is_complete: bool = True) -> Checked:
        """Run the checks of :meth:`start` for ``config check``, and find what it would change in the store.

        The engines are built, but not started. ``is_complete``: no value was left out because of an error.
        Otherwise the changes would be wrong, and are not listed. Raises CommandFailed.
        """
        from bleepstore.app.store_dialect import check_dialect_names

        check_dialect_names(self._hooks, self._settings.server)
        check_needed_plugins(self._configured, self._manager)
        try:
            self._hooks.operation_table(self._context())
            metadata, storage, objects = self._build_engines(opens_store=False)
        except START_FAULTS as error:
            file = getattr(error.__cause__, "filename", None)
            if file is not None and not os.path.lexists(file):
                # ``check_files`` warns of it: CI checks a configuration without its certificates.
                return Checked((), None)
            raise StartFailed(str(error)) from error
        if self._settings.server.for_tests:
            check_engines_for_tests(self._settings, metadata, storage)
        mistakes = Mistakes()
        warnings: Sequence[str] = ()
        with mistakes.recording():
            warnings = self._check_settings(storage, objects)
        with mistakes.recording():
            is_complete = is_complete and not mistakes.lines
            preview = asyncio.run(self._preview(metadata, storage, objects, is_complete=is_complete))
        if mistakes.lines:
            raise ConfigError(*mistakes.lines)
        return Checked([*warnings, *preview.warnings], preview.changes)

    async def _preview(
        self, unopened: MetadataEngine, storage: StorageBackend, objects: ObjectStore, *, is_complete: bool
    ) -> Checked:
        """Check the entries, and list their changes if the store is readable. Raises ConfigError."""
        database = database_of_configuration(self._settings)
        if database is not None and os.path.isfile(database):  # noqa: ASYNC240, PTH113
            self._folder = database.parent
            with contextlib.suppress(MetadataFailed, MetadataUnavailable):
                async with built_in_engine().open_read_only(database, in_use=True) as (metadata, _):
                    services = await self._new_services(metadata, storage, objects, record=False)
                    self.services = services = replace(services, is_trial=is_trial(database))
                    await self._open_dialect(record=False)
                    # A policy can name an account that was left out.
                    documents = await check_documents(
                        self._with_expected_dialect(services), has_store=is_complete
                    )
                    if not is_complete:
                        return Checked((), None)
                    entries = await Provisioning.of(services, documents)
                    changes = await entries.preview()
                    return Checked(entries.warnings(), changes)
        services = self._services_for(unopened, storage, objects, record=False)
        await check_documents(self._with_expected_dialect(services), has_store=False)
        return Checked((), None)

    def _with_expected_dialect(self, services: Services) -> Services:
        """The services with the dialect of the settings, which a cluster records only after its start."""
        name = self._settings.server.dialect
        if services.dialect is not None or not name:
            return services
        from bleepstore.app.store_dialect import named_dialect

        return replace(services, dialect=named_dialect(self._hooks, name))

    def _check_settings(self, storage: StorageBackend, objects: ObjectStore) -> Sequence[str]:
        """Check that the backend can honor the settings, and return warnings. Raises ConfigError."""
        check_buckets(self._settings, objects)
        return [
            *settings_warnings(self._settings, storage, objects, self._hooks.disabled_features),
            *removed_part_warnings(self._settings, self._manager.removed_parts),
        ]

    async def _open_dialect(self, *, record: bool) -> StoreDialect | None:
        """Set ``Services.dialect``. Returns an object only in a cluster that can still get a dialect."""
        server = self._settings.server
        metadata = self.services.metadata
        is_wanted = server.dialect or server.new_store_dialect
        if not (is_wanted or metadata.replicated or await metadata.recorded_dialect()):
            return None
        from bleepstore.app.store_dialect import StoreDialect

        dialect = StoreDialect(self._hooks, self.services)
        await dialect.open(record=record)
        return dialect if metadata.replicated and self.services.dialect is None else None

    def _new_entry(self, context: Context, dialect: StoreDialect | None) -> S3Entry:
        services = self.services
        resolvers = self._hooks.all("address_resolvers", AddressResolver, context=context)
        wrappers = self._hooks.all("exchange_wrappers", callable, context=context)
        apis = self._hooks.by_plugin("signed_apis", ApiSpec, context=context)
        api_handlers = signed_api_handlers((api for _, api in apis), services)
        starlette = plugin_routes(self._hooks, context, services, apis)
        routing = Routing(services, resolvers, wrappers, api_handlers)
        observers = self._hooks.all("reply_observers", callable, context=context)
        entry = RehearsalHooks.of(services).entry or S3Entry
        routed = routing.answer, routing.find
        answer, find = routed if dialect is None else dialect.guard(*routed)
        return entry(
            answer,
            services,
            starlette,
            other_paths=SERVER_PATHS,
            is_own_host=routing.is_own_host,
            find=find,
            observers=observers,
        )

    def _problems_task(self, context: Context, checks: Sequence[ProblemCheck]) -> BackgroundTask:
        """The task that runs these checks, and those of all plugins."""
        services = self.services
        of_plugins = self._hooks.by_plugin("problems", ProblemCheck, context=context)
        checks = [*self._hooks.inactive_checks(), *(check for _, check in of_plugins), *checks]
        monitor = ProblemMonitor(services, checks, self._hooks.of_third_parties(of_plugins))
        self._running.push_async_callback(monitor.close)
        services.shared[ProblemMonitor] = monitor
        services.problems.own_status = monitor.own_status
        return BackgroundTask(name="problems", run=monitor.run, per="node")

    async def open(self, *, create: bool = False, claim: Claim = False, shared: bool = False) -> None:
        """Open only the engines, for a command: see :func:`open_store`. Raises StartFailed."""
        engine = self._settings.metadata.engine
        path = getattr(self._settings.sections.get(f"metadata.{engine}"), "path", None)
        if path is not None and not create and not path.exists():
            raise StartFailed(f"{path}: {NO_STORE}")  # a mistyped path must not create one
        async with self._stopped_on_failure():
            if not create:  # the engine would create a store in an empty database file
                await asyncio.to_thread(check_not_lost, self._configured)
            # record=False: the shell of a command may lack the environment variables of the server.
            self.services = await self._open_engines(claim=claim, shared=shared, record=False, create=create)
            # The workers of a running server would not notice a new dialect.
            await self._open_dialect(record=(writes := create and not self.services.metadata.attached))
            if self._hooks.trial is not None and create:
                self._hooks.trial.check_writable()
            if writes:
                await record_jump(self.services)
            if claim and self.services.metadata.fresh:
                # The record is about the directory's previous database, and a gateway has no scrub to end it.
                self.services.problems.resolve(DAMAGED_METADATA)

    async def stop(self) -> None:
        """Stop background work, call the plugins' stop hooks, close the engines. Idempotent."""
        await self._running.aclose()

    @contextlib.asynccontextmanager
    async def _stopped_on_failure(self) -> AsyncIterator[None]:
        """Stop everything that the block started if it fails. Raises StartFailed for START_FAULTS."""
        try:
            yield
        except BaseException as error:
            await self.stop()
            self._new_store.discard(self._configured, error)
            if isinstance(error, START_FAULTS):
                # The reason of a worker reaches the supervisor as one line.
                text = "; ".join(error.lines) if isinstance(error, ConfigError) else str(error)
                raise StartFailed(text or type(error).__name__) from error
            raise

    async def _open_engines(
        self, *, claim: Claim = False, shared: bool = False, record: bool = True, create: bool = False
    ) -> Services:
        """Build and start both engines.

        ``record``: for a server, see :func:`fill_account_ids`; the others: see :func:`open_store`.

        Raises StartFailed and the errors of the engines.
        """
        check_system(self._configured, self._data)
        if record and self._configured.server.lenient:
            from bleepstore.config.validation import check_leniency  # settings from code are not validated

            check_leniency(self._configured, Reporter(lambda *names: ".".join(names)))
        metadata, storage, objects = self._build_engines(serves=record)
        if record and not self._configured.server.url:  # `bleepstore serve` has checked it for all workers
            sections = {**self._configured.sections, **self.engine_sections}
            await asyncio.to_thread(check_not_lost, replace(self._configured, sections=sections))
        if (trial := self._hooks.trial) is not None:
            objects.is_read_only = trial.is_read_only
        if record and self._configured.server.for_tests:
            check_engines_for_tests(self._configured, metadata, storage)  # before any request to a cloud
        # Commands that only read must open the store in front of any service.
        checks_cloud = (
            (record or create) and self.storage is None and self._settings.storage.backend in CLOUDS
        )
        is_missing = self._new_store.is_missing
        if checks_cloud and is_missing:  # now, so that a refusal leaves no store behind
            await self._check_cloud(objects, None, is_new=True, serves=record)
        if record and self._configured.server.for_tests:
            await start_for_tests(self._configured, metadata, {"id": new_id(), "at": clock()})
        elif not (shared and await metadata.attach()):
            await metadata.start()
        await self._bind_served_bucket(metadata, storage, serves=record)
        if checks_cloud and not is_missing:
            store_id = None if metadata.replicated else metadata.store_id
            await self._check_cloud(objects, store_id, is_new=metadata.fresh, serves=record)
        await self._start_objects(objects, claim)
        if checks_cloud and metadata.replicated:  # only now is it known that the node may write there
            await self._check_cloud(objects, metadata.store_id, is_new=False, serves=record)
        return await self._new_services(metadata, storage, objects, record=record)

    async def _new_services(
        self, metadata: MetadataEngine, storage: StorageBackend, objects: ObjectStore, *, record: bool
    ) -> Services:
        """The services for open metadata, with the ids that it has for the accounts."""
        auth = await fill_account_ids(
            self._configured.auth, metadata, new_id=new_id, clock=clock, record=record
        )
        self._settings = replace(self._configured, auth=auth)
        return self._services_for(metadata, storage, objects, record=record)

    def _services_for(
        self, metadata: MetadataEngine, storage: StorageBackend, objects: ObjectStore, *, record: bool
    ) -> Services:
        settings = self._settings
        context = self._context()
        accounts = ConfiguredAccounts(settings.auth)
        key_file = KeyFile(settings.auth.key_file, self._folder)
        region = default_region(settings)
        users = StoredUsers(
            metadata, accounts.first, key_file, region=region, new_id=new_id, configured=settings.users
        )
        lenient = not record  # commands need no authorization
        authenticators = self._hooks.all("authenticators", Authenticator, lenient=lenient, context=context)
        self._shared.update({type(registry): registry for registry in self._hooks.registries(context)})
        self._shared[Hooks] = self._hooks
        iam_api = self._hooks.iam_api()
        if iam_api is not None:
            self._shared[IamApi] = iam_api
        return Services(
            settings=settings,
            accounts=accounts,
            users=users,
            metadata=metadata,
            storage=storage,
            objects=objects,
            authenticators=(DefaultKeyGuard(authenticators, accounts, settings.server, allows_origin),),
            authorizers=self._hooks.all("authorizers", Authorizer, lenient=lenient, context=context),
            clock=clock,
            new_id=new_id,
            directory=self._folder,
            problems=Problems(None if metadata.read_only else self._folder),
            application=self if record else None,
            shared=self._shared,
            disabled_features=self._hooks.disabled_features,
            is_trial=self._hooks.trial is not None,
        )

    async def _check_cloud(
        self, objects: ObjectStore, store_id: str | None, *, is_new: bool, serves: bool
    ) -> None:
        from bleepstore.app.cloud_start import check_cloud

        # The commands in a refusal need the paths of the store.
        settings = replace(self._settings, sections={**self._settings.sections, **self.engine_sections})
        await check_cloud(settings, objects, store_id, is_new=is_new, serves=serves)

    async def _start_objects(self, objects: ObjectStore, claim: Claim) -> None:
        """Start the storage backend. Raises StorageFault."""
        if claim == "forced" and hasattr(objects, "claim"):
            await objects.claim(is_forced=True)
            return
        try:
            await objects.start(claim=bool(claim))
        except StoreMismatch as error:
            # The local backend and gateways have their own advice, and a node gets its metadata from others.
            has_advice = self._settings.storage.backend == "local" or objects.storage.capabilities.shared
            if has_advice or objects.metadata.replicated or not objects.metadata.fresh:
                raise
            from bleepstore.monitoring.recovery_advice import with_lost_database

            raise StoreMismatch(with_lost_database(str(error))) from error

    async def _bind_served_bucket(
        self, metadata: MetadataEngine, storage: StorageBackend, *, serves: bool
    ) -> None:
        """Check that a store keeps the cloud bucket that it serves in place. Raises ConfigError."""
        if self.storage is not None or self._folder is None or self._settings.metadata.engine != "sqlite":
            return
        record = await metadata.served_bucket() if hasattr(metadata, "served_bucket") else None
        backend = self._settings.storage.backend
        as_bucket = getattr(self._settings.sections.get(f"storage.{backend}"), "as_bucket", None)
        if record is not None or (backend in CLOUDS and as_bucket is not None):
            from bleepstore.app.cloud_start import BucketBinding

            binding = BucketBinding(
                self._settings, metadata, self._folder, lambda: {"id": new_id(), "at": clock()}
            )
            await binding.bind(storage, serves=serves)

    def _build_engines(
        self, *, opens_store: bool = True, serves: bool = False
    ) -> tuple[MetadataEngine, StorageBackend, ObjectStore]:
        """Build the engines without starting them. For the arguments and errors, see :meth:`_build`."""
        metadata: MetadataEngine = self._build(
            "metadata", "engine", MetadataSpec, MetadataEngine, opens_store=opens_store, serves=serves
        )
        self._running.push_async_callback(metadata.stop)
        if (storage := self.storage) is None:
            backend: StorageBackend = self._build(
                "storage", "backend", StorageSpec, StorageBackend, opens_store=opens_store
            )
            wrappers = self._hooks.all("storage_wrappers", callable, context=self._context())
            storage = wrap_storage(backend, metadata, wrappers)
        self._running.push_async_callback(storage.stop)
        objects = make_store(
            metadata,
            storage,
            clock,
            new_id,
            inline_limit=self._configured.storage.inline_limit,
            keys=self._object_keys(metadata, serves=serves),
            encrypted_at_rest=self._configured.storage.encrypted_at_rest,
        )
        self._running.push_async_callback(objects.stop)
        return metadata, storage, objects

    def _object_keys(self, metadata: MetadataEngine, *, serves: bool) -> ObjectKeys | None:
        """The keys for encryption at rest. Raises StartFailed if the engine cannot store them."""
        settings = self._configured
        if not metadata.encrypts:
            if settings.encryption.has_root_key:
                raise StartFailed(
                    f"encryption: the metadata engine {settings.metadata.engine} cannot store keys"
                )
            return None
        specs = self._hooks.all("key_providers", KeyProviderSpec)
        providers = {spec.name: partial(self._key_provider, spec) for spec in specs}
        keyring = Keyring(metadata, settings.encryption, providers, clock, new_id)
        server_required_it = not serves and last_server_required_root_key(settings)
        keyring.requirement.applies = requires_root_key(settings, server_required_it=server_required_it)
        return ObjectKeys(keyring, disk_encrypts=settings.storage.encrypted_at_rest)

    def _key_provider(self, spec: KeyProviderSpec) -> KeyProvider:
        """Have a plugin build its provider. Raises KeyUnavailable."""
        at = f"encryption.{spec.name}"
        try:
            return spec.build(self._context(spec.name, placed(self._settings, at, spec.section, None)))
        except KeyUnavailable:
            raise
        except Exception as error:
            raise KeyUnavailable(f"{at}: cannot be built: {one_line(error)}") from error

    @property
    def entry(self) -> S3Entry:
        """Answers requests. Raises RuntimeError before :meth:`start`."""
        if self._entry is None:
            raise RuntimeError("the application has not been started")
        return self._entry

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        """Handle one request, or the lifespan events of an ASGI server.

        If a request comes first, the application is mounted in another one, and the request starts it.
        """
        if scope["type"] == "lifespan":
            await self._lifespan.events(receive, send)
            return
        if self._entry is None:
            answer_without_slash(scope.get("app"), self)
            if not await self._lifespan.started_by_request(send):
                return
        await answer_other_server(self.entry, scope, receive, send)

    def lifespan(self, application: Any = None) -> AbstractAsyncContextManager[None]:
        """The lifespan for an application in which this one is mounted.

        ``Starlette(routes=[Mount("/s3", store)], lifespan=store.lifespan)``, and the same with FastAPI. If
        the application has its own lifespan, write ``async with store.lifespan(app):`` in it.
        """
        answer_without_slash(application, self)
        return self._lifespan.running()

    # --- contributions of plugins -----------------------------------------------------------------

    def _context(self, name: str = "plugins", section: Any = None) -> Context:
        return Context(
            settings=self._settings,
            section=section,
            log=logging.getLogger(f"bleepstore.{name}"),
            clock=clock,
            shared=self._shared,
            directory=self._folder,
        )

    def _console_tasks(self) -> Sequence[BackgroundTask]:
        """The task of the first console that plugins provide."""

        def task(spec: ConsoleSpec) -> BackgroundTask:
            return BackgroundTask(
                name="console", run=lambda services: spec.serve(services, self.console), per="node"
            )

        return [task(spec) for spec in self._hooks.all("consoles", ConsoleSpec)[:1]]

    def _build(
        self,
        kind: str,
        role: str,
        spec_type: type,
        contract: type,
        *,
        opens_store: bool,
        serves: bool = False,
    ) -> Any:
        """Have a plugin build the engine that the setting ``KIND.ROLE`` names. Raises StartFailed.

        ``opens_store``: also check the files of the store. ``serves``: a server opens it, not a command.
        """
        name = getattr(getattr(self._settings, kind), role)
        spec = next(
            (spec for spec in self._hooks.all(f"{kind}_{role}s", spec_type) if spec.name == name), None
        )
        if spec is None:
            raise StartFailed(f"{kind}.{role}: no plugin provides {name!r}")
        at = f"{kind}.{name}"
        try:
            if opens_store:
                section = self._place_engine(kind, at, spec.section, serves=serves)
            else:
                section = self._settings.sections.get(at)
                if kind == "metadata" and (path := getattr(section, "path", None)) is not None:
                    self._folder = Path(path).parent  # the backend gets it as ``Context.directory``
            engine = spec.build(self._context(name, section))
            if kind == "storage" and self._hooks.trial is not None:
                engine = self._hooks.trial.storage(engine, section)
        except (MetadataFailed, StorageFault, ConfigError):
            raise
        except Exception as error:
            raise StartFailed(f"{at}: cannot be built: {one_line(error)}") from error
        if not isinstance(engine, contract):
            raise StartFailed(f"{at}: build returned {engine!r}, which is not a {contract.__name__}")
        return engine

    def _place_engine(self, kind: str, at: str, shape: type | None, *, serves: bool) -> Any:
        """The section of an engine with the paths of the store. Raises ConfigError if they are unfit."""
        self.engine_sections[at] = section = placed(self._settings, at, shape, self._data)
        if kind == "metadata" and (path := getattr(section, "path", None)) is not None:
            self._folder = Path(path).parent
            self._configured = with_recorded_exclusions(self._configured, Path(path), serves=serves)
            self._settings = self._configured
            if self.storage is None and is_trial(Path(path)):
                self._configured = self._settings = self._hooks.begin_trial(self._configured, Path(path))
            if serves and self._settings.storage.backend == "files":
                from bleepstore.config.served_folders.exposed_files import check_start

                check_start(self._settings, Path(path))
            check_served_folder(self._settings, Path(path))
            records_exclusions = serves or not os.path.lexists(path)
            # `bleepstore serve`, which sets the URL, has already searched the folder for all its workers.
            if records_exclusions and not self._settings.server.url:
                check_new_exclusions(self._settings, Path(path))
        if kind == "metadata":
            check_served_bucket(self._settings, getattr(section, "path", None))
        self._new_store.note(at, section)
        return section


def create_app(settings: Settings, plugins: Plugins | None = None, *, data: Path | str | None = None) -> App:
    """The application for a configuration. Without ``plugins``, all installed plugins are used.

    ``data``: the data directory, as in ``bleepstore serve DIR``. Without it, the settings must contain the
    paths of the data.
    """
    record_real_connections()
    return App(settings, (plugins or discover(settings.plugins.disabled)).manager, data=data)


@contextlib.asynccontextmanager
async def open_store(
    settings: Settings,
    plugins: Plugins,
    *,
    create: bool = False,
    claim: Claim = False,
    shared: bool = False,
    storage: StorageBackend | None = None,
) -> AsyncIterator[Services]:
    """The engines of a configuration, for a command. Start hooks and background tasks do not run.

    ``create``: create the store if it is missing. ``claim``: the store takes over the objects upstream.
    ``shared``: open the store even if a server uses it; without this a running server is an error.
    Raises :class:`StartFailed`, and CommandFailed for errors of the engines in the block.
    """
    app = App(settings, plugins.manager)
    app.storage = storage
    await app.open(create=create, claim=claim, shared=shared)
    try:
        yield app.services
    except (StorageFault, MetadataUnavailable, MetadataFull, MetadataBusy) as error:
        raise CommandFailed(str(error) or type(error).__name__) from error
    finally:
        await app.stop()


def clock() -> int:
    """The time in milliseconds since 1970."""
    return time.time_ns() // 1_000_000


def new_id() -> str:
    """32 lower-case hex digits: 12 for the time in milliseconds, 20 random."""
    return f"{clock():012x}{random_digits()}"
