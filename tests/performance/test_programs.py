"""Runs every benchmark briefly, to test that it completes and writes its report."""

import json
import os
import subprocess
import sys
import xml.etree.ElementTree as ET
from pathlib import Path
from typing import Any

import pytest

from tests.protocol.clients.endpoint import TOOLS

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
    "sdk": ["--sizes", "1 MiB", "--seconds", "0.05", "--requests", "5", "--cli-size", "0"],
    "large": [
        *("--seconds", "0.01", "--clients", "2", "--megabytes", "10"),
        *("--only", "GET 10 MiB", "PUT 10 MiB, HTTPS"),
    ],
    "small_reads": ["--commit", "HEAD", "--keys", "20", "--seconds", "0.1"],
    "latency": ["--clients", "1", "40"],
    "multipart": ["--size", "32", "--part", "8"],
    "listing": ["--keys", "1500"],
    "scale": ["--keys", "1500"],
    "disks": ["--megabytes", "32", "--files", "20", "--clients", "1", "--sizes", "128 KiB"],
    "cluster": ["--servers", "cluster:3", "--only", "32 KB", "--objects", "6", "--seconds", "0.3"],
    "folders": ["--files", "1100", "--large", "2", "--changes", "1", "--servers", "bleepstore", "rclone"],
    "backups": ["--stores", "1500:200", "200:20000", "--runs", "2", "--writes", "100"],
    "snapshots": ["--small", "20", "--large", "5000", "--forks", "1"],
    "startup": ["--starts", "1", "--idle", "0"],
}
ENVIRONMENT = {
    **os.environ,
    "BLEEPSTORE_SDK_LOAD": str(TOOLS / "go" / "bin" / "load"),
    "BLEEPSTORE_PEERS": str(TOOLS / "programs"),
}


@pytest.mark.parametrize("name", SHORT)
def test_a_benchmark_reports_figures_without_an_error(name: str, tmp_path: Path) -> None:
    output = tmp_path / "report"
    command = [sys.executable, str(HERE / f"bench_{name}.py"), "--servers", "bleepstore", "--rounds", "1"]
    command += ["--seconds", "1", "--directory", str(tmp_path), "--output", str(output), *SHORT[name]]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, env=ENVIRONMENT)
    assert done.returncode == 0, done.stderr[-4000:]
    figures = json.loads((output / f"{name}.json").read_text())["figures"]
    assert figures
    measured = [figure for figure in figures if figure["unit"] != "%" and figure["told"] != "later"]
    measured = [figure for figure in measured if "sent by an unchanged store" not in figure["case"]]
    assert [figure for figure in measured if figure["errors"] or not figure["value"]] == []
    assert (output / f"{name}.md").read_text().startswith("# ")
    assert ET.parse(output / f"{name}.svg").getroot().tag.endswith("svg")
    assert [path.name for path in tmp_path.iterdir()] == ["report"]
    if name == "large" and has_disk(tmp_path):
        from_disk = {figure["case"]: figure["from_disk"] for figure in figures}
        assert from_disk["GET 10 MiB, cold"] > 0.95
        assert from_disk["GET 10 MiB, warm"] < 0.5
    if name == "latency":
        assert {figure["case"].split()[0] for figure in figures} == {"PUT", "GET", "LIST", "DELETE"}
        for figure in figures:
            assert 0 < figure["latency"]["50"] <= figure["latency"]["95"] <= figure["latency"]["99"]
    summary_of(output)


def has_disk(folder: Path) -> bool:
    """Whether a folder is on a block device, and not in memory or in an overlay."""
    return os.major(folder.stat().st_dev) != 0


