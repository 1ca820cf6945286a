"""What other ports of the host can do with the session of the console."""

import httpx
import pytest
from botocore.auth import S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.features.browser.console_sign_in import sign_in
from tests.support.accounts import FIRST, SECOND
from tests.support.relay import Relay
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system


@pytest.fixture
def address(server, request):
    """The console under a host name for which the browser has neither a cookie nor a secret."""
    return server.console.replace("127.0.0.1", f"{request.node.name.replace('_', '-')[:60].strip('-')}.test")


def host_of(address):
    return httpx.URL(address).host


def cookie_of(browser):
    """The header that a server on any port of the page's host gets."""
    return "; ".join(f"{name}={value}" for name, value in browser.cookies().items())


def signed_in_as(browser, address):
    browser.go(f"{address}/")
    return browser.run("return document.querySelector('.leave span')?.textContent ?? null")


def test_server_on_another_port_cannot_use_what_the_browser_sends_it(browser, server, address, elsewhere):
    sign_in(browser, address)
    browser.go(elsewhere.make().replace("127.0.0.1", host_of(address)))
    received = elsewhere.headers[-1]
    assert "bleepstore-console" in received["cookie"]
    assert "authorization" not in received
    replayed = {**received, "host": httpx.URL(address).netloc.decode(), "origin": address}
    with httpx.Client(base_url=server.console, headers=replayed, trust_env=False) as thief:
        assert thief.get("/").headers["location"].startswith("/sign-in")
        assert thief.post("/buckets", data={"name": "stolen"}).headers["location"].startswith("/sign-in")
        thief.post("/sign-out")
    assert signed_in_as(browser, address) == FIRST.access_key


def test_page_in_a_bucket_finds_no_cookie_in_a_signature_error(browser, server, s3, make_bucket, console):
    bucket = make_bucket()
    s3.put_object(Bucket=bucket, Key="page.html", Body=b"<!doctype html>", ContentType="text/html")
    request = AWSRequest("GET", f"{server.url}/", {"cookie": "unknown"})
    S3SigV4QueryAuth(Credentials(FIRST.access_key, "wrong"), "s3", server.region).add_auth(request)
    browser.go(s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "page.html"}))
    error = browser.run("return (await fetch(arguments[0])).text()", request.url)
    assert "cookie:REDACTED" in error
    assert not any(value in error for value in browser.cookies().values())


def test_links_reloads_and_new_tabs_keep_the_session(browser, address, elsewhere, s3, make_bucket):
    bucket = make_bucket()
    s3.put_object(Bucket=bucket, Key="a.txt", Body=b"the content", ContentType="text/plain")
    sign_in(browser, address)
    file = f"{address}/buckets/{bucket}/file?key=a.txt"
    browser.go(elsewhere.make(f'<a href="{file}">link</a>').replace("127.0.0.1", host_of(address)))
    browser.click_until("a", file)
    browser.reload()
    assert browser.run("return document.body.textContent") == "the content"
    browser.go(f"{address}/")
    browser.run("window.tab = open(arguments[0])", f"{address}/buckets/{bucket}")
    browser.wait("return tab.document.body?.textContent.includes('a.txt')")
    browser.run("tab.close()")


def test_link_with_a_password_neither_chooses_nor_removes_the_secret(browser, server, address):
    sign_in(browser, address.replace("//", "//bleepstore-console:chosen@"), to=address)
    headers = {"cookie": cookie_of(browser), "host": httpx.URL(address).netloc.decode()}
    for auth in (None, ("bleepstore-console", "chosen")):
        assert httpx.get(server.console, headers=headers, auth=auth, trust_env=False).status_code == 303
    assert signed_in_as(browser, address) == FIRST.access_key


def test_cookie_that_a_page_plants_does_not_replace_the_session(browser, server, address, elsewhere):
    keys = {"access_key": SECOND.access_key, "secret_key": SECOND.secret_key}
    origin = {"origin": server.console}
    reply = httpx.post(f"{server.console}/sign-in", data=keys, headers=origin, trust_env=False)
    sign_in(browser, address)
    browser.go(elsewhere.make().replace("127.0.0.1", host_of(address)))
    browser.run("document.cookie = `${arguments[0]}; path=/users`", reply.headers["set-cookie"].split(";")[0])
    browser.go(f"{address}/users")
    assert browser.run("return document.querySelector('.leave span').textContent") == FIRST.access_key


def test_two_consoles_on_one_host_keep_their_sessions(browser, server, address):
    relay = Relay(httpx.URL(server.console).port)
    try:
        other = relay.url.replace("127.0.0.1", host_of(address))
        sign_in(browser, address)
        sign_in(browser, other, SECOND)
        assert [signed_in_as(browser, each) for each in (address, other)] == [
            FIRST.access_key,
            SECOND.access_key,
        ]
    finally:
        relay.close()


def test_default_keys_sign_in_with_one_click(browser, tmp_path):
    server = ServerProcess(tmp_path, accounts=(FIRST,), forked=False)
    try:
        address = server.start().console
        browser.go(f"{address}/sign-in")
        browser.click_until("form:first-of-type button", f"{address}/", but=f"{address}/sign-in")
        assert httpx.get(address, headers={"cookie": cookie_of(browser)}, trust_env=False).status_code == 303
        assert signed_in_as(browser, address) == FIRST.access_key
    finally:
        server.kill()
