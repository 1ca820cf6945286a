"""What a second run acquits, and what it never does: both runs are real ones, of tests that fail once."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.repository import ROOT

pytestmark = pytest.mark.full

TESTS = '''
import errno, http.client, http.server, socket, subprocess, threading, time
from pathlib import Path

import pytest

PASSES = Path(__file__).with_name("passes")

def once(name, fail):
    """Fail, and pass when asked again."""
    mark = PASSES.with_name(name)
    if not mark.exists():
        mark.touch()
        fail()

def ask(status):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(status)
            self.end_headers()
        def log_message(self, *_):
            pass
    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.handle_request)
        thread.start()
        client = http.client.HTTPConnection(*server.server_address)
        client.request("GET", "/")
        client.getresponse().read()
        client.close()
        thread.join()

def time_out(said=""):
    raise TimeoutError(said)

def test_timeout():
    once("timeout", time_out)

def test_deadline():
    def wait():
        end = time.monotonic() - 1
        assert time.monotonic() < end, "no banner"
    once("deadline", wait)

def test_program():
    once("program", lambda: subprocess.run(["sleep", "100"], timeout=0.01))

def test_port():
    def take():
        with socket.create_server(("127.0.0.1", 0)) as one:
            socket.create_server(one.getsockname())
    once("port", take)

@pytest.mark.filterwarnings("error")
def test_left_open():
    once("left", socket.socket)

@pytest.mark.filterwarnings("error")
def test_left_open_beside_an_expected_error():
    ask(500)
    print("InternalError")
    once("expected", socket.socket)

@pytest.mark.filterwarnings("error")
def test_left_open_and_wrong_bytes():
    def fail():
        socket.socket()
        assert b"one" == b"two"
    once("both", fail)

def test_left_open_and_late_after_an_error():
    def fail():
        ask(503)
        warning = pytest.PytestUnraisableExceptionWarning()
        warning.__cause__ = ResourceWarning()
        raise ExceptionGroup("two failures", [warning, TimeoutError()])
    once("group", fail)

def test_wrong_bytes():
    def compare():
        assert b"one" == b"two"
    once("bytes", compare)

def test_error_of_the_server():
    def fail():
        ask(503)
        time_out()
    once("error", fail)

def test_traceback_in_a_log(tmp_path):
    def fail():
        (tmp_path / "server").mkdir()
        (tmp_path / "server/log").write_text("Traceback (most recent call last):")
        time_out()
    once("traceback", fail)

@pytest.fixture
def checked():
    yield
    def check():
        assert "a lost write" == ""
    once("teardown", check)

def test_late_and_wrong_afterwards(checked):
    once("late", time_out)

def test_always():
    time_out()

def test_good():
    ask(200)

def test_without_a_tool():
    pytest.skip("nginx is missing")

@pytest.mark.skipif(True, reason="only Linux has /proc")
def test_of_linux():
    pass

@pytest.mark.xfail
def test_known_failure():
    assert False

def test_timeout_then_skip():
    once("skip", time_out)
    pytest.skip("only Linux has /proc")
'''
ACQUITTED = ("timeout", "deadline", "program", "port", "left_open")


@pytest.fixture
def run(tmp_path: Path):
    """``run(NAME, ...)``: the exit code and the lines of `again.py` for these tests."""
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = -q -p no:cacheprovider\n")
    (tmp_path / "test_it.py").write_text(TESTS)

    def run(*names: str, options: tuple[str, ...] = (), skips: str = "") -> tuple[int, list[str]]:
        chosen = [f"test_it.py::test_{name}" for name in names]
        command = [sys.executable, "-m", "tests.support.runs.again", *options, *chosen]
        environ = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}  # it takes as long as all the rest
        environ |= {"UNLISTED_SKIPS": skips, "PYTHONPATH": str(ROOT)}
        done = subprocess.run(command, cwd=tmp_path, env=environ, capture_output=True, text=True)
        return done.returncode, [
            line for line in done.stdout.splitlines() if re.search(r"test_\w+\.py:[: ]", line)
        ]

    return run


@pytest.mark.parametrize("options", [(), ("-p", "xdist", "-n", "2")], ids=["one process", "two processes"])
def test_timeouts_taken_ports_and_sockets_left_open_that_pass_again_are_flaky(
    run, options: tuple[str, ...]
) -> None:
    code, lines = run(*ACQUITTED, "good", options=options)
    assert code == 0
    assert sorted(line for line in lines if not line.startswith("FAILED")) == sorted(
        f"flaky: test_it.py::test_{name}" for name in ACQUITTED
    )


def test_wrong_results_fail_even_if_they_pass_again(run) -> None:
    wrong = ("wrong_bytes", "error_of_the_server", "traceback_in_a_log", "late_and_wrong_afterwards")
    code, lines = run(*wrong, "timeout")
    assert code == 1
    excused = "failed, and passing once more is no excuse"
    assert [line for line in lines if not line.startswith(("FAILED", "ERROR"))] == [
        *(f"{excused}: test_it.py::test_{name}" for name in wrong),
        "flaky: test_it.py::test_timeout",
    ]


def test_socket_left_open_is_flaky_in_a_test_that_expects_a_server_error(run) -> None:
    code, lines = run("left_open_beside_an_expected_error")
    assert code == 0
    assert lines[-1] == "flaky: test_it.py::test_left_open_beside_an_expected_error"


@pytest.mark.parametrize("name", ["left_open_and_wrong_bytes", "left_open_and_late_after_an_error"])
def test_socket_left_open_excuses_no_other_failure(run, name: str) -> None:
    code, lines = run(name)
    assert code == 1
    assert lines[-1] == f"failed, and passing once more is no excuse: test_it.py::test_{name}"


def test_test_that_times_out_twice_has_failed(run) -> None:
    code, lines = run("always", "good")
    assert code == 1
    assert lines[-1] == "failed twice: test_it.py::test_always"


@pytest.mark.ci
def test_collection_errors_are_not_run_again(run) -> None:
    code, lines = run("nowhere")
    assert code not in (0, 1)
    assert not any(line.startswith("flaky") for line in lines)


@pytest.mark.ci
def test_listed_skips_and_expected_failures_pass(run) -> None:
    assert run("of_linux", "known_failure", "good") == (0, [])


@pytest.mark.parametrize(("skips", "expected"), [("", 1), ("print", 0)])
def test_unlisted_skip_is_printed_and_fails_by_default(run, skips: str, expected: int) -> None:
    line = "unlisted skip: test_it.py::test_without_a_tool: nginx is missing"
    assert run("without_a_tool", "of_linux", skips=skips) == (expected, [line])


def test_skipped_module_fails_also_with_two_processes_and_a_flaky_test(run, tmp_path: Path) -> None:
    (tmp_path / "test_other.py").write_text("import pytest\npytest.importorskip('absent', reason='absent')")
    code, lines = run("timeout", options=("-p", "xdist", "-n", "2", "test_other.py"))
    assert code == 1
    assert lines[-2:] == ["unlisted skip: test_other.py: absent", "flaky: test_it.py::test_timeout"]


def test_failed_test_that_is_skipped_in_the_second_run_has_failed(run) -> None:
    code, lines = run("timeout_then_skip")
    assert code == 1
    assert lines[-1] == "failed twice: test_it.py::test_timeout_then_skip"
