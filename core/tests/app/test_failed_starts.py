"""Settings and plugins that make the start of the application fail."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest
from bleepstore.access import AclRight, Permission, Scope
from bleepstore.app import App, create_app
from bleepstore.app.application import StartFailed, open_store
from bleepstore.events import Event, EventSink
from bleepstore.exchange import Load, Operation
from bleepstore.plugin import Context, MetadataSpec, StorageSpec, hookimpl
from bleepstore.storage import BackendFailed

from core.tests.app.small_application import settings, started, url, with_plugin

pytestmark = pytest.mark.anyio


async def fails(app: App) -> str:
    with pytest.raises(StartFailed) as caught:
        await app.start()
    return str(caught.value)


async def test_invalid_name_of_a_configured_bucket_is_named_in_the_error(tmp_path):
    app = create_app(settings(tmp_path, buckets=("No",)))
    message = await fails(app)
    assert message.startswith("bucket 'No': ")
    assert "not valid" in message


async def test_failed_start_releases_the_data_directory(tmp_path):
    assert "No" in await fails(create_app(settings(tmp_path, buckets=("No",))))
    async with started(create_app(settings(tmp_path))):
        pass  # the directory is not locked


async def test_engine_without_a_plugin_is_named_in_the_error(tmp_path):
    base = settings(tmp_path)
    for kind, setting_name in (("metadata", "engine"), ("storage", "backend")):
        changed = replace(base, **{kind: replace(getattr(base, kind), **{setting_name: "nothing"})})
        assert await fails(create_app(changed)) == f"{kind}.{setting_name}: no plugin provides 'nothing'"


class Broken:
    """A plugin with hooks that fail as configured."""

    requires_api = (2, 9)

    def __init__(self, where: str) -> None:
        self._where = where
        self.stopped = 0

    def _fail(self, where: str) -> None:
        if where == self._where:
            raise RuntimeError(f"{where}\nis broken")

    LINE = f"test_failed_starts.py:{_fail.__code__.co_firstlineno + 2}"

    @hookimpl
    def bleepstore_storage_backends(self) -> list[StorageSpec]:
        return [StorageSpec(name="broken", build=self._build)]

    def _build(self, context: Context) -> Any:
        self._fail("build")
        raise BackendFailed("the cloud is away")

    @hookimpl
    def bleepstore_event_sinks(self, context: Context) -> list[Any]:
        self._fail("event_sinks")
        return []

    @hookimpl
    def bleepstore_start(self, services: Any) -> None:
        self._fail("start")

    @hookimpl
    def bleepstore_stop(self, services: Any) -> None:
        self.stopped += 1
        self._fail("stop")


REMEDY = "add extra to plugins.disabled"


@pytest.mark.parametrize("where", ["event_sinks", "start"])
async def test_failing_hook_refuses_to_start_with_plugin_name(tmp_path, where):
    plugin = Broken(where)
    app = create_app(settings(tmp_path), with_plugin(plugin))
    message = await fails(app)
    assert message.startswith(f"plugin extra: bleepstore_{where} failed")
    assert f"RuntimeError: {where} is broken ({plugin.LINE})" in message
    assert message.endswith(REMEDY)
    assert plugin.stopped == 1
    async with started(create_app(settings(tmp_path))):
        pass  # and everything was closed


async def test_failing_stop_hook_is_logged_and_other_plugins_are_stopped(tmp_path, caplog):
    plugin = Broken("stop")
    other = Broken("nothing")
    plugins = with_plugin(plugin)
    plugins.manager.register(other, "another")
    async with started(create_app(settings(tmp_path), plugins)):
        pass
    assert plugin.stopped == 1
    assert other.stopped == 1
    assert "plugin extra: bleepstore_stop failed: RuntimeError: stop is broken" in caplog.text
    async with started(create_app(settings(tmp_path))):
        pass


@pytest.mark.parametrize(
    ("where", "message"),
    [
        ("build", f"storage.broken: cannot be built: RuntimeError: build is broken ({Broken.LINE})"),
        ("nothing", "the cloud is away"),
    ],
)
async def test_failed_build_of_engine_is_reported_in_one_line(tmp_path, where, message):
    base = settings(tmp_path)
    chosen = replace(base, storage=replace(base.storage, backend="broken"))
    assert await fails(create_app(chosen, with_plugin(Broken(where)))) == message


@pytest.mark.parametrize(
    ("hook", "returned", "expected", "actual"),
    [
        ("authenticators", [object], "return instances of Authenticator", "class object"),
        ("event_sinks", 5, "list of instances of EventSink", "returned 5"),
        ("exchange_wrappers", ["x"], "return callables", "item is 'x'"),
    ],
)
async def test_hook_with_a_wrong_return_type_refuses_to_start(tmp_path, hook, returned, expected, actual):
    def answer(self: object, context: Context) -> Any:
        return returned

    answer.__name__ = name = f"bleepstore_{hook}"
    plugin = type("Plugin", (), {name: hookimpl(answer)})()
    app = create_app(settings(tmp_path), with_plugin(plugin))
    message = await fails(app)
    assert message.startswith(f"plugin extra: {name} ")
    assert expected in message
    assert actual in message
    assert message.endswith(REMEDY)


async def test_async_hook_refuses_to_start(tmp_path):
    class Plugin:
        @hookimpl
        async def bleepstore_start(self, services: Any) -> None:
            raise AssertionError("nobody awaits it")

    message = await fails(create_app(settings(tmp_path), with_plugin(Plugin())))
    assert message.startswith("plugin extra: bleepstore_start ")
    assert "not be async" in message
    assert message.endswith(REMEDY)


async def test_command_opens_store_without_failing_authorizer(tmp_path, caplog):
    class Plugin:
        @hookimpl
        def bleepstore_authorizers(self, context: Context) -> Any:
            raise KeyError("x")

    plugins = with_plugin(Plugin())
    assert "bleepstore_authorizers failed: KeyError" in await fails(create_app(settings(tmp_path), plugins))
    async with open_store(settings(tmp_path), plugins, create=True) as services:
        assert await services.metadata.bucket("absent") is None
    assert "plugin extra: bleepstore_authorizers failed: KeyError: 'x'" in caplog.text


async def test_build_returning_none_refuses_to_start(tmp_path):
    class Plugin:
        @hookimpl
        def bleepstore_storage_backends(self) -> list[StorageSpec]:
            return [StorageSpec(name="hollow", build=lambda context: None)]  # type: ignore[arg-type,return-value]

    base = settings(tmp_path)
    chosen = replace(base, storage=replace(base.storage, backend="hollow"))
    message = await fails(create_app(chosen, with_plugin(Plugin())))
    assert message.startswith("storage.hollow: ")
    assert "returned None" in message
    assert "StorageBackend" in message


async def test_missing_sdk_is_reported_in_one_line(tmp_path):
    def build(context: Context) -> Any:
        import no_such_sdk

        return no_such_sdk

    class Plugin:
        @hookimpl
        def bleepstore_metadata_engines(self) -> list[MetadataSpec]:
            return [MetadataSpec(name="cloud", build=build)]

    base = settings(tmp_path)
    chosen = replace(base, metadata=replace(base.metadata, engine="cloud"))
    line = build.__code__.co_firstlineno + 1
    reason = f"ModuleNotFoundError: No module named 'no_such_sdk' (test_failed_starts.py:{line})"
    assert (
        await fails(create_app(chosen, with_plugin(Plugin()))) == f"metadata.cloud: cannot be built: {reason}"
    )


async def test_two_operations_for_the_same_request_refuse_to_start(tmp_path):
    class Plugin:
        @hookimpl
        def bleepstore_operations(self, context: Context) -> list[Operation]:
            permission = Permission(action="x:Get", right=AclRight.READ, on=Scope.OBJECT)
            row = Operation(
                name="MyGet", method="GET", scope=Scope.OBJECT, permission=permission, loads=Load.OBJECT
            )
            return [row]

    message = await fails(create_app(settings(tmp_path), with_plugin(Plugin())))
    assert message.startswith("plugin extra: ")
    assert "request GET /BUCKET/KEY of plugin s3" in message


@pytest.mark.parametrize("path", ["/elsewhere", "/_bleepstore"])
async def test_route_outside_the_plugin_paths_refuses_to_start(tmp_path, path):
    from starlette.routing import Mount

    class Plugin:
        @hookimpl
        def bleepstore_routes(self, context: Context, services: Any) -> list[Any]:
            return [Mount(path, routes=[])]

    message = await fails(create_app(settings(tmp_path), with_plugin(Plugin())))
    assert path in message
    assert "is not under /_bleepstore/" in message


class Sink(EventSink):
    """A sink that accepts all events."""

    name = "hook"

    async def deliver(self, events: Sequence[Event]) -> None:
        """Ignore the events."""


class TwoSinks:
    """A plugin with two sinks that would share a cursor."""

    @hookimpl
    def bleepstore_event_sinks(self, context: Context) -> list[Any]:
        return [Sink(), Sink()]


async def test_two_event_sinks_with_the_same_name_refuse_to_start(tmp_path):
    app = create_app(settings(tmp_path), with_plugin(TwoSinks()))
    with pytest.raises(StartFailed, match="event sink hook of plugin extra"):
        await app.start()


async def test_missing_object_directory_refuses_to_start(tmp_path):
    configured = settings(tmp_path, buckets=("bucket",))
    async with started(create_app(configured)) as client:
        assert (await client.put(url("PUT", "bucket", "k"), content=b"kept")).status_code == 200
    (tmp_path / "objects").rename(tmp_path / "elsewhere")
    with pytest.raises(StartFailed, match="is its disk mounted"):
        await create_app(configured).start()
    (tmp_path / "objects" / "lock").unlink()
    (tmp_path / "objects").rmdir()
    (tmp_path / "elsewhere").rename(tmp_path / "objects")
    async with started(create_app(configured)) as client:
        assert (await client.get(url("GET", "bucket", "k"))).content == b"kept"
