"""The example for Prometheus, read by Prometheus itself: target, alerts, and what the dashboard asks for."""

from __future__ import annotations

import functools
import json
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import boto3
import httpx
import pytest
from bleepstore.problems import Problem, Problems
from bleepstore_backend_local.disk_commands.adding import add_disk

from tests.faults.disks.disk_server import root_of
from tests.support.accounts import FIRST
from tests.support.ports import free_port
from tests.support.repository import ROOT
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.full

PROGRAM = ROOT / ".tools/system/bin/prometheus"
EXAMPLES = ROOT / "examples/monitoring"

Ask = Callable[..., Any]


@contextmanager
def prometheus(folder: Path, port_of_server: int) -> Iterator[Ask]:
    """Prometheus with the example's files; ask it by a path of its API and parameters."""
    assert PROGRAM.exists(), f"{PROGRAM} is missing: make system-tools"
    folder.mkdir()
    text = (EXAMPLES / "prometheus.yaml").read_text()
    assert "localhost:9000" in text
    text = "global: {scrape_interval: 1s, evaluation_interval: 1s}\n" + text
    (folder / "prometheus.yaml").write_text(text.replace("localhost:9000", f"localhost:{port_of_server}"))
    (folder / "alerts.yaml").write_text((EXAMPLES / "alerts.yaml").read_text())
    address = f"127.0.0.1:{free_port()}"
    options = [f"--config.file={folder}/prometheus.yaml", f"--storage.tsdb.path={folder}/data"]
    with (folder / "log").open("wb") as log:
        process = subprocess.Popen(
            [str(PROGRAM), *options, f"--web.listen-address={address}"], stdout=log, stderr=log
        )

    def ask(path: str, **parameters: str) -> Any:
        url = f"http://{address}/api/v1/{path}"
        return httpx.get(url, params=parameters, timeout=PATIENCE).raise_for_status().json()["data"]

    try:
        wait_for(lambda: process.poll() is not None or answers(ask), "Prometheus")
        assert process.poll() is None, (folder / "log").read_text()
        yield ask
    finally:
        process.terminate()
        process.wait(PATIENCE)


def answers(ask: Ask) -> bool:
    try:
        return bool(ask("status/buildinfo"))
    except httpx.HTTPError:
        return False


def break_replication(server: ServerProcess) -> None:
    """Write to a bucket whose replication target was deleted."""
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    s3 = boto3.session.Session(**keys, region_name=server.region).client("s3", endpoint_url=server.url)
    for name in ("source", "target"):
        s3.create_bucket(Bucket=name)
        s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    rule = {"Status": "Enabled", "Destination": {"Bucket": "arn:aws:s3:::target"}}
    s3.put_bucket_replication(Bucket="source", ReplicationConfiguration={"Role": "", "Rules": [rule]})
    s3.delete_bucket(Bucket="target")
    s3.put_object(Bucket="source", Key="key", Body=b"content")


@pytest.mark.system
def test_prometheus_reads_the_page_the_alerts_and_what_the_dashboard_shows(tmp_path: Path) -> None:
    buckets = [{"images": {"public": "read"}}]
    server = ServerProcess(tmp_path / "server", settings={"buckets": buckets}).start()
    disk = tmp_path / "disk"
    try:
        disk.mkdir()
        add_disk(root_of(server), disk)
        with prometheus(tmp_path / "prometheus", server.port) as ask:
            dashboard = json.loads((EXAMPLES / "grafana-dashboard.json").read_text())
            variables = {"$__rate_interval": "1m", "$instance": ".*"}  # Grafana puts them in
            queries = [
                functools.reduce(
                    lambda text, name: text.replace(name, variables[name]), variables, target["expr"]
                )
                for panel in dashboard["panels"]
                for target in panel["targets"]
            ]

            def silent() -> list[str]:
                """What has no value yet, while requests come in."""
                httpx.get(f"{server.url}/images/missing")
                return [query for query in queries if not ask("query", query=query)["result"]]

            wait_for(lambda: not silent(), "a value of everything that the dashboard shows")
            (group,) = ask("rules")["groups"]
            assert [(rule["health"], rule["state"]) for rule in group["rules"]] == [("ok", "inactive")] * 11

            def alerts() -> list[str]:
                return [alert["labels"]["alertname"] for alert in ask("alerts")["alerts"]]

            break_replication(server)
            Problems(server.directory / "data").record(
                Problem(kind="broken-shelf", severity="critical", text="It is broken.", remedy="Mend it.")
            )
            disk.rename(tmp_path / "away")
            for kind in ("backup-failed", "backup-overdue"):
                problem = Problem(kind=kind, severity="warning", text="No backup.", remedy="Make one.")
                Problems(server.directory / "data").record(problem)
            expected = {"BleepStoreProblem", "BleepStoreReplicationBehind", "BleepStoreDiskMissing"}
            expected |= {"BleepStoreBackupFailed", "BleepStoreBackupOverdue"}
            wait_for(
                lambda: set(alerts()) == expected, "the alerts of problems, backups, disks and replication"
            )
            server.kill()
            wait_for(lambda: alerts() == ["BleepStoreDown"], "the alert of a stopped server")
    finally:
        server.kill()
