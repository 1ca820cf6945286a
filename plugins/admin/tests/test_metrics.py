"""``GET /_bleepstore/metrics``: counters of all processes, and which clients may read them."""

import asyncio
import json
import os
import re
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import httpx
import pytest
import yaml
from bleepstore.app import create_app
from bleepstore.interprocess.shared_memory import VARIABLE, SharedMemory, create_file
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.secret import Secret
from bleepstore.settings import BucketSettings, MetadataSettings, MetricsSettings, Settings
from bleepstore.xml.configuration_set import METRICS, dump
from bleepstore_admin.metrics import counters
from bleepstore_admin.metrics.prometheus import disk_families

from tests.support.stored_snapshots import on_store

pytestmark = pytest.mark.anyio

COUNT = """
import sys
from bleepstore.access import ANONYMOUS
from bleepstore_admin.metrics.counters import RequestCounters
from bleepstore.interprocess.shared_memory import SharedMemory
counted = RequestCounters(SharedMemory())
put = (0, "", 200, "", "PutObject", "PUT", "b", "k", ANONYMOUS, "", 5, 0, 0.002, True, "")
counted([put, put, put])
print("counted", flush=True)
sys.stdin.read()
"""


@asynccontextmanager
async def serving(data: Path, **metrics: Any) -> AsyncIterator[httpx.AsyncClient]:
    buckets = (BucketSettings(name="images", public="read", max_objects=7),)
    settings = Settings(
        buckets=buckets, metrics=MetricsSettings(**metrics), metadata=MetadataSettings(durability="relaxed")
    )
    app = create_app(settings, data=data)
    await app.start()
    try:
        transport = httpx.ASGITransport(app)
        async with httpx.AsyncClient(transport=transport, base_url="http://localhost:9000") as client:
            yield client
    finally:
        await app.stop()


def value(page: str, sample: str) -> float:
    """The value of a metric. ``name`` includes the labels."""
    return float(next(line for line in page.splitlines() if line.startswith(f"{sample} ")).rpartition(" ")[2])


async def test_snapshots_are_counted_for_their_bucket(tmp_path: Path) -> None:
    async def fill(store: Any) -> None:
        await store.put("photos", {"a": b"12345"})
        for name in ("monday", "tuesday"):
            await store.copy("photos", name)
        await store.copy("photos", "trial", is_fork=True, rows=0)

    await asyncio.to_thread(on_store, tmp_path, fill)
    async with serving(tmp_path) as client:
        page = (await client.get("/minio/v2/metrics/cluster")).text
    assert [line for line in page.splitlines() if line.startswith("bleepstore_bucket_snapshot")] == [
        'bleepstore_bucket_snapshots{bucket="photos"} 2.0',
        'bleepstore_bucket_snapshot_objects{bucket="photos"} 2.0',
        'bleepstore_bucket_snapshot_bytes{bucket="photos"} 10.0',
    ]


async def test_metrics_contain_requests_buckets_and_disks(tmp_path: Path) -> None:
    async with serving(tmp_path) as client:
        for key in ("a", "b"):
            refused = await client.put(f"/images/{key}", content=b"12345")
        reply = await client.get("/minio/v2/metrics/cluster")
        page = reply.text
    assert reply.headers["content-type"].startswith("text/plain")
    put = '{operation="PutObject",status="4xx"}'
    assert value(page, f"bleepstore_requests_total{put}") == 2
    assert value(page, f"bleepstore_sent_bytes_total{put}") == pytest.approx(2 * len(refused.content), abs=9)
    assert value(page, f"bleepstore_request_duration_seconds_count{put}") == 2
    assert value(page, 'bleepstore_bucket_objects{bucket="images"}') == 0
    assert value(page, 'bleepstore_bucket_max_objects{bucket="images"}') == 7
    assert value(page, "bleepstore_storage_disk_free_bytes") > 0
    assert value(page, "bleepstore_metadata_queued_commands") >= 0  # the start may still write


