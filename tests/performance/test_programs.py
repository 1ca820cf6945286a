"""Runs every benchmark briefly, to test that it completes and writes its report."""

import json
import subprocess
import sys
import xml.etree.ElementTree as ET
from pathlib import Path
from typing import Any

import pytest

pytestmark = pytest.mark.system

HERE = Path(__file__).parent
SHORT = {
    "throughput": [
        "--sizes",
        "1 KB",
        "1 MB",
        "--only",
        "GET 1 MB",
        "HEAD 1 KB, 32",
        "COPY 1 KB, 32",
        "DELETE 1 KB, 32",
    ],
    "latency": ["--clients", "1", "40"],
    "multipart": ["--size", "32", "--part", "8"],
    "listing": ["--keys", "1500"],
    "scale": ["--keys", "1500"],
    "startup": ["--starts", "1"],
}


@pytest.mark.parametrize("name", SHORT)
def test_a_benchmark_reports_figures_without_an_error(name: str, tmp_path: Path) -> None:
    output = tmp_path / "report"
    command = [sys.executable, str(HERE / f"bench_{name}.py"), "--servers", "bleepstore", "--rounds", "1"]
    command += ["--seconds", "1", "--directory", str(tmp_path), "--output", str(output), *SHORT[name]]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stderr[-4000:]
    figures = json.loads((output / f"{name}.json").read_text())["figures"]
    assert figures
    assert [figure for figure in figures if figure["errors"] or not figure["value"]] == []
    assert (output / f"{name}.md").read_text().startswith("# ")
    assert ET.parse(output / f"{name}.svg").getroot().tag.endswith("svg")
    assert [path.name for path in tmp_path.iterdir()] == ["report"]


def output_of(program: str, *arguments: str) -> Any:
    command = [sys.executable, str(HERE / program), *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stderr[-4000:]
    return json.loads(done.stdout)


def test_inventory_benchmark_finds_the_report_equal_to_a_listing() -> None:
    result = output_of("inventory.py", "--keys", "1500", "--seconds", "0.1", "--rounds", "1")
    assert (result["keys"], result["equal"]) == (1500, True)


def test_notification_benchmark_reports_costs_and_delays() -> None:
    result = output_of("notifications.py", "--puts", "300", "--rounds", "1", "--seconds", "0.2")
    assert result["put"]["delivered"]["cpu_us"] > 0
    assert set(result["delay_ms"]) == {"p50", "p99", "max"}


def test_encryption_benchmark_compares_both_buckets() -> None:
    result = output_of("encryption.py", "--rounds", "1", "--seconds", "1", "--only", "GET 1 KB")
    assert result["GET 1 KB"]["encrypted"] > 0


def test_job_benchmark_tags_all_keys() -> None:
    result = output_of("batch_jobs.py", "--keys", "600", "--kills", "1", "--seconds", "0.1")
    assert result["tagged"] == 600


def test_background_benchmark_reports_rates_and_latencies() -> None:
    result = output_of("background_work.py", "--keys", "300", "--seconds", "0.1")
    assert result["job"]["p99_ms"]["PUT"] > 0
    assert result["catch_up"]["per_s"].keys() == {"without_client", "with_client"}


def test_garbage_benchmark_waits_until_the_files_are_freed() -> None:
    sizes = ("--objects", "1", "--megabytes", "20", "--rounds", "1", "--seconds", "0.1")
    result = output_of("large_garbage.py", *sizes)
    assert result["during"].keys() == {*result["before"], "freed_s"}


def test_user_benchmark_reports_each_number_of_users() -> None:
    result = output_of("many_users.py", "--users", "1", "20", "--gets", "50", "--rounds", "1")
    assert result.keys() == {"1", "20"}


def test_replication_metrics_benchmark_queues_all_keys() -> None:
    result = output_of("replication_metrics.py", "--keys", "1500", "--seconds", "1")
    assert (result["queued"], result["counts"]) == (1500, 1)


def test_replication_benchmark_reports_rates_and_memory() -> None:
    sizes = ("--small", "64", "--large", "1", "--keys", "500", "--seconds", "0.1")
    result = output_of("replication.py", "--only", "catch_up", "backlog", *sizes)
    assert result["catch_up"]["bleepstore"]["versions_per_s"]["replication"] > 0
    assert result["backlog"]["memory_mb"]["peak"] > 0
