"""Every hook, exercised by a plugin of a third party: ``example_plugin``, which the docs quote.

The last tests hold the list of hooks, the tests of this module and the code on ``specs/plugin-api.md``
together; ``test_published`` holds what is made of that page.
"""

import ast
import asyncio
import json
import re
import textwrap
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import httpx
import pytest
from bleepstore import hookspecs
from bleepstore.app import App, create_app
from bleepstore.app.application import StartFailed
from bleepstore.app.plugins.discovery import Plugins, discover
from bleepstore.cli.main import main
from bleepstore.config.loader import Choices, load
from bleepstore.server.sockets import bind
from bleepstore.settings import ConfigError, Settings
from bleepstore.testing.plugin_hygiene import PluginHygiene
from importlib_metadata import EntryPoint, entry_points

from tests.support.waiting import async_wait_for

EXAMPLE = Path(__file__).parent / "example_plugin"
PAGE = Path(__file__).parents[2] / "specs" / "plugin-api.md"
HOOKS = {name: hook for name, hook in vars(hookspecs).items() if name.startswith("bleepstore_")}
TOKEN = "a-token-of-some-length"

pytestmark = pytest.mark.anyio

Serve = Callable[..., AbstractAsyncContextManager[tuple[App, httpx.AsyncClient]]]


@pytest.fixture
def plugins(monkeypatch: pytest.MonkeyPatch) -> Plugins:
    """Everything that is installed, and the example."""
    monkeypatch.syspath_prepend(str(EXAMPLE / "src"))
    point = EntryPoint("example", "bleepstore_example.plugin:plugin", "bleepstore")
    return discover(found=[*entry_points(group="bleepstore"), point])


@pytest.fixture
def settings(plugins: Plugins, tmp_path: Path) -> Callable[..., Settings]:
    """``settings(example={...}, metadata={...})``: the configuration with these sections."""

    def make(**sections: Any) -> Settings:
        tree = {
            "metadata": {"engine": "scratch"},
            "storage": {"backend": "shelf", "shelf": {"label": "top"}},
            **sections,
        }
        path = tmp_path / "bleepstore.yaml"
        path.write_text(json.dumps(tree))
        return load(path, environ={}, choices=Choices.of(plugins.manager.hook)).settings

    return make


@pytest.fixture
def serve(plugins: Plugins, settings: Callable[..., Settings]) -> Serve:
    """``async with serve(example={...}) as (app, client)``: whoever shows the token is an account."""

    @asynccontextmanager
    async def running(**sections: Any) -> AsyncIterator[tuple[App, httpx.AsyncClient]]:
        sections["example"] = {"token": TOKEN, **sections.get("example", {})}
        app = create_app(settings(**sections), plugins)
        await app.start()
        transport = httpx.ASGITransport(app=app)
        headers = {"authorization": f"Bearer {TOKEN}"}
        async with httpx.AsyncClient(transport=transport, base_url="http://s3", headers=headers) as client:
            try:
                yield app, client
            finally:
                await app.stop()

    return running


async def test_storage_backends_are_chosen_by_name(serve):
    async with serve() as (app, client):
        shelf = app.services.storage.backend
        assert shelf.label == "top"
        big = b"x" * 100_000  # more than fits into the metadata
        assert (await client.put("/bucket")).status_code == 200
        assert (await client.put("/bucket/key", content=big)).status_code == 200
        assert list(shelf.memory.blobs.values()) == [big]
        assert (await client.get("/bucket/key")).content == big


async def test_storage_wrappers_stand_before_the_backend(serve):
    big = b"x" * 100_000
    async with serve(buckets=["bucket"]) as (app, client):
        assert (await client.put("/bucket/key", content=big)).status_code == 200
        assert (await client.get("/bucket/key")).content == big
        assert app.services.storage.reads == 1


async def test_metadata_engines_are_chosen_by_name(serve):
    async with serve() as (app, client):
        assert app.services.metadata._path.parent.name.startswith("bleepstore-scratch-")
        assert (await client.put("/bucket")).status_code == 200


async def test_key_providers_are_chosen_by_name(serve, tmp_path):
    (tmp_path / "keys").mkdir()
    (tmp_path / "keys" / "first").write_bytes(bytes(32))
    encryption = {"kms": "folder", "folder": {"path": "keys"}}
    kms = {"x-amz-server-side-encryption": "aws:kms"}
    key_id = "x-amz-server-side-encryption-aws-kms-key-id"
    async with serve(encryption=encryption, buckets=["bucket"]) as (app, client):
        reply = await client.put("/bucket/key", content=b"123", headers={**kms, key_id: "first"})
        assert reply.headers[key_id] == "arn:aws:kms:us-east-1:000000000000:key/first"
        assert (await client.get("/bucket/key")).content == b"123"
        assert [key.provider for key in await app.services.metadata.data_keys()] == ["folder"]
        reply = await client.put("/bucket/key", content=b"123", headers={**kms, key_id: "second"})
        assert "<Code>KMS.NotFoundException</Code>" in reply.text


