"""The kernel asks the built-in engine about a closed store with any configuration, and never guesses."""

import asyncio
import sqlite3
from contextlib import closing

import importlib_metadata
import pytest
from bleepstore.app.application import create_app
from bleepstore.app.new_store import NewStore
from bleepstore.app.plugins.discovery import discover
from bleepstore.app.plugins.hooks import StartFailed
from bleepstore.config import built_in_engine
from bleepstore.config.built_in_engine import is_trial
from bleepstore.plugin import API_VERSION, MetadataSpec, hookimpl
from bleepstore.settings import ConfigError, MetadataSettings, Settings
from bleepstore.sqlite.files.trial_mark import mark_as_trial
from bleepstore.sqlite.plugin import SqliteSettings, build
from bleepstore.sqlite.schema import open_writer
from bleepstore.storage import StoreMismatch


class OtherEngine:
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_metadata_engines(self):
        return [MetadataSpec(name="other", build=build, section=SqliteSettings)]


def create_database(path):
    open_writer(path, durable=False, new_store_id=lambda: "0" * 32).close()


@pytest.fixture
def trial(tmp_path):
    """The database of a test restore whose marker file is lost."""
    database = tmp_path / "metadata.db"
    create_database(database)
    with closing(sqlite3.connect(database)) as connection, connection:
        mark_as_trial(connection, now=1)
    return database


@pytest.fixture
def without_engine(monkeypatch):
    monkeypatch.setattr(built_in_engine, "plugins_of", lambda package: ())


def test_other_engine_refuses_a_test_restore_while_sqlite_is_disabled(trial):
    plugins = discover(["sqlite"])
    plugins.manager.register(OtherEngine(), "other")
    sections = {"metadata.other": SqliteSettings(path=trial)}
    settings = Settings(metadata=MetadataSettings(engine="other"), sections=sections)

    async def start():
        async with create_app(settings, plugins, data=trial.parent).lifespan():
            pass

    with pytest.raises(StartFailed, match=r"is other.* test restore"):
        asyncio.run(start())


def test_question_after_discovery_needs_no_search_for_entry_points(trial, monkeypatch):
    discover()
    monkeypatch.delattr(importlib_metadata.Distribution, "discover")
    assert is_trial(trial)


def test_test_restore_is_not_taken_for_a_real_store_without_the_engine(trial, without_engine):
    with pytest.raises(ConfigError, match="reinstall bleepstore-core"):
        is_trial(trial)


def test_new_store_is_not_removed_without_the_engine(tmp_path, without_engine):
    database = tmp_path / "metadata.db"
    store = NewStore()
    store.note("metadata.sqlite", SqliteSettings(path=database))
    create_database(database)
    with pytest.raises(ConfigError, match="reinstall bleepstore-core"):
        store.discard(Settings(), StoreMismatch("another store"))
    assert database.exists()
