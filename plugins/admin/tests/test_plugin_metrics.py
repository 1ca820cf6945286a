"""Metrics of plugins: sources that fail, and counters that all workers share."""

import asyncio
import logging
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import httpx
import pytest
from bleepstore.app import create_app
from bleepstore.app.plugins.discovery import discover
from bleepstore.interprocess.shared_memory import VARIABLE, SharedMemory, create_file
from bleepstore.metrics import MetricFamily, SharedCounter
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.plugin import hookimpl
from bleepstore.settings import MetadataSettings, Settings
from bleepstore_admin.metrics import plugin_metrics
from prometheus_client.parser import text_string_to_metric_families

pytestmark = pytest.mark.anyio

READS = SharedCounter(name="shelf_reads", help="Reads.", labels=["shelf"])
ADD = """
from types import SimpleNamespace
from bleepstore.metrics import SharedCounter
services = SimpleNamespace(shared={})
for _ in range(500):
    SharedCounter(name="shelf_reads", help="Reads.", labels=["shelf"]).add(services, "top")
"""


def returning(**fields):
    async def source(_):
        return [MetricFamily(name="shelf_first", help=""), MetricFamily(**{"name": "a", "help": ""} | fields)]

    return source


async def raising(_):
    raise ValueError("a secret")


async def cancelled(_):
    raise asyncio.CancelledError


async def hanging(_):
    await asyncio.Event().wait()


async def nonsense(_):
    return ["a"]


async def working(_):
    return [MetricFamily(name="shelf_size", help="Size.", samples=[((), 3)])]


FAILURES = [
    (raising, "raised ValueError."),
    (cancelled, "raised CancelledError"),
    (hanging, "did not finish"),
    (nonsense, "not a MetricFamily"),
    (lambda _: None, "raised TypeError"),
    (returning(name="a b"), "not a valid metric name"),
    (returning(name="bleepstore_requests_total"), "clashes with a metric of"),
    (returning(name="bleepstore_request_duration_seconds_sum"), "clashes with a metric of"),
    (returning(name="bleepstore_lifecycle_actions", kind="counter"), "clashes with a metric of"),
    (returning(name="shelf_first"), "clashes with a metric of"),
    (returning(kind="summary"), "the kind"),
    (returning(labels=["a", "a"]), "the labels"),
    (returning(labels=["a"], samples=[([1], 1)]), "a sample"),
    (returning(labels=["a"], samples=[(["\udc80"], 1)]), "a sample"),
    (returning(samples=[((), "1")]), "a sample"),
    (returning(samples=[((), 1), ((), 2)]), "the same labels"),
]


async def test_failing_source_is_omitted_and_is_a_problem_until_it_works(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(plugin_metrics, "TIMEOUT", 1.0)
    source = working

    class Shelf:
        @hookimpl
        def bleepstore_metrics(self):
            return [lambda services: source(services), working]

    async def scrape():
        page = (await client.get("/_bleepstore/metrics")).text
        names = [family.name for family in text_string_to_metric_families(page)]
        assert len(names) == len(set(names))
        assert {"shelf_size", "bleepstore_requests", "bleepstore_target_messages"} <= set(names)
        assert "shelf_first" not in names
        (node,) = await app.services.shared[ProblemMonitor].current()
        return [problem for problem in node.problems if problem.kind == "metrics-failing"]

    plugins = discover()
    plugins.manager.register(Shelf(), "shelf")
    app = create_app(Settings(metadata=MetadataSettings(durability="relaxed")), plugins, data=tmp_path)
    caplog.set_level(logging.INFO)
    transport = httpx.ASGITransport(app)
    async with app.lifespan(), httpx.AsyncClient(transport=transport, base_url="http://localhost") as client:
        for source, reason in FAILURES:  # noqa: B007 - the plugin reads it
            (problem,) = await scrape()
            assert problem.subject == "shelf"
            assert reason in problem.text
        assert caplog.text.count("are omitted") == 1
        source = lambda _: asyncio.sleep(0, [])  # noqa: E731
        assert await scrape() == []


@pytest.mark.full
def test_counter_loses_no_addition_of_processes_and_threads(monkeypatch):
    file = create_file()
    monkeypatch.setenv(VARIABLE, str(file))
    services = SimpleNamespace(shared={})
    workers = [subprocess.Popen([sys.executable, "-c", ADD], pass_fds=[file]) for _ in range(2)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: READS.add(services, "top", count=2), range(500)))
    assert [worker.wait() for worker in workers] == [0, 0]
    assert READS.family(services).samples == [[["top"], 2000]]
    os.close(file)


def test_counter_refuses_wrong_arguments_and_keeps_its_samples_when_full():
    services = SimpleNamespace(shared={})
    for values, count in (((), 1), ((7,), 1), (("top",), -1), (("top",), float("nan"))):
        with pytest.raises(ValueError, match="shelf_reads"):
            READS.add(services, *values, count=count)
    for shelf in ("top", "x" * 300_000, "top"):
        READS.add(services, shelf)
    assert READS.family(services).samples == [[["top"], 2]]
    SharedMemory.of(services).close()


@pytest.mark.full
def test_pages_that_were_only_read_need_no_memory():
    memory = SharedMemory()
    area = memory.area("large", 1 << 20, slots=100)
    before = os.fstat(memory.file).st_blocks
    assert not any(area.read_bytes(0, area.size, slot).strip(b"\0") for slot in range(area.slots))
    assert os.fstat(memory.file).st_blocks == before
    memory.close()
