"""The S3 port of a server process: its imports, and the headers of all replies."""

import contextlib
import http.client
import re
import sys
import time

import pytest
from bleepstore.http.dates import parse_http_date

NEW_PROCESS = (sys.executable, "-c", "import os, sys; os.execv(sys.argv[1], sys.argv[1:])")
"""Runs the command in its arguments. A forked server would inherit imported modules."""


def headers_of_reply(port: int) -> http.client.HTTPMessage:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", "/")
        with connection.getresponse() as reply:
            return reply.headers


def imported_packages(log: str) -> set[str]:
    return set(re.findall(r"^import time:.*\| +(\w+)", log, re.MULTILINE))


def console_port(banner: str) -> int:
    return int(re.findall(r"console +http://127\.0\.0\.1:(\d+)", banner)[0])


@pytest.mark.ci
def test_uvicorn_is_imported_only_for_the_first_visitor_of_the_console(launch):
    environ = {"PYTHONPROFILEIMPORTTIME": "1"}
    server = launch("data", "--console-address", "127.0.0.1:0", through=NEW_PROCESS, environ=environ).ready()
    headers_of_reply(server.port)
    assert "httptools" in imported_packages(server.err)
    assert not imported_packages(server.err) & {"uvicorn", "click", "multiprocessing"}
    headers_of_reply(console_port(server.out))
    assert "uvicorn" in imported_packages(server.err)


@pytest.mark.ci
def test_date_header_follows_the_clock_on_both_ports(launch):
    server = launch("data", "--console-address", "127.0.0.1:0").ready()
    ports = {server.port: "BleepStore", console_port(server.out): None}
    assert {port: headers_of_reply(port)["Server"] for port in ports} == ports
    start = time.time() * 1000

    def are_renewed() -> bool:
        dates = [parse_http_date(headers_of_reply(port)["Date"]) for port in ports]
        return all(start < date <= time.time() * 1000 for date in dates)

    server.wait_with_output(are_renewed, "later date")
