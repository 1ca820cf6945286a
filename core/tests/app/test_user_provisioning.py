"""Users of the configuration while the store cannot take them, or another process changes it."""

import asyncio
from dataclasses import replace
from unittest.mock import Mock

import pytest
from bleepstore.admin import readiness
from bleepstore.app import create_app
from bleepstore.app.application import StartFailed
from bleepstore.app.provisioning import user_provisioning
from bleepstore.app.provisioning.user_provisioning import UserProvisioning
from bleepstore.metadata import MetadataFull
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.secret import Secret
from bleepstore.settings import GroupSettings, IamUserSettings, MetadataSettings, Settings
from bleepstore.sqlite.engine import SqliteEngine

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio

APP = IamUserSettings(access_key="app", secret_key=Secret("app-secret"), groups=("readers",))
SETTINGS = Settings(
    metadata=MetadataSettings(durability="relaxed"),
    users=(APP,),
    groups={"readers": GroupSettings(rights=("read-only",))},
)


@pytest.fixture
async def app_with_full_disk(tmp_path, monkeypatch):
    """The disk has space again after ``monkeypatch.undo()``."""
    apply = SqliteEngine.apply

    async def refuse_users(engine, command):
        if isinstance(command, PutIamDocuments):
            raise MetadataFull
        return await apply(engine, command)

    monkeypatch.setattr(SqliteEngine, "apply", refuse_users)
    monkeypatch.setattr("bleepstore.app.provisioning.configured_entries.RETRY_INTERVAL", 0.01)
    app = create_app(SETTINGS, data=tmp_path / "data")
    await app.start()
    yield app
    await app.stop()


async def problem_kinds(services):
    status = await services.shared[ProblemMonitor].own_status()
    return [problem.kind for problem in status.problems]


async def test_full_disk_is_a_problem_and_users_are_applied_when_it_has_room(app_with_full_disk, monkeypatch):
    services = app_with_full_disk.services
    assert await services.users.key("app") is None
    assert "users-not-applied" in await problem_kinds(services)
    monkeypatch.undo()

    async def users_are_applied() -> bool:
        return "users-not-applied" not in await problem_kinds(services)

    await async_wait_for(users_are_applied)
    assert await services.users.key("app") is not None


async def test_server_without_its_users_is_not_ready_for_a_limited_time(app_with_full_disk, monkeypatch):
    assert "users" in await readiness.Readiness(app_with_full_disk.services).fault()
    monkeypatch.setattr(readiness, "USERS_TIMEOUT", 0)
    assert await readiness.Readiness(app_with_full_disk.services).fault() is None


async def test_concurrent_starts_create_each_entry_once(app_with_full_disk, monkeypatch, caplog):
    caplog.set_level("INFO", "bleepstore")
    services = app_with_full_disk.services
    monkeypatch.undo()
    assert await asyncio.gather(*(UserProvisioning(services).attempt() for _ in range(4))) == [True] * 4
    assert caplog.text.count("user app: ") == 1
    assert len((await services.users.key("app")).user.policies) == 1


async def test_settings_of_a_program_are_checked_at_the_start(tmp_path):
    with pytest.raises(StartFailed, match=r"users\[0\].groups\[0\]: "):
        await create_app(Settings(users=(APP,)), data=tmp_path / "data").start()


async def test_work_for_one_user_does_not_grow_with_the_configuration(tmp_path, monkeypatch):
    users = tuple(replace(APP, access_key=f"app-{number}") for number in range(20))
    key_pairs = Mock(wraps=IamUserSettings.key_pairs.fget)
    buckets = Mock(wraps=user_provisioning.configured_buckets)
    monkeypatch.setattr(IamUserSettings, "key_pairs", property(key_pairs))
    monkeypatch.setattr(user_provisioning, "configured_buckets", buckets)
    app = create_app(replace(SETTINGS, users=users), data=tmp_path / "data")
    await app.start()
    try:
        assert await app.services.users.key("app-19") is not None
    finally:
        await app.stop()
    assert key_pairs.call_count < 10 * len(users)
    assert buckets.call_count == 1
