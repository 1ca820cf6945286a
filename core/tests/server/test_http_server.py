"""The S3 port of a server process: the headers of all replies."""

import contextlib
import http.client
import re
import time

from bleepstore.http.dates import parse_http_date


def headers_of_reply(port: int) -> http.client.HTTPMessage:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", "/")
        with connection.getresponse() as reply:
            return reply.headers


def console_port(banner: str) -> int:
    return int(re.findall(r"console +http://127\.0\.0\.1:(\d+)", banner)[0])


def test_date_header_follows_the_clock_on_both_ports(launch):
    server = launch("data", "--console-address", "127.0.0.1:0").ready()
    ports = {server.port: "BleepStore", console_port(server.out): None}
    assert {port: headers_of_reply(port)["Server"] for port in ports} == ports
    assert [len(headers_of_reply(port).get_all("Date")) for port in ports] == [1, 1]
    assert headers_of_reply(server.port).get_all("Server") == ["BleepStore"]
    start = time.time() * 1000

    def are_renewed() -> bool:
        dates = [parse_http_date(headers_of_reply(port)["Date"]) for port in ports]
        return all(start < date <= time.time() * 1000 for date in dates)

    server.wait_with_output(are_renewed, "later date")
    assert server.end() == 0
    assert "uvicorn" not in server.out + server.err
