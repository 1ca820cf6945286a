"""The benchmarks of latency and multipart uploads with a running server, faults and bad arguments."""

import json
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.accounts import FIRST
from tests.support.certificates import Authority
from tests.support.emulators.faulty_http import (
    Faults,
    closed_port,
    faulty,
    holding,
    passed_on,
    refused,
    reset,
    said,
)
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE

HERE = Path(__file__).parent
SHORT = {
    "latency": ["--clients", "3", "--seconds", "0.1"],
    "multipart": ["--size", "11", "--part", "5", "--clients", "2"],
}
KEYS = f"{FIRST.access_key},{FIRST.secret_key}"
both_programs = pytest.mark.parametrize("name", SHORT)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ServerProcess]:
    """It has a bucket of its user, with the name that other benchmarks use."""
    process = ServerProcess(tmp_path / "server", buckets=["benchmark"])
    try:
        process.start()
        process.s3.put_object(Bucket="benchmark", Key="mine", Body=b"mine")
        yield process
    finally:
        process.kill()


@pytest.fixture
def faults(server: ServerProcess) -> Iterator[Faults]:
    with faulty(server.url) as proxy:
        yield proxy


def command(name: str, *options: str) -> list[str]:
    program = [sys.executable, str(HERE / f"bench_{name}.py")]
    return [*program, "--rounds", "1", "--output", "results", *SHORT.get(name, []), *options]


def run(name: str, *options: str, **variables: str) -> subprocess.CompletedProcess[str]:
    line = command(name, *options)
    done = subprocess.run(line, capture_output=True, text=True, timeout=600, env=os.environ | variables)
    assert "Traceback" not in done.stderr
    return done


def cells(name: str, table: str) -> dict[str, dict[str, Any]]:
    """The figures of a table by their row."""
    figures = json.loads(Path(f"results/{name}.json").read_text())["figures"]
    return {figure["row"]: figure for figure in figures if figure["table"] == table}


def assert_only_the_users_data(server: ServerProcess) -> None:
    assert [bucket["Name"] for bucket in server.s3.list_buckets()["Buckets"]] == ["benchmark"]
    assert server.keys("benchmark") == ["mine"]


@both_programs
def test_benchmark_uses_only_its_own_bucket_and_deletes_it(name, server, faults):
    done = run(name, "--peer", f"mine={faults.endpoint},{KEYS}")
    assert done.returncode == 0, done.stderr
    [bucket] = {request.target.partition("?")[0].split("/")[1] for request in faults.seen} - {""}
    assert bucket.startswith("bleepstore-bench-")
    assert_only_the_users_data(server)
    assert FIRST.secret_key not in Path(f"results/{name}.json").read_text()


@pytest.mark.ci
def test_benchmark_with_a_fixed_bucket_name_refuses_an_existing_bucket(server):
    done = run("listing", "--keys", "10", "--servers", "--peer", f"mine={server.url},{KEYS}")
    assert done.returncode == 1
    assert "benchmark, which is in use" in done.stderr
    assert_only_the_users_data(server)


@both_programs
def test_benchmark_works_with_https_and_another_region(name, tmp_path):
    authority = Authority.issue(tmp_path)
    tls = {"certificate": str(authority.certificate), "key": str(authority.key)}
    server = ServerProcess(tmp_path / "server", region="eu-west-1", settings={"server": {"tls": tls}})
    try:
        peer = f"mine={server.start().url},{KEYS},eu-west-1"
        trusting = run(name, "--peer", peer, SSL_CERT_FILE=str(authority.ca))
        distrusting = run(name, "--peer", peer)
    finally:
        server.kill()
    assert trusting.returncode == 0, trusting.stderr
    assert distrusting.returncode == 1
    assert "CERTIFICATE_VERIFY_FAILED" in distrusting.stderr


def test_latency_of_1000_clients_is_measured_with_1024_open_files():
    line = command("latency", "--clients", "1000")
    limited = ["sh", "-c", 'ulimit -n 1024 && exec "$@"', "sh", *line]
    done = subprocess.run(limited, capture_output=True, text=True, timeout=600)
    # On a busy machine, the server may refuse writes. No connection may fail.
    failures = [line for line in done.stderr.splitlines() if "requests failed" in line]
    assert [line for line in failures if "503" not in line] == []
    assert len(cells("latency", "p50")) == 4
    for operation in ("GET 1 KB", "LIST 100 keys"):
        row = f"{operation}, 1,000 clients"
        p50, p95, p99 = (cells("latency", table)[row]["values"][0] for table in ("p50", "p95", "p99"))
        assert 0 < p50 <= p95 <= p99


