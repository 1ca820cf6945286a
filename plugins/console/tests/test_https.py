"""The console of a server with a certificate."""

import socket
import ssl
from urllib.parse import urlsplit

import httpx

from tests.support.certificates import Authority
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE


def test_plain_http_is_redirected_to_https_on_the_same_port(tmp_path):
    issued = Authority.issue(tmp_path)
    tls = {"certificate": str(issued.certificate), "key": str(issued.key)}
    server = ServerProcess(tmp_path, settings={"server": {"tls": tls}})
    trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    trusting.check_hostname = False
    trusting.verify_mode = ssl.CERT_NONE
    try:
        url = urlsplit(server.start().console)
        plain = f"http://{url.netloc}"
        address = (url.hostname, url.port)
        socket.create_connection(address, PATIENCE).close()
        with (
            socket.create_connection(address, PATIENCE),  # it stays silent
            socket.create_connection(address, PATIENCE) as broken,
            httpx.Client(verify=trusting, trust_env=False, timeout=PATIENCE) as browser,
        ):
            broken.sendall(b"\x16 is not a handshake")
            reply = browser.get(f"{plain}/buckets/a%20b?prefix=c%2F")
            assert reply.status_code == 307
            assert reply.headers["location"] == f"https://{url.netloc}/buckets/a%20b?prefix=c%2F"
            assert browser.get(plain, follow_redirects=True).status_code == 200
            for refusal in (
                browser.post(f"{plain}/sign-in", data={"secret_key": "secret"}),
                browser.get(plain, headers={"x-forwarded-proto": "https"}),
                browser.get(plain, headers={"host": "a@b"}),
            ):
                assert refusal.status_code == 400
                assert "https://" in refusal.text
            assert server.stop() == 0
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()