def summary_of(folder: Path) -> list[str]:
    command = [sys.executable, str(HERE / "summary.py"), str(folder)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stderr[-4000:]
    return done.stdout.splitlines()


def write_results(path: Path, figures: list[tuple[str, str, float, str, float | None, int]]) -> None:
    fields = ("case", "server", "value", "unit", "cpu", "errors")
    names = dict.fromkeys(figure[1] for figure in figures)
    content = {
        "figures": [dict(zip(fields, figure, strict=True)) for figure in figures],
        "servers": [{"name": name, "version": "1"} for name in names],
        "machine": {"CPU": "2"},
    }
    path.write_text(json.dumps(content))


def test_summary_compares_results_with_the_best_peer_and_limits(tmp_path: Path) -> None:
    rates = {"GET 4 KiB": (110, 100, 50), "GET 1 MiB": (110, 50, 100), "HEAD 1 MiB": (200, 100, 50)}
    servers = ("bleepstore", "minio", "seaweedfs")
    sdk = [
        (case, server, rate, "/s", None, int(case == "HEAD 1 MiB"))
        for case, values in rates.items()
        for server, rate in zip(servers, values, strict=True)
    ]
    sdk += [
        ("aws s3 cp, 1 MiB", name, 1, "MB/s", cpu, 0) for name, cpu in (("bleepstore", 14), ("minio", 10))
    ]
    write_results(tmp_path / "sdk.json", sdk)
    memory = [
        ("resident, idle", "bleepstore", 44),
        ("resident, idle after the first large object", "bleepstore", 49),
        ("resident, idle after the load", "bleepstore", 200),
        ("resident, idle after the load", "bleepstore:2", 100),
    ]
    write_results(tmp_path / "startup.json", [(*figure, "MiB", None, 0) for figure in memory])
    assert summary_of(tmp_path) == [
        "reached  GET 4 KiB: 1.10x, goal: at least 1x minio",
        "MISSED   GET 1 MiB: 1.10x, goal: at least 1.2x seaweedfs",
        "MISSED   HEAD 1 MiB: 2.00x, 1 errors, goal: at least 1.2x minio",
        "MISSED   aws s3 cp, 1 MiB: 1.40x, goal: at most 1x the CPU time of minio",
        "reached  resident, idle: 46.1 MB, goal: under 50 MB for bleepstore",
        "MISSED   resident, idle after the first large object: 51.4 MB, goal: under 50 MB for bleepstore",
        "reached  resident, idle after the load: 105 MB, goal: under 160 MB for bleepstore:2",
    ]


def test_summary_compares_large_objects_with_minio_the_disk_and_the_page_cache(tmp_path: Path) -> None:
    cached = "bleepstore:auto:storage.local.direct_write_size=0"
    results = [
        ("PUT 10 MiB", "bleepstore", 460, 90),
        ("PUT 10 MiB", cached, 400, 120),
        ("PUT 10 MiB", "minio", 460, 100),
        ("GET 10 MiB, cold", "bleepstore", 90, 1),
        ("GET 10 MiB, cold", "minio", 100, 1),
        ("MIXED 10 MiB", "bleepstore", 110, 1),
        ("MIXED 10 MiB", "minio", 100, 1),
        ("ceiling: direct write and fdatasync", "ceiling", 500, None),
    ]
    write_results(tmp_path / "large.json", [(*row[:3], "MB/s", row[3], 0) for row in results])
    assert summary_of(tmp_path) == [
        "MISSED   PUT 10 MiB: 0.90x, goal: at most 0.8x the CPU time of minio",
        "reached  PUT 10 MiB: 1.00x, 92% of the disk, goal: at least 1.2x minio or 90% of the disk",
        "MISSED   GET 10 MiB, cold: 0.90x, goal: at least 1x minio",
        "reached  MIXED 10 MiB: 1.10x, goal: at least 1x minio",
        "reached  PUT 10 MiB: 1.15x the rate, 0.75x the CPU time, "
        "goal: direct writes have 1.2x the rate or 0.8x the CPU time of the page cache",
    ]


def output_of(program: str, *arguments: str) -> Any:
    command = [sys.executable, str(HERE / program), *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stderr[-4000:]
    return json.loads(done.stdout)


def test_restore_benchmark_times_small_objects_and_files() -> None:
    result = output_of("restores.py", "--stores", "100:200", "3:100000")
    for store in ("100:200", "3:100000"):
        for target in ("file", "s3"):
            assert result[store][target]["restore_s"] > 0
            assert result[store][target]["restic_restore_s"] > 0


def test_notification_benchmark_reports_costs_and_delays() -> None:
    result = output_of("notifications.py", "--puts", "300", "--rounds", "1", "--seconds", "0.2")
    assert result["put"]["delivered"]["cpu_us"] > 0
    assert set(result["delay_ms"]) == {"p50", "p99", "max"}


def test_encryption_benchmark_compares_both_buckets() -> None:
    result = output_of("encryption.py", "--rounds", "1", "--seconds", "1", "--only", "GET 1 KB")
    assert result["GET 1 KB"]["encrypted"] > 0


def test_replication_benchmark_reports_the_rate_after_an_outage() -> None:
    result = output_of("replication.py", "--small", "64", "--large", "1")
    assert result["bleepstore"]["versions_per_s"]["replication"] > 0
