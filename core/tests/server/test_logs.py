"""The log as text and JSON, with blocked readers and several processes."""

import json
import logging
import os
import re
import subprocess
import sys
import time
from datetime import datetime
from pathlib import Path
from urllib.request import urlopen

import pytest
from bleepstore.server import logs

from tests.support.repository import ROOT, core_sources


@pytest.fixture(autouse=True)
def restored():
    root = logging.getLogger()
    ours = logging.getLogger("bleepstore")
    before = (root.level, root.handlers[:], ours.level)
    yield
    root.setLevel(before[0])
    root.handlers[:] = before[1]
    ours.setLevel(before[2])


def test_json_line_contains_the_traceback(capsys):
    logs.configure(json_lines=True)
    try:
        raise ValueError("two\nlines")
    except ValueError:
        logging.getLogger("bleepstore.x").exception("it is %s", "broken")
    (line,) = capsys.readouterr().err.splitlines()
    record = json.loads(line)
    assert record["level"] == "error"
    assert record["logger"] == "bleepstore.x"
    assert record["message"] == "it is broken"
    assert "ValueError: two\nlines" in record["exception"]


def test_libraries_log_only_warnings(capsys):
    logs.configure(json_lines=False)
    logging.getLogger("library").info("chatter")
    logging.getLogger("bleepstore").info("news")
    logging.getLogger("library").warning("trouble")
    lines = capsys.readouterr().err.splitlines()
    assert [line.split(" ", 2)[2] for line in lines] == ["INFO bleepstore: news", "WARNING library: trouble"]


def test_warnings_of_the_form_parser_are_not_logged(capsys):
    logs.configure(json_lines=False)
    logging.getLogger("python_multipart.multipart").warning("Expected boundary character 45, got 97")
    assert capsys.readouterr().err == ""


def test_json_line_can_contain_lone_surrogates():
    line = logs.JsonLines().format(
        logging.LogRecord("bleepstore", logging.INFO, "", 0, "key %s", ("\udcff\n",), None)
    )
    assert json.loads(line)["message"] == "key \udcff\n"
    line.encode(sys.stderr.encoding, sys.stderr.errors or "backslashreplace")


def test_control_characters_in_a_message_are_escaped(capsys):
    logs.configure(json_lines=False)
    key = "a\nERROR bleepstore: forged\r\x1b[2J\x85\u2028\u202e\udcffé"
    logging.getLogger("bleepstore").warning("the blob of %s is missing", key)
    (line,) = capsys.readouterr().err.splitlines()
    shown = "a\\nERROR bleepstore: forged\\r\\x1b[2J\\x85\\u2028\\u202e\\udcffé"
    assert line.endswith(f"WARNING bleepstore: the blob of {shown} is missing")


def test_traceback_is_indented_and_escaped(capsys):
    logs.configure(json_lines=False)
    try:
        raise ValueError("a\nERROR bleepstore: forged\x1b[2J")
    except ValueError:
        logging.getLogger("bleepstore").exception("a request failed")
    first, *others = capsys.readouterr().err.splitlines()
    assert first.endswith("ERROR bleepstore: a request failed")
    assert others[-2:] == ["  ValueError: a", "  ERROR bleepstore: forged\\x1b[2J"]
    assert all(line.startswith("  ") for line in others)


def test_json_line_escapes_unprintable_characters(capsys):
    logs.configure(json_lines=True)
    key = "\x7f\x9b2J\u202e\U000e0001é"
    logging.getLogger("bleepstore").warning("%s", key)
    line = capsys.readouterr().err.rstrip("\n")
    assert line.isprintable()
    assert json.loads(line)["message"] == key


def test_time_has_its_offset_from_utc(capsys, monkeypatch):
    monkeypatch.setenv("TZ", "Asia/Kolkata")
    time.tzset()
    try:
        logs.configure(json_lines=False)
        before = int(time.time())
        logging.getLogger("bleepstore").warning("a")
        text = " ".join(capsys.readouterr().err.split(" ")[:2])
    finally:
        monkeypatch.undo()
        time.tzset()
    assert text.endswith("+05:30")
    assert before <= datetime.fromisoformat(text).timestamp() <= time.time()


# --- readers that stall ---------------------------------------------------------------------------------


def start(*arguments: int) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, str(Path(__file__).with_name("log_writers.py")), *map(str, arguments)],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


def test_blocked_stderr_drops_and_counts_lines_instead_of_waiting():
    with start(1, 1, 5000, 100) as process:
        assert process.stdout.readline() == "done\n"
        *lines, last = process.stderr.read().splitlines()
        assert process.wait() == 0
    dropped = re.search(r"WARNING bleepstore.server: (\d+) lines were dropped", last)
    assert len(lines) + int(dropped[1]) == 5000
    numbers = [int(re.search(r"-(\d+) x+\.$", line)[1]) for line in lines]
    assert numbers[:100] == list(range(100))
    assert numbers == sorted(set(numbers)), "in order, and none of them twice"


def test_queued_lines_are_written_at_exit():
    with start(1, 1, 500, 10) as process:
        _, log = process.communicate()
    assert len(log.splitlines()) == 500
    assert "499 x" in log


def test_lines_of_threads_and_processes_do_not_interleave():
    with start(3, 2, 50, 10_000) as process:
        _, log = process.communicate()
    lines = log.splitlines()
    assert len(lines) == 3 * 2 * 50
    assert all(re.fullmatch(r"\S+ \S+ INFO bleepstore.test: [\d-]+ x{10000}\.", line) for line in lines)


FLOOD = """
    @hookimpl
    def bleepstore_routes(self, context, services):
        from starlette.responses import PlainTextResponse
        from starlette.routing import Route

        async def flood(request):
            for _ in range(2000):
                context.log.warning("x" * 1000)
            return PlainTextResponse("flooded")

        return [Route("/_bleepstore/flood", flood)]
"""


@pytest.mark.full
def test_server_answers_while_its_stderr_is_blocked(distribution, tmp_path):
    folder = distribution("flood", FLOOD)
    command = [sys.executable, "-m", "bleepstore", "serve", str(tmp_path / "data"), "--port", "0"]
    environ = {**os.environ, "PYTHONPATH": str(folder)}
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environ
    ) as server:
        banner = iter(server.stdout.readline, "Press Ctrl-C to stop.\n")
        (port,) = (line.rsplit(":", 1)[1].strip() for line in banner if "endpoint " in line)
        for path in ("flood", "health/live", "health/ready"):
            with urlopen(f"http://127.0.0.1:{port}/_bleepstore/{path}", timeout=120) as reply:
                assert reply.status == 200
        for line in server.stderr:
            if "lines were dropped" in line:
                break
        server.terminate()
        assert server.wait(120) == 0


def test_documentation_lists_all_loggers():
    page = ROOT / "docs/operate/logs-and-metrics.md"
    code = "".join(file.read_text() for file in core_sources())
    assert "getLogger(__name__)" not in code, "the name of a logger must stay if its module moves"
    names = set(re.findall(r'getLogger\("(bleepstore[.\w]*)"\)', code))
    assert "bleepstore.server" in names
    assert names - set(re.findall(r"`([^`]*)`", page.read_text())) == set()