async def test_sections_are_read_and_checked(settings):
    example = settings(example={"frozen": ["a", "b"], "journal": "j"}).sections["example"]
    assert example.frozen == ("a", "b")
    assert example.journal.is_absolute()
    with pytest.raises(ConfigError, match=r"yaml:1: example\.frozn: .* did you mean example\.frozen\?$"):
        settings(example={"frozn": []})
    with pytest.raises(ConfigError, match=r": storage\.backend: set storage\.shelf\.label too$"):
        settings(storage={"backend": "shelf"})


async def test_commands_are_subcommands(monkeypatch, capsys, plugins, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("bleepstore.cli.options.discover", lambda *_, **__: plugins)
    assert main(["greet", "you"]) == 0
    assert capsys.readouterr().out == "hello you\n"
    assert main([]) == 2
    assert re.search(r"^ +greet +say hello$", capsys.readouterr().out, re.MULTILINE)


def test_import_sources_read_their_directories(monkeypatch, capsys, plugins, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("bleepstore.cli.options.discover", lambda *_, **__: plugins)
    (tmp_path / "old").mkdir()
    (tmp_path / "old/diary.txt").write_text("first\nsecond\n")
    for outcome in ("2 imported", "2 here already"):
        assert main(["import", "store", "old"]) == 0
        assert f"{outcome}: clean" in capsys.readouterr().out


async def test_authenticators_of_a_plugin_identify_the_account(serve):
    async with serve() as (_, client):
        assert (await client.get("/")).status_code == 200
        wrong = {"authorization": "Bearer something-else"}
        reply = await client.get("/", headers=wrong)
        assert reply.status_code == 403
        assert "<Code>AccessDenied</Code>" in reply.text


async def test_authorizers_can_deny_what_others_allow(serve):
    async with serve(example={"frozen": ["cold"]}, buckets=["cold", "warm"]) as (_, client):
        assert (await client.put("/warm/key", content=b"1")).status_code == 200
        assert (await client.put("/cold/key", content=b"1")).status_code == 403
        assert (await client.delete("/cold")).status_code == 403
        assert (await client.get("/cold")).status_code == 200


async def test_dialects_are_chosen_by_name(serve):
    async with serve(server={"dialect": "example"}) as (app, _):
        assert app.services.dialect.name == "example"


async def test_operations_are_rows_beside_the_built_in_ones(serve):
    async with serve(buckets=["bucket"]) as (_, client):
        reply = await client.get("/bucket?greeting")
        assert reply.status_code == 200
        assert reply.text == "hello from bucket"
        assert (await client.get("/absent?greeting")).status_code == 404
        del client.headers["authorization"]
        assert (await client.get("/bucket?greeting")).status_code == 403


async def test_listings_get_elements_on_request(serve):
    async with serve(buckets=["bucket"]) as (_, client):
        await client.put("/bucket/a", content=b"1", headers={"content-type": "text/x&y"})
        assert (
            "<Type>text/x&amp;y</Type></Contents>"
            in (await client.get("/bucket?list-type=2&types=true")).text
        )
        assert "<Type>" not in (await client.get("/bucket?list-type=2")).text


async def test_address_resolvers_are_asked_first(serve):
    async with serve(buckets=["bucket"]) as (_, client):
        assert (await client.put("/~bucket/a%20key", content=b"1")).status_code == 200
        assert (await client.get("/bucket/a%20key")).content == b"1"


async def test_exchange_wrappers_are_around_every_handler(serve):
    async with serve(buckets=["bucket"]) as (_, client):
        assert (await client.get("/")).headers["x-example-operation"] == "ListBuckets"
        assert (await client.get("/bucket?greeting")).headers["x-example-operation"] == "GetBucketGreeting"
        tags = await client.get(
            "/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Abucket", headers={"x-amz-account-id": "000000000000"}
        )
        assert tags.headers["x-example-operation"] == "ListTagsForResource"


async def test_routes_are_below_their_own_path(serve):
    async with serve(buckets=["one", "two"]) as (_, client):
        assert (await client.get("/_bleepstore/example/buckets")).text == "2"
        assert (await client.get("/_bleepstore/health/live")).status_code == 200


async def test_admin_calls_need_an_administrator(serve):
    async with serve(buckets=["one", "two"]) as (_, client):
        assert (await client.get("/_bleepstore/v1/example/buckets")).json() == {"buckets": 2}
        del client.headers["authorization"]
        assert (await client.get("/_bleepstore/v1/example/buckets")).status_code == 403


async def test_signed_apis_act_with_the_rights_of_the_caller(serve):
    async with serve(auth={"users": [{"access_key": "second", "secret_key": "second-secret"}]}) as (
        _,
        client,
    ):
        assert (await client.get("/_bleepstore/example/users")).text == "second\n"
        del client.headers["authorization"]
        refused = await client.get("/_bleepstore/example/users")
        assert refused.status_code == 403
        assert refused.headers["content-type"] == "text/plain"


async def test_metrics_are_added_to_those_of_the_server(serve):
    async with serve(example={"frozen": ["ice"]}) as (_, client):
        page = (await client.get("http://127.0.0.1/_bleepstore/metrics")).text
        assert 'example_frozen{bucket="ice"} 1.0' in page
        assert "bleepstore_info" in page


async def test_asgi_wrappers_are_around_the_routes_and_not_around_s3(serve):
    async with serve() as (_, client):
        live = await client.get("/_bleepstore/health/live")
        assert live.headers["cache-control"] == "no-store"
        assert "cache-control" not in (await client.get("/")).headers


async def test_reply_observers_are_told_of_every_reply(serve, tmp_path):
    log = tmp_path / "access"
    async with serve(example={"access_log": str(log)}, buckets=["bucket"]) as (_, client):
        await client.put("/bucket/key", content=b"12345")
        assert (await client.get("/bucket/key")).content == b"12345"
        assert (await client.get("/bucket/key", headers={"authorization": "Bearer wrong"})).status_code == 403
        assert (await client.head("/bucket/key")).status_code == 200
        assert (await client.get("/bucket/key?%zz")).status_code in (200, 400)
    lines = [line.split() for line in log.read_text().splitlines()]
    assert [(line[1], line[2], line[3]) for line in lines[:4]] == [
        ("PUT", "/bucket/key", "200"),
        ("GET", "/bucket/key", "200"),
        ("GET", "/bucket/key", "403"),
        ("HEAD", "/bucket/key", "200"),
    ]
    assert [line[4] for line in lines[:4]][1] == "5"
    assert [line[4] for line in lines[:4]][3] == "0"
    assert len(lines) == 5


async def test_background_tasks_run_beside_requests(serve):
    async with serve(example={"inbox": "inbox"}) as (_, client):

        async def bucket_exists() -> bool:
            return (await client.head("/inbox")).status_code == 200

        await async_wait_for(bucket_exists)


async def test_problems_of_a_plugin_are_in_the_status_while_they_last(serve, tmp_path):
    journal = tmp_path / "journal"
    async with serve(example={"journal": str(journal)}) as (_, client):
        journal.unlink()
        status = (await client.get("/_bleepstore/v1/status")).json()
        assert [(one["kind"], one["remedy"]) for one in status["problems"]] == [
            ("journal-missing", "Create the file again.")
        ]
        journal.touch()
        assert (await client.get("/_bleepstore/v1/status")).json()["safe"]


async def test_consoles_answer_on_their_port(plugins, settings):
    app = create_app(settings(buckets=["from-settings"]), plugins)
    app.console = bind("127.0.0.1", 0)
    await app.start()
    try:
        host, port = app.console[0].getsockname()
        async with httpx.AsyncClient() as client:
            assert (await client.get(f"http://{host}:{port}/")).text == "from-settings"
    finally:
        await app.stop()
        for listening in app.console:
            listening.close()


async def test_services_have_the_application(serve):
    async with serve(buckets=["bucket"]) as (app, client):
        transport = httpx.ASGITransport(app=app.services.application)
        async with httpx.AsyncClient(transport=transport, base_url="http://s3") as inside:
            assert (await inside.head("/bucket", headers=client.headers)).status_code == 200


async def test_event_sinks_get_what_changed(serve, tmp_path, monkeypatch):
    monkeypatch.setattr("bleepstore.upkeep.event_delivery.INTERVAL", 0.01)
    journal = tmp_path / "journal"
    async with serve(example={"journal": str(journal)}, buckets=["bucket"]) as (app, client):
        # Events are kept for sinks that follow: from when the delivery has begun.
        await async_wait_for(lambda: app.services.metadata.is_writer)
        lines: list[str] = []
        async with asyncio.timeout(60):
            while not lines:
                assert (await client.put("/bucket/key", content=b"123")).status_code == 200
                lines = journal.read_text().splitlines()
        event = json.loads(lines[0])
        assert event["name"] == "s3:ObjectCreated:Put"
        assert event["bucket"] == "bucket"
        assert event["key"] == "key"
        assert event["size"] == 3


async def test_notification_targets_get_messages_about_their_buckets(serve, tmp_path):
    targets = {"letters": {"type": "outbox", "folder": str(tmp_path)}}
    rules = (
        "<NotificationConfiguration><QueueConfiguration><Queue>arn:bleepstore:sqs::letters:outbox</Queue>"
        "<Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>"
    )
    async with serve(notifications={"targets": targets}, buckets=["bucket"]) as (_, client):
        assert (await client.put("/bucket?notification", content=rules)).status_code == 200
        assert (await client.put("/bucket/key", content=b"123")).status_code == 200

        def delivered() -> bool:
            messages = [json.loads(path.read_text()) for path in tmp_path.glob("*.json")]
            return any(
                message.get("Records", [{}])[0].get("eventName") == "ObjectCreated:Put"
                for message in messages
            )

        await async_wait_for(delivered)


async def test_start_runs_before_the_first_request_and_may_refuse(serve, tmp_path):
    journal = tmp_path / "journal"
    async with serve(example={"journal": str(journal)}):
        assert journal.exists()
    refused = r"^plugin example: bleepstore_start failed: ValueError: example\.token: must have 8 characters"
    with pytest.raises(StartFailed, match=refused):
        async with serve(example={"token": "short"}):
            pass


async def test_stop_runs_once_also_after_a_failed_start(serve, tmp_path, plugins, settings):
    journal = tmp_path / "journal"
    async with serve(example={"journal": str(journal)}):
        assert journal.exists()
    assert not journal.exists()
    journal.touch()
    app = create_app(settings(example={"token": "short", "journal": str(journal)}), plugins)
    with pytest.raises(StartFailed):
        await app.start()
    assert not journal.exists()
    await app.stop()


async def test_two_servers_share_nothing_of_a_plugin(serve, settings, plugins):
    async with serve(buckets=["here"]) as (_, client):
        other = create_app(replace(settings(), buckets=("there",)), plugins)
        await other.start()
        assert (await client.get("/there?greeting")).status_code == 404
        assert await other.services.metadata.bucket("here") is None
        await other.stop()


# --- the list of hooks, the tests and the page ------------------------------------------------------


def test_every_hook_has_a_test_here():
    tests = [name for name in globals() if name.startswith("test_")]
    untested = [
        hook
        for hook in HOOKS
        if not any(name.startswith("test_" + hook.removeprefix("bleepstore_")) for name in tests)
    ]
    assert untested == []


def test_the_example_implements_every_hook(plugins):
    (example,) = (plugin for plugin in plugins.inventory if plugin.name == "example")
    assert {f"bleepstore_{name}" for name in example.registers} == set(HOOKS)


SOURCES = [path.read_text() for path in [*sorted(EXAMPLE.rglob("*.py")), EXAMPLE / "pyproject.toml"]]
QUOTED = re.findall(r"^```(?:python|toml)\n(.*?)^```", PAGE.read_text(), re.MULTILINE | re.DOTALL)


@pytest.mark.parametrize("block", QUOTED, ids=lambda block: block.strip().splitlines()[0][:60])
def test_code_on_the_plugin_api_page_is_that_of_the_tested_example(block):
    if block.startswith("def bleepstore_") and len(block.splitlines()) == 1:
        return  # the signature of a hook, made by tools/plugin_api.py
    assert any(block in source or textwrap.indent(block, "    ") in source for source in SOURCES)


def test_plugin_api_page_has_quoted_code():
    assert len(QUOTED) > len(HOOKS)


def test_the_example_imports_what_is_published_and_nothing_else():
    published = {
        *(
            "plugin",
            "settings",
            "secret",
            "storage",
            "metadata",
            "access",
            "exchange",
        ),
        *("errors", "events", "notifications", "sqlite", "terminal", "testing", "client", "kms"),
        *("imports", "problems", "admin_calls", "signed_apis", "metrics", "dialects"),
    }
    for source in SOURCES[:-1]:
        for node in ast.walk(ast.parse(source)):
            module = node.module or "" if isinstance(node, ast.ImportFrom) else ""
            if module.startswith("bleepstore."):
                assert module.split(".")[1] in published


def test_architecture_page_names_each_hook():
    page = (Path(__file__).parents[2] / "ARCHITECTURE.md").read_text()
    table = page.partition("each with the prefix `bleepstore_`")[2].partition("\n\n")[0]
    hooks = {name for name in vars(hookspecs) if name.startswith("bleepstore_")}
    assert {f"bleepstore_{name}" for name in re.findall(r"`(\w+)`", table)} == hooks


def test_example_imports_only_published_modules(monkeypatch):
    monkeypatch.syspath_prepend(EXAMPLE / "src")
    point = EntryPoint("example", "bleepstore_example.plugin:plugin", "bleepstore")
    PluginHygiene().test_plugin_imports_published_modules_only(point)
