"""``bleepstore conformance``: what it says of servers that are absent, poor, wrong, silent or gone."""

from __future__ import annotations

import io
import json
import os
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore_testing.kits.s3 import areas
from bleepstore_testing.kits.s3.areas import AREAS
from bleepstore_testing.kits.s3.report import FAILED, PASSED, SKIPPED, Report, Result

from tests.support.emulators.faulty_http import closed_port

pytestmark = [pytest.mark.system, pytest.mark.full]  # for minutes

LIST = b"<ListAllMyBucketsResult><Buckets/><Owner><ID>o</ID></Owner></ListAllMyBucketsResult>"
MISSING = b"<Error><Code>NotImplemented</Code><Message>No.</Message></Error>"

Answer = Callable[[BaseHTTPRequestHandler], tuple[int, bytes]]


@pytest.fixture
def stub() -> Iterator[Callable[[Answer], str]]:
    """``stub(ANSWER)``: the endpoint of a server that answers so."""
    servers: list[ThreadingHTTPServer] = []

    def start(answer: Answer) -> str:
        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.rfile.read(int(self.headers.get("Content-Length", 0)))
                status, body = answer(self)
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                if self.command != "HEAD":
                    self.wfile.write(body)

            do_PUT = do_POST = do_DELETE = do_HEAD = do_OPTIONS = do_PATCH = do_GET

            def log_message(self, *_: object) -> None: ...

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.daemon_threads = True
        servers.append(server)
        threading.Thread(target=server.serve_forever).start()
        return f"http://127.0.0.1:{server.server_port}"

    yield start
    for server in servers:
        server.shutdown()
        server.server_close()


@pytest.fixture
def conformance(tmp_path: Path) -> Callable[..., tuple[subprocess.CompletedProcess[str], Report | None]]:
    """``conformance(*OPTIONS)``: the command as it is run, and the report of its ``--json``."""
    kept = {k: v for k, v in os.environ.items() if not k.startswith(("BLEEPSTORE_", "AWS_", "PYTEST_"))}
    (tmp_path / "conftest.py").write_text("raise RuntimeError('of the folder, and not the kit's')")

    def run(*options: str) -> tuple[subprocess.CompletedProcess[str], Report | None]:
        file = tmp_path / "report.json"
        done = subprocess.run(
            [sys.executable, "-m", "bleepstore", "conformance", "--json", str(file), *options],
            env={
                **kept,
                "PYTEST_ADDOPTS": "--nonsense",
                "AWS_ACCESS_KEY_ID": "a",
                "AWS_SECRET_ACCESS_KEY": "b",
            },
            cwd=tmp_path,
            capture_output=True,
            text=True,
            timeout=600,
        )
        return done, Report.from_json(json.loads(file.read_text())) if file.exists() else None

    return run


def missing_all_but_a_list(request: BaseHTTPRequestHandler) -> tuple[int, bytes]:
    return (200, LIST) if request.path == "/" and request.command == "GET" else (501, MISSING)


@pytest.mark.ci
def test_every_area_is_listed_and_every_listed_area_is_there() -> None:
    there = {path.stem for path in Path(areas.__file__).parent.glob("*.py")} - {"__init__"}
    assert len(AREAS) == len(set(AREAS))
    assert set(AREAS) == there


@pytest.mark.ci
def test_every_area_is_run_by_this_projects_own_suite() -> None:
    suite = Path(__file__).parents[4] / "tests/e2e"
    code = "".join(path.read_text() for path in suite.glob("test_*.py"))
    assert sorted(re.findall(r"areas\.(\w+) import \*", code)) == sorted(AREAS)