async def test_metrics_configurations_count_their_requests(tmp_path: Path) -> None:
    """Filters match only requests for single objects, as on AWS."""
    filters = {
        "all": "",
        "photos": "<Filter><Prefix>photos/</Prefix></Filter>",
        "team": "<Filter><And><Prefix>p</Prefix><Tag><Key>team</Key><Value>a b</Value></Tag></And></Filter>",
        "unused": "<Filter><Prefix>x</Prefix></Filter>",
    }
    elements = {
        id: f"<MetricsConfiguration><Id>{id}</Id>{filter}</MetricsConfiguration>"
        for id, filter in filters.items()
    }
    counted = 'bleepstore_filter_requests_total{bucket="images",filter='
    async with serving(tmp_path) as client:
        metadata = client._transport.app.services.metadata  # type: ignore[attr-defined]
        assert counted not in (await client.get("/_bleepstore/metrics")).text
        bucket = await metadata.bucket("images")
        names = {"bucket": bucket.id, "name": METRICS}
        await metadata.apply(PutBucketDocument(id="metrics", at=1, body=dump(elements), **names))
        page = (await client.get("/_bleepstore/metrics")).text
        assert value(page, f'{counted}"all",status="2xx"}}') == 0
        listed = await client.get("/images")
        for key, tags in (("photos/a", "team=a%20b"), ("photos/b", ""), ("pages", "team=a+b&x"), ("a", "")):
            await client.put(f"/images/{key}", content=b"12345", headers={"x-amz-tagging": tags})
        page = (await client.get("/_bleepstore/metrics")).text
        refused = {id: value(page, f'{counted}"{id}",status="4xx"}}') for id in ("all", "photos", "team")}
        assert refused == {"all": 5, "photos": 2, "team": 2}
        sent = 'bleepstore_filter_sent_bytes_total{bucket="images",filter="all"}'
        assert value(page, sent) > len(listed.content)
        assert f'{counted}"unused",status="4xx"' not in page
        await metadata.apply(PutBucketDocument(id="removed", at=1, body=None, **names))
        assert counted not in (await client.get("/_bleepstore/metrics")).text


async def test_metrics_need_a_local_client_or_the_token(tmp_path: Path) -> None:
    async with serving(tmp_path, token=Secret("t0ken")) as client:
        for headers, status in (
            ({}, 200),
            ({"x-forwarded-for": "127.0.0.1"}, 403),
            ({"forwarded": "for=127.0.0.1"}, 403),
            ({"x-forwarded-host": "s3.example"}, 403),
            ({"x-real-ip": "10.0.0.7"}, 403),
            ({"via": "1.1 proxy"}, 403),
            ({"host": "rebound.example"}, 403),
            ({"via": "1.1 proxy", "authorization": "Bearer t0ken"}, 200),
            ({"via": "1.1 proxy", "authorization": "Bearer t0ke"}, 403),
            ({"host": "[::1]:9000"}, 200),
        ):
            assert (await client.get("/_bleepstore/metrics", headers=headers)).status_code == status, headers
        transport = httpx.ASGITransport(client._transport.app, client=("10.0.0.7", 1))  # type: ignore[attr-defined]
        async with httpx.AsyncClient(transport=transport, base_url="http://localhost") as other:
            assert (await other.get("/_bleepstore/metrics")).status_code == 403


async def test_metrics_can_be_switched_off(tmp_path: Path) -> None:
    async with serving(tmp_path, enabled=False) as client:
        assert (await client.get("/_bleepstore/metrics")).status_code == 404


def test_counters_include_running_and_exited_processes(monkeypatch: pytest.MonkeyPatch) -> None:
    file = create_file()
    monkeypatch.setenv(VARIABLE, str(file))
    for count in (3, 6):
        worker = subprocess.Popen(
            [sys.executable, "-c", COUNT],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            pass_fds=[file],
        )
        with worker:
            assert worker.stdout is not None
            assert worker.stdout.readline() == b"counted\n"
            beside = counters.RequestCounters(memory := SharedMemory())  # the living worker keeps its slot
            ((key, numbers),) = beside.totals().items()
            assert key == ("PutObject", 2)
            assert numbers[counters.RECEIVED] == 5 * count
            assert numbers[counters.MICROSECONDS] == 2000 * count
            assert sum(numbers[counters.DURATIONS :]) == count
            assert beside._numbers[0] == 1
            beside.close()
            memory.close()
    os.close(file)


# --- files for Prometheus and Grafana -------------------------------------------------------------------

EXAMPLES = Path(__file__).parents[3] / "examples" / "monitoring"
NAME = re.compile(r"\bbleepstore_\w+")
OF_A_CLUSTER = {"bleepstore_metadata_members", "bleepstore_metadata_members_in_service"}


async def test_dashboard_and_alerts_use_only_existing_metrics(tmp_path: Path) -> None:
    async with serving(tmp_path) as client:
        await client.get("/images/a")
        page = (await client.get("/_bleepstore/metrics")).text
    known = set(NAME.findall(page)) | OF_A_CLUSTER | {family.name for family in disk_families(())}
    dashboard = json.loads((EXAMPLES / "grafana-dashboard.json").read_text())
    queries = [target["expr"] for panel in dashboard["panels"] for target in panel["targets"]]
    (group,) = yaml.safe_load((EXAMPLES / "alerts.yaml").read_text())["groups"]
    assert len({rule["alert"] for rule in group["rules"]}) == 11
    rules = [rule["expr"] for rule in group["rules"]]
    for query in (*queries, *rules):
        assert set(NAME.findall(query)) <= known, query
        assert query.count("(") == query.count(")")