@pytest.mark.parametrize(
    "fault",
    [
        pytest.param(refused(503, "SlowDown"), id="error"),
        pytest.param(refused(307, "TemporaryRedirect"), id="redirect"),
        pytest.param(reset, id="reset"),
    ],
)
def test_latency_of_a_run_with_a_failed_request_is_no_result(server, faults, fault):
    faults.arm(fault, method="PUT", target="/written/")
    done = run("latency", "--peer", f"mine={faults.endpoint},{KEYS}")
    assert done.returncode == 1
    p50 = cells("latency", "p50")
    assert p50["PUT 1 KB, 3 clients"]["values"] == []
    assert p50["PUT 1 KB, 3 clients"]["errors"] == 1
    assert len(p50["DELETE 1 KB, 3 clients"]["values"]) == 1
    assert "| PUT 1 KB, 3 clients | failed |" in done.stdout
    assert_only_the_users_data(server)


@pytest.mark.parametrize(("method", "target"), [("PUT", "partNumber=2"), ("POST", "uploadId")])
def test_failed_upload_is_aborted_and_does_not_lower_the_median(server, faults, method, target):
    faults.arm(refused(503, "SlowDown"), method=method, target=target)
    done = run("multipart", "--rounds", "2", "--peer", f"mine={faults.endpoint},{KEYS}")
    assert done.returncode == 1
    [rate] = cells("multipart", "rate").values()
    assert len(rate["values"]) == 1
    assert rate["errors"] == 1
    assert any(request.method == "DELETE" and "uploadId" in request.query for request in faults.seen)
    assert_only_the_users_data(server)


@pytest.mark.parametrize(
    ("fault", "method", "target", "message"),
    [
        (said(lambda body: body[:-1] + bytes([body[-1] ^ 1])), "GET", "/large", "part 3"),
        (said(lambda body: body[:-1]), "GET", "/large", "11,534,335 bytes"),
    ],
    ids=["changed byte", "missing byte"],
)
def test_upload_that_is_not_stored_correctly_is_no_result(server, faults, fault, method, target, message):
    faults.arm(passed_on, method="GET", target="uploadId")  # the list of parts
    faults.arm(fault, method=method, target=target)
    done = run("multipart", "--peer", f"mine={faults.endpoint},{KEYS}")
    assert done.returncode == 1
    assert message in done.stderr
    assert not Path("results/multipart.json").exists()
    assert_only_the_users_data(server)


def test_failed_cleanup_names_the_bucket_and_keeps_the_results(server, faults):
    faults.arm(refused(403, "AccessDenied"), method="POST", target="delete")
    done = run("latency", "--peer", f"mine={faults.endpoint},{KEYS}", "--seconds", "0.01")
    assert done.returncode == 1
    assert "cannot delete the bucket bleepstore-bench-" in done.stderr
    assert "| GET 1 KB, 3 clients |" in done.stdout


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_interrupted_upload_leaves_nothing(server, faults, number):
    has_arrived = threading.Event()
    faults.arm(holding(has_arrived, faults.released), method="PUT", target="partNumber=3")
    line = command("multipart", "--peer", f"mine={faults.endpoint},{KEYS}")
    with subprocess.Popen(line, stderr=subprocess.PIPE, text=True) as process:
        assert has_arrived.wait(PATIENCE)
        process.send_signal(number)
        _, errors = process.communicate(timeout=PATIENCE)
    assert process.returncode == 1
    assert "interrupted" in errors
    assert_only_the_users_data(server)


@both_programs
@pytest.mark.parametrize(
    ("keys", "code"),
    [(f"{FIRST.access_key},wrong", "SignatureDoesNotMatch"), ("unknown,wrong", "InvalidAccessKeyId")],
)
def test_wrong_keys_are_reported_with_the_error_code(name, server, keys, code):
    done = run(name, "--peer", f"mine={server.url},{keys}")
    assert done.returncode == 1
    assert code in done.stderr


@both_programs
def test_unreachable_endpoint_is_reported_with_its_url(name):
    with closed_port() as port:
        done = run(name, "--peer", f"mine=http://127.0.0.1:{port},{KEYS}")
    assert done.returncode == 1
    assert f"no server answers at http://127.0.0.1:{port}" in done.stderr


@pytest.mark.parametrize(
    ("name", "options", "message"),
    [
        ("latency", ["--clients", "0"], "--clients"),
        ("latency", ["--seconds", "nan"], "--seconds"),
        ("latency", ["--rounds", "0"], "--rounds"),
        ("latency", ["--servers"], "no server to measure"),
        ("latency", ["--directory", "missing"], "--directory"),
        ("latency", ["--output", os.devnull], "--output"),
        ("latency", ["--peer", "mine=http://127.0.0.1:0,only-a-secret"], "NAME=URL"),
        ("latency", ["--peer", "mine=127.0.0.1:0"], "http://HOST"),
        ("latency", ["--peer", "mine=http://127.0.0.1:99999"], "http://HOST"),
        ("latency", ["--peer", "a/b=http://127.0.0.1:0"], "NAME must"),
        ("multipart", ["--part", "4"], "--part"),
        ("multipart", ["--size", "50005"], "10,001 parts"),
        ("multipart", ["--clients", "4"], "--clients"),
    ],
)
def test_bad_argument_is_named(name, options, message):
    done = run(name, *options)
    assert done.returncode != 0
    assert message in done.stderr.splitlines()[-1]
    assert "only-a-secret" not in done.stderr