@pytest.mark.ci
@pytest.mark.parametrize("absent", [["boto3"], ["pytest"], ["pytest", "boto3"]])
def test_missing_package_is_one_line_with_the_pip_command(monkeypatch, capsys, absent) -> None:
    for name in absent:
        monkeypatch.setitem(sys.modules, name, None)
    assert main(["conformance", "--endpoint", "http://127.0.0.1:1"]) == 2
    output, error = capsys.readouterr()
    assert output == ""
    (line,) = error.splitlines()
    assert line.startswith("bleepstore: conformance ")
    assert " and ".join(absent) in line
    assert line.endswith(f"pip install {' '.join(absent)}")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("options", "said"),
    [
        ([], "no server specified: use --endpoint URL or set BLEEPSTORE_ENDPOINT"),
        (["--endpoint", "localhost:9000"], "expected http://HOST:PORT or https://HOST"),
        (
            ["--endpoint", "http://127.0.0.1:1", "--access-key", "a"],
            "only one of --access-key and --secret-key is set",
        ),
        (["--endpoint", "http://127.0.0.1:1", "--profile", "nobodys"], "nobodys"),
        (["--endpoint", "http://127.0.0.1:1", "--timeout", "0"], "--timeout 0: must be greater than 0"),
        (
            ["--endpoint", "http://127.0.0.1:1", "--json", "no/where"],
            "--json no/where: the folder no does not exist",
        ),
    ],
)
def test_wrong_option_is_one_line_and_exit_code_2(monkeypatch, capsys, options, said) -> None:
    for name in [name for name in os.environ if name.startswith(("BLEEPSTORE_", "AWS_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "a")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "b")
    assert main(["conformance", *options]) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert err.count("\n") == 1
    assert said in err


@pytest.mark.ci
def test_server_that_does_not_answer_is_one_line_and_exit_code_2(monkeypatch, capsys) -> None:
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "a")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "b")
    with closed_port() as port:
        assert main(["conformance", "--endpoint", f"http://127.0.0.1:{port}"]) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert err.count("\n") == 1
    assert f"http://127.0.0.1:{port} does not answer" in err


@pytest.mark.parametrize("expression", ["nothing_is_called_so", "not (closed"])
def test_an_expression_that_chooses_nothing_is_exit_code_2(conformance, stub, expression) -> None:
    done, report = conformance("--endpoint", stub(missing_all_but_a_list), "-k", expression)
    assert done.returncode == 2
    assert report is None
    assert expression in done.stderr


def test_not_implemented_operations_are_skipped_with_their_reason(conformance, stub) -> None:
    done, report = conformance(
        "--endpoint", stub(missing_all_but_a_list), "-k", "unconfigured and not missing_bucket"
    )
    assert done.returncode == 0
    assert done.stderr == ""
    assert report.total() == {SKIPPED: len(report.results)}
    assert {result.reason for result in report.results} == {"CreateBucket is not implemented"}
    assert f"{len(report.results)}  CreateBucket is not implemented (unconfigured)" in done.stdout


def test_tests_between_accounts_are_skipped_without_a_second_one(conformance, stub) -> None:
    _, report = conformance("--endpoint", stub(missing_all_but_a_list), "-k", "TestAnotherAccount")
    assert any("second account" in (result.reason or "") for result in report.results)


def test_a_wrong_answer_is_a_failure_in_one_line(conformance, stub) -> None:
    def wrong(request: BaseHTTPRequestHandler) -> tuple[int, bytes]:
        return 200, LIST if request.path == "/" else b""

    done, report = conformance("--endpoint", stub(wrong), "-k", "missing_bucket and not unconfigured")
    assert done.returncode == 1
    assert report.total() == {FAILED: len(report.results)}
    lines = [line for line in done.stdout.splitlines() if line.startswith("  buckets::")]
    assert lines[0].startswith("  buckets::test_head_of_a_missing_bucket_is_404_without_a_body: ")
    assert all(result.reason for result in report.results)


def test_run_ends_when_the_server_stops_answering(conformance, stub) -> None:
    gone = threading.Event()

    def silent(request: BaseHTTPRequestHandler) -> tuple[int, bytes]:
        if request.path == "/" and not gone.is_set():
            return 200, LIST
        gone.set()
        request.wfile = io.BytesIO()  # and not the connection, which ends without a word
        return 500, b""

    done, report = conformance("--endpoint", stub(silent), "-k", "ranges")
    assert done.returncode == 1
    assert "does not answer" in report.stopped
    assert report.stopped.endswith("tests were not run")
    assert len(report.results) == 5
    assert {result.outcome for result in report.results} == {FAILED}


def test_ctrl_c_prints_the_results_so_far(stub, tmp_path) -> None:
    asked = threading.Event()

    def answer(request: BaseHTTPRequestHandler) -> tuple[int, bytes]:
        if request.path != "/":
            asked.set()
        return missing_all_but_a_list(request)

    pair = ("--access-key", "a", "--secret-key", "b")
    command = [sys.executable, "-m", "bleepstore", "conformance", "--endpoint", stub(answer), *pair]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert asked.wait(600)
            process.send_signal(signal.SIGINT)
            out, _ = process.communicate(timeout=600)
        finally:
            process.kill()
    assert process.returncode == 130
    assert re.search(
        r"^total\b.*^stopped: interrupted; \d+ tests were not run$", out, re.MULTILINE | re.DOTALL
    )


def test_a_bucket_that_was_made_with_an_error_is_removed(conformance, stub) -> None:
    made: list[str] = []

    def answer(request: BaseHTTPRequestHandler) -> tuple[int, bytes]:
        name = request.path.strip("/").partition("?")[0]
        if request.path == "/":
            entry = "".join(f"<Bucket><Name>{name}</Name></Bucket>" for name in made).encode()
            return 200, LIST.replace(b"<Buckets/>", b"<Buckets>%b</Buckets>" % entry)
        if request.command == "PUT" and "?" not in request.path:
            made.append(name)
            return 500, b""
        if request.command == "DELETE" and "?" not in request.path:
            made.remove(name)
            return 204, b""
        return 200, b"<ListBucketResult/>"

    done, report = conformance("--endpoint", stub(answer), "-k", "unknown_canned_acl")
    assert done.returncode == 1, done.stdout
    assert made == [], done.stdout
    assert report.left_behind == {}


@pytest.mark.ci
def test_foreign_buckets_are_not_written_where_the_server_ignores_the_host(conformance, stub) -> None:
    written = set()

    def answer(request: BaseHTTPRequestHandler) -> tuple[int, bytes]:
        if request.command not in ("GET", "HEAD"):
            written.add(request.path.split("/")[1].partition("?")[0])
        return 200, LIST if request.path == "/" else b""

    conformance("--endpoint", stub(answer), "-k", "virtual_hosts")
    others = {name for name in written if not name.startswith("bleep-kit-")}
    assert len(written) > 5
    assert others <= {"", "_bleepstore"}  # which no bucket can be called


@pytest.mark.ci
def test_a_report_survives_json() -> None:
    results = [Result("ranges", "test_a", PASSED), Result("cors", "test_b[x]", FAILED, "why", 0.5)]
    report = Report("http://e", results, {"b": "BucketNotEmpty"}, "stopped")
    assert Report.from_json(json.loads(json.dumps(report.as_json()))) == report


@pytest.mark.ci
def test_the_server_never_imports_the_kit() -> None:
    program = (
        "import sys; import bleepstore.app.application, bleepstore.server.startup, bleepstore.cli.main\n"
        "bleepstore.cli.main.parser_of(['serve'])\n"
        "print([n for n in sys.modules if n.startswith(('bleepstore.testing', 'pytest', 'boto'))])"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"


def test_not_implemented_operation_fails_in_this_projects_own_suite(stub, tmp_path) -> None:
    kept = {k: v for k, v in os.environ.items() if not k.startswith(("BLEEPSTORE_", "AWS_", "PYTEST_"))}
    suite = Path(__file__).parents[4] / "tests/e2e/test_ranges.py"
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-x", str(suite)],
        env={**kept, "BLEEPSTORE_ENDPOINT": stub(missing_all_but_a_list)},
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=600,
    )
    assert done.returncode == 1, done.stdout
    assert "NotImplemented" in done.stdout
    assert "skipped" not in done.stdout
