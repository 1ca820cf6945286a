"""The base class of features: the plugins in ``bleepstore_features``, and ``bleepstore_testing.plugin``.

A feature is one folder. It has those of these files that it needs, and the modules with its own work:

=================  ===========================================================  =======================
file               content                                                      imported
=================  ===========================================================  =======================
``plugin.py``      a subclass of :class:`Feature`                               by every command
``operations.py``  ``CONFIGURATION``: its sub-resource of buckets               at its first request
``checks.py``      validates a configuration                                    at the first Put
``admin_calls.py`` ``CALLS``: its calls of the admin API                        at the first admin call
``commands.py``    its command, or a folder with several                        when the command runs
``metrics.py``     ``families``: an async function that returns its metrics     for metrics
``problems.py``    its problems for ``bleepstore status``                       when the feature is used
``task.py``        its background task                                          when the feature is used
=================  ===========================================================  =======================

Its metadata commands and tables are in ``metadata/`` and ``sqlite/``, as all nodes must apply them alike.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Operation, Reply, Services
from bleepstore.monitoring.replaced_code import import_at_first_use
from bleepstore.optional.parts import PARTS
from bleepstore.plugin import API_VERSION, BackgroundTask, CommandSpec, hookimpl
from bleepstore.upkeep.used_documents import buckets_with, wait_until_used

if TYPE_CHECKING:
    from bleepstore.admin_calls import CallSpec
    from bleepstore.metadata import BucketRecord
    from bleepstore.metrics import MetricSource


def lazy(name: str) -> Callable[..., Awaitable[Any]]:
    """The async function with this dotted name. Its module is imported at the first call."""
    module, _, function = name.rpartition(".")

    async def call(*arguments: Any) -> Any:
        return await getattr(import_at_first_use(module), function)(*arguments)

    return call


def _configuration_rows(feature: str, load: Callable[[], Any]) -> Iterable[Operation]:
    """The kernel's rows for a feature, with the handlers of the configuration that ``load`` returns."""
    from bleepstore.s3.unimplemented import FALLBACK_ROWS  # commands do not need it

    async def answer(verb: str, x: Exchange) -> Reply:
        reply: Reply = await getattr(load(), verb)(x)
        return reply

    subresources = PARTS[feature].subresources if feature in PARTS else ()
    rows = []
    for row in FALLBACK_ROWS:
        if row.query[0] in subresources:
            verb = "list" if row.name.startswith("List") else row.method.lower()
            rows.append(replace(row, handler=partial(answer, verb)))
    return rows


class Feature:
    """The plugin of a feature. A subclass sets the attributes, and may implement further hooks."""

    requires_api = API_VERSION
    name: str
    """The name of the feature's folder, entry point and row in :mod:`bleepstore.optional.parts`."""
    commands: Sequence[CommandSpec] = ()

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        return self.commands

    @hookimpl
    def bleepstore_operations(self) -> Iterable[Operation]:
        return _configuration_rows(self.name, self.configuration)

    @hookimpl
    def bleepstore_admin_calls(self) -> Iterable[CallSpec]:
        return self._read("admin_calls", "CALLS")

    @hookimpl
    def bleepstore_metrics(self) -> Iterable[MetricSource]:
        module = self._module("metrics")
        return (lazy(f"{module}.families"),) if module else ()

    def configuration(self) -> Any:
        """The ``Configuration`` or ``IdentifiedConfigurations`` of a feature that has a sub-resource."""
        return import_at_first_use(f"{self._package}.operations").CONFIGURATION

    async def check_declared(self, services: Services, bucket: BucketRecord, document: Any) -> bytes | None:
        """What to store for an option of ``buckets`` in the JSON of ``aws s3api``. Raises S3Error."""
        check = import_at_first_use(f"{self._package}.checks").check_declared
        stored: bytes | None = await check(services, bucket, document)
        return stored

    def task(self, run: Callable[[Services], Awaitable[None]]) -> BackgroundTask:
        """A background task that calls ``run`` as soon as a bucket has one of its documents."""

        async def run_when_used(services: Services) -> None:
            if not await buckets_with(services, PARTS[self.name].documents):
                await self.end_failures(services)
                await self.wait_for_work(services)
            await run(services)

        return BackgroundTask(name=self.name, run=run_when_used)

    async def wait_for_work(self, services: Services) -> None:
        """Called instead of the task if no bucket uses the feature. The task runs when this returns."""
        await wait_until_used(services, PARTS[self.name].documents)

    async def end_failures(self, services: Services) -> None:
        """End the problems that an earlier process has stored."""
        from bleepstore.monitoring.failing_work import FailingWork  # commands do not need it

        for kind in PARTS[self.name].failure_kinds:
            await FailingWork.of(services).keep_only(kind, ())

    def when_disabled(self) -> DisabledFeature:
        """The plugin that is registered instead if ``plugins.disabled`` names this one."""
        return DisabledFeature(self)

    @property
    def _package(self) -> str:
        return type(self).__module__.rpartition(".")[0]

    def _module(self, file: str) -> str | None:
        name = f"{self._package}.{file}"
        return name if find_spec(name) else None

    def _read(self, file: str, attribute: str) -> Sequence[Any]:
        module = self._module(file)
        return getattr(import_module(module), attribute, ()) if module else ()


class DisabledFeature:
    """Refuses new configurations. Stored ones can be read and deleted."""

    requires_api = API_VERSION

    def __init__(self, feature: Feature) -> None:
        self.feature = feature

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        """Keep the commands, because they may be meant for another server."""
        return self.feature.commands

    @hookimpl
    def bleepstore_operations(self) -> Iterable[Operation]:
        return _configuration_rows(self.feature.name, self._configuration)

    def _configuration(self) -> Any:
        return self.feature.configuration().without_put(self.refusal)

    @hookimpl
    def bleepstore_admin_calls(self) -> Iterable[CallSpec]:
        async def refuse(_: object) -> Any:
            raise self.refusal()

        calls = self.feature.bleepstore_admin_calls()
        return [call if call.method in ("GET", "DELETE") else replace(call, handler=refuse) for call in calls]

    @hookimpl
    def bleepstore_metrics(self) -> Iterable[MetricSource]:
        """Keep the metrics, so that dashboards and alerts show the work that waits."""
        return self.feature.bleepstore_metrics()

    def refusal(self) -> S3Error:
        message = (
            f"The feature {self.feature.name} is disabled on this server by the setting plugins.disabled."
        )
        return S3Error("NotImplemented", message)
