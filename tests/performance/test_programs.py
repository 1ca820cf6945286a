"""Runs every benchmark briefly, and tests the program that publishes their results."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.protocol.clients.endpoint import TOOLS
from tests.support.repository import ROOT

HERE = Path(__file__).parent
ALONE = ["--servers", "bleepstore"]
SHORT = {
    "throughput": [*ALONE, "--only", "HEAD", "LIST", "DELETE 1 KB, one"],
    "latency": ["--clients", "2", "20", "--seconds", "0.2"],
    "multipart": ["--size", "22", "--part", "5"],
    "sdk": [*ALONE, "--seconds", "0.05", "--megabytes", "10", "--only", "4 KiB", "cold", "HTTPS"],
    "listing": [*ALONE, "--keys", "2000"],
    "startup": [*ALONE, "--idle", "0"],
    "idle_memory": ["--environments", sys.prefix, "--idle", "0"],
    "scale": ["--keys", "2000"],
    "restores": ["--small", "3", "--large", "1", "--rounds", "2"],
    "backups": ["--objects", "1500"],
    "encryption": ["--only", "GET 1 KB", "--old", "HEAD"],
    "gateway": ["--keys", "20"],
    "gateway_memory": ["--clouds", "aws(bleepstore)", "--size", "16", "--parts", "8"],
    "migration": ["--keys", "120"],
    "folders": ["--files", "2000", "--large", "2"],
    "cluster": ["--servers", "cluster:3", "--objects", "6", "--seconds", "0.3"],
    "cluster_tls": ["--objects", "6", "--seconds", "0.2", "--clients", "2"],
    "tests": ["--tests", "2"],
}
ENVIRONMENT = {
    **os.environ,
    "BLEEPSTORE_SDK_LOAD": str(TOOLS / "go" / "bin" / "load"),
    "BLEEPSTORE_PEERS": str(TOOLS / "programs"),
}


@pytest.mark.system
@pytest.mark.parametrize("name", SHORT)
def test_benchmark_reports_figures_without_an_error(name: str, tmp_path: Path) -> None:
    output = tmp_path / "report"
    command = [sys.executable, str(HERE / f"bench_{name}.py"), "--rounds", "1", "--seconds", "1"]
    command += ["--directory", str(tmp_path), "--output", str(output), *SHORT[name]]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, env=ENVIRONMENT)
    assert done.returncode == 0, done.stderr[-4000:]
    figures = json.loads((output / f"{name}.json").read_text())["figures"]
    ours = [figure for figure in figures if figure["column"] != "rclone"]
    assert ours
    assert [figure for figure in ours if figure["errors"]] == []
    assert [figure for figure in ours if figure["table"] == "rate" and not figure["values"][0]] == []
    assert [path.name for path in tmp_path.iterdir()] == ["report"]
    if name == "sdk" and has_disk(tmp_path):
        (from_disk,) = [figure for figure in figures if figure["table"] == "from_disk"]
        assert from_disk["values"][0] > 95


def has_disk(folder: Path) -> bool:
    """Whether a folder is on a block device, and not in memory or in an overlay."""
    return os.major(folder.stat().st_dev) != 0


def test_every_benchmark_has_a_short_run() -> None:
    assert {path.name for path in HERE.glob("bench_*.py")} == {f"bench_{name}.py" for name in SHORT}


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """A copy of the programs, the pages and their results."""
    for folder in ("tests/performance", "docs/benchmarks"):
        shutil.copytree(ROOT / folder, tmp_path / folder)
    shutil.copy(ROOT / "README.md", tmp_path)
    return tmp_path


def change_results(checkout: Path, pattern: str, **changes: Any) -> None:
    for path in checkout.glob(f"docs/benchmarks/{pattern}.json"):
        path.write_text(json.dumps(json.loads(path.read_text()) | changes))


def report(checkout: Path, *options: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, str(checkout / "tests/performance/report.py"), *options]
    return subprocess.run(command, capture_output=True, text=True, timeout=60)


def test_report_writes_medians_and_marks_the_best(checkout: Path) -> None:
    cell = {"table": "latency", "row": "page", "unit": "ms"}
    figures = [
        {**cell, "column": "bleepstore", "values": [2.0, 3.0, 2.0]},
        {**cell, "column": "garage", "values": [1.0, 1.0, 1.1]},
    ]
    change_results(checkout, "listing", figures=figures)
    assert report(checkout, "--check").returncode == 1
    assert report(checkout).returncode == 0
    page = (checkout / "docs/benchmarks/README.md").read_text(encoding="utf-8")
    assert "| page | 2 ms | **1 ms** |" in page
    assert "50% in the worst" in page


def test_report_refuses_results_of_different_commits(checkout: Path) -> None:
    change_results(checkout, "listing", commit="0123abcde")
    done = report(checkout)
    assert done.returncode == 1
    assert "listing: 0123abcde" in done.stderr


def test_report_refuses_results_of_uncommitted_code(checkout: Path) -> None:
    change_results(checkout, "*", commit="0123abcde-dirty")
    done = report(checkout)
    assert done.returncode == 1
    assert "0123abcde-dirty" in done.stderr


def test_report_names_the_program_whose_results_are_missing(checkout: Path) -> None:
    (checkout / "docs/benchmarks/gateway.json").unlink()
    done = report(checkout)
    assert done.returncode == 1
    assert 'ONLY="gateway"' in done.stderr
