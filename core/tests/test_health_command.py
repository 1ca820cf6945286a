"""``bleepstore health`` exits with 0 or 1, whatever answers at the address."""

import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from bleepstore.cli.main import main

from tests.support.emulators.faulty_http import closed_port


class Probed(BaseHTTPRequestHandler):
    status = 200

    def do_GET(self) -> None:
        self.send_response(self.status if self.path == "/_bleepstore/health/ready" else 404)
        self.end_headers()
        self.wfile.write(b"the disk is read-only")

    def log_message(self, *_: object) -> None:
        pass


class QuietServer(HTTPServer):
    def handle_error(self, *_: object) -> None:
        """A client that expects TLS resets its connection, and the tests count the lines on stderr."""


@pytest.fixture
def port() -> Iterator[int]:
    with QuietServer(("127.0.0.1", 0), Probed) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server.server_port
        server.shutdown()
        thread.join()


def test_health_reports_the_state_of_the_server(port, monkeypatch, capsys):
    assert main(["health", f"http://127.0.0.1:{port}/"]) == 0
    monkeypatch.setenv("BLEEPSTORE_SERVER_PORT", str(port))
    assert main(["health"]) == 0
    monkeypatch.setattr(Probed, "status", 503)
    assert main(["health"]) == 1
    assert "the disk is read-only" in capsys.readouterr().err


def test_health_exits_with_1_without_a_server(port, capsys):
    assert main(["health", f"https://127.0.0.1:{port}"]) == 1
    error = capsys.readouterr().err
    assert "not ready: " in error
    assert "use http://" in error
    with closed_port() as unused:
        url = f"http://127.0.0.1:{unused}"
        assert main(["health", url]) == 1
        assert main(["admin", "usage", "--endpoint", url]) == 2
    health, admin = capsys.readouterr().err.splitlines()
    assert health.startswith(f"bleepstore: {url}: not ready: ")
    assert "no server" in health
    assert "start it" not in health
    assert admin.startswith(f"bleepstore: {url} does not answer: ")
    assert "no server" in admin
    assert "start it" in admin


def test_health_waits_for_files_and_stops_if_waiting_does_not_help(monkeypatch, capsys):
    fetching = (False, "this node still fetches its files")
    replies = [fetching, (True, '{"files": "complete"}'), fetching, (True, '{"files": "incomplete"}')]
    monkeypatch.setattr("bleepstore.cli.health.POLL_INTERVAL", 0)
    monkeypatch.setattr("bleepstore.cli.health._ask", lambda *_: replies.pop(0))
    assert [main(["health", "http://127.0.0.1:1", "--files", "--wait", "1h"]) for _ in range(2)] == [0, 1]
    assert "waiting will not help" in capsys.readouterr().err


def test_health_takes_the_option_endpoint(port, capsys):
    url = f"http://127.0.0.1:{port}"
    assert main(["health", "--endpoint", url]) == 0
    assert capsys.readouterr() == (f"{url}: ready\n", "")
    assert main(["health", f"{url}/other", "--endpoint", url]) == 2
    assert "specify only one address" in capsys.readouterr().err


def test_health_needs_no_secret_of_the_configuration(port, tmp_path, monkeypatch):
    config = tmp_path / "server.yaml"
    config.write_text("auth: {access_key: team, secret_key: '${SECRET}'}\nserver: {port: '${PORT}'}\n")
    monkeypatch.setenv("BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE", str(tmp_path / "missing"))
    assert main(["health", "--config", str(config)]) == 2
    monkeypatch.setenv("PORT", str(port))
    assert main(["health", "--config", str(config)]) == 0


def test_health_does_not_print_a_password_in_the_endpoint_variable(port, monkeypatch, capsys):
    monkeypatch.setenv("BLEEPSTORE_SERVER_PORT", str(port))
    monkeypatch.setenv("AWS_ENDPOINT_URL", f"https://me:hunter2@127.0.0.1:{port}")
    assert main(["health"]) == 2
    assert "hunter2" not in capsys.readouterr().err


def test_health_in_the_container_of_a_server_ignores_the_endpoint_variable(port, monkeypatch):
    monkeypatch.setattr("bleepstore.cli.chosen_server.announced_url", lambda: f"http://127.0.0.1:{port}")
    with closed_port() as unused:
        monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{unused}")
        assert main(["health"]) == 0


def test_health_waits_for_a_server_of_the_container_that_starts_later(monkeypatch):
    url = "http://127.0.0.1:1"
    addresses = iter([None, url])
    monkeypatch.setattr("bleepstore.cli.health.POLL_INTERVAL", 0)
    monkeypatch.setattr("bleepstore.cli.chosen_server.announced_url", lambda: next(addresses))
    monkeypatch.setattr("bleepstore.cli.health._ask", lambda _, probe, *more: (probe.startswith(url), ""))
    assert main(["health", "--wait", "1m"]) == 0


def test_node_that_does_not_report_its_files_does_not_pass_the_check_for_them(monkeypatch):
    """A proxy can drop the query."""
    monkeypatch.setattr("bleepstore.cli.health._ask", lambda *_: (True, '{"status": "ready"}'))
    assert main(["health", "http://127.0.0.1:1", "--files"]) == 1


@pytest.mark.parametrize(
    ("is_announced", "status", "code"), [(False, 404, 1), (True, 404, 0), (True, 503, 1)]
)
def test_only_the_server_of_the_container_may_lack_the_health_check(
    port, monkeypatch, is_announced, status, code
):
    url = f"http://127.0.0.1:{port}"
    monkeypatch.setattr("bleepstore.cli.chosen_server.announced_url", lambda: url)
    monkeypatch.setattr("bleepstore.cli.health.announced_url", lambda: url)
    monkeypatch.setattr(Probed, "status", status)
    assert main(["health"] if is_announced else ["health", url]) == code
