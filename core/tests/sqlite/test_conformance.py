"""The built-in engine passes the kit, as the writer and as a worker that sends its commands to the writer."""

from collections.abc import Callable
from pathlib import Path

import pytest
from bleepstore.metadata import MetadataEngine
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.testing.metadata import MetadataKit
from bleepstore_testing.kits.metadata.object_tests import ObjectTests
from bleepstore_testing.kits.metadata.race_tests import RaceTests
from bleepstore_testing.kits.metadata.search_tests import SearchTests
from bleepstore_testing.kits.metadata.upkeep_tests import UpkeepTests
from bleepstore_testing.kits.metadata.watch_tests import WatchTests


@pytest.mark.ci
class TestWriter(MetadataKit):
    @pytest.fixture
    def make_engine(self, tmp_path: Path) -> Callable[[], MetadataEngine]:
        return lambda: SqliteEngine(tmp_path / "metadata.db", durable=False)


class Worker(SqliteEngine):
    """An engine in addition to the one with the writer role."""

    def __init__(self, path: Path) -> None:
        super().__init__(path, durable=False, token="one")
        self.writer = SqliteEngine(path, durable=False, token="one")

    async def start(self) -> None:
        await self.writer.start()
        await super().start()

    async def stop(self) -> None:
        await super().stop()
        await self.writer.stop()


@pytest.mark.ci
class TestWorkerWrites(ObjectTests, UpkeepTests, WatchTests, RaceTests):
    @pytest.fixture
    def make_engine(self, tmp_path: Path) -> Callable[[], MetadataEngine]:
        return lambda: Worker(tmp_path / "metadata.db")


@pytest.mark.full
class TestWorker(TestWorkerWrites, MetadataKit):
    """The whole kit."""


@pytest.mark.ci
class TestDefaultSearch(SearchTests):
    """An engine without its own ``search``."""

    @pytest.fixture
    def make_engine(self, tmp_path: Path) -> Callable[[], MetadataEngine]:
        class Engine(SqliteEngine):
            search = MetadataEngine.search
            search_words = MetadataEngine.search_words

        return lambda: Engine(tmp_path / "metadata.db", durable=False)
