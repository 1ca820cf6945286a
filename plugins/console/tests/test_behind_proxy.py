"""The console behind a reverse proxy that ends HTTPS."""

import asyncio
from collections.abc import AsyncIterator, Iterator

import httpx
import pytest
from bleepstore.app import create_app
from bleepstore.settings import Settings
from bleepstore_console.guards import Guards
from bleepstore_console.own_server import own_server
from bleepstore_console.signing_in.sessions import MAX_FAILURES
from starlette.responses import PlainTextResponse

from tests.support.accounts import FIRST, SECOND
from tests.support.server import ServerProcess

PUBLIC = "https://console.example.com"
KEYS = {"access_key": FIRST.access_key, "secret_key": FIRST.secret_key}


@pytest.fixture(scope="module")
def proxied(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    """A server that trusts a proxy at 127.0.0.1."""
    settings = {"server": {"trusted_proxies": ["127.0.0.1"]}, "console": {"public_url": PUBLIC}}
    server = ServerProcess(tmp_path_factory.mktemp("proxied"), settings=settings, forked=False)
    try:
        yield server.start()
    finally:
        server.kill()


def post(server: ServerProcess, keys: dict[str, str], visitor: str, proxy: str) -> httpx.Response:
    """Sign in. ``proxy``: the address from which the request comes."""
    transport = httpx.HTTPTransport(local_address=proxy)
    headers = {"Host": "console.example.com", "Origin": PUBLIC, "X-Forwarded-For": visitor}
    with httpx.Client(transport=transport, base_url=server.console, headers=headers) as client:
        return client.post("/sign-in", data=keys)


def test_wrong_sign_ins_delay_only_the_visitor_who_sent_them(proxied):
    wrong = {**KEYS, "secret_key": "wrong"}
    replies = [post(proxied, wrong, "192.0.2.1", "127.0.0.1") for _ in range(MAX_FAILURES + 1)]
    assert [reply.status_code for reply in replies] == [403] * MAX_FAILURES + [429]
    assert post(proxied, KEYS, "192.0.2.2", "127.0.0.1").status_code == 303


@pytest.mark.full
def test_wrong_sign_ins_do_not_delay_another_key_of_the_same_address(proxied):
    wrong = {"access_key": SECOND.access_key, "secret_key": "wrong"}
    replies = [post(proxied, wrong, "192.0.2.4", "127.0.0.1") for _ in range(MAX_FAILURES + 1)]
    assert replies[-1].status_code == 429
    assert post(proxied, KEYS, "192.0.2.4", "127.0.0.1").status_code == 303


def test_forged_addresses_do_not_help_against_the_delay(proxied):
    wrong = {**KEYS, "secret_key": "wrong"}
    replies = [post(proxied, wrong, f"192.0.2.{10 + n}", "127.0.0.9") for n in range(MAX_FAILURES + 1)]
    assert replies[-1].status_code == 429


@pytest.mark.full
def test_wrong_sign_ins_at_the_same_time_are_limited_too(tmp_path):
    count = 2 * MAX_FAILURES
    url = "http://127.0.0.1:9001"

    async def sign_in() -> list[int]:
        waiting = []
        all_wait = asyncio.Event()

        async def body() -> AsyncIterator[bytes]:
            waiting.append(1)
            if len(waiting) == count:
                all_wait.set()
            await all_wait.wait()
            yield b"access_key=no&secret_key=no"

        app = create_app(Settings(), data=tmp_path)
        async with app.lifespan():
            transport = httpx.ASGITransport(own_server(app.services))
            headers = {"origin": url, "content-type": "application/x-www-form-urlencoded"}
            async with httpx.AsyncClient(transport=transport, base_url=url, headers=headers) as client:
                replies = await asyncio.gather(
                    *(client.post("/sign-in", content=body()) for _ in range(count))
                )
        return sorted(reply.status_code for reply in replies)

    assert asyncio.run(sign_in()) == [403] * MAX_FAILURES + [429] * MAX_FAILURES


@pytest.mark.full
def test_right_sign_ins_are_not_counted(proxied):
    replies = [post(proxied, KEYS, "192.0.2.5", "127.0.0.1") for _ in range(2 * MAX_FAILURES)]
    assert {reply.status_code for reply in replies} == {303}


def test_cookie_is_only_for_https_if_the_browser_uses_it(proxied):
    cookie = post(proxied, KEYS, "192.0.2.3", "127.0.0.1").headers["set-cookie"]
    assert "Secure" in cookie.split("; ")


@pytest.mark.parametrize(
    ("public_url", "status"),
    [
        ("https://Console.Example.com:443/", 200),
        ("https://console.example.com", 200),
        ("https://console.example.com:8443", 403),
        ("http://console.example.com", 403),
        (None, 403),
    ],
)
def test_write_is_accepted_from_the_public_url_if_the_proxy_changes_the_host(public_url, status):
    async def write() -> int:
        guarded = Guards(PlainTextResponse("done"), (), public_url)
        async with httpx.AsyncClient(transport=httpx.ASGITransport(guarded)) as client:
            reply = await client.post("http://127.0.0.1:9001/", headers={"Origin": PUBLIC})
        return reply.status_code

    assert asyncio.run(write()) == status


@pytest.mark.parametrize(("site", "status"), [("same-origin", 200), ("same-site", 403)])
def test_page_of_another_port_cannot_write_if_the_proxy_removes_the_port_from_the_host(site, status):
    headers = {"Host": "console.example.com", "Origin": PUBLIC, "Sec-Fetch-Site": site}

    async def write() -> int:
        guarded = Guards(PlainTextResponse("done"), (), f"{PUBLIC}:9001")
        async with httpx.AsyncClient(transport=httpx.ASGITransport(guarded)) as client:
            return (await client.post("http://127.0.0.1:9001/", headers=headers)).status_code

    assert asyncio.run(write()) == status


@pytest.mark.parametrize("header", ["via", "x-forwarded-host", "x-forwarded-for"])
def test_default_keys_do_not_work_through_a_proxy(tmp_path, header):
    async def sign_in() -> list[int]:
        app = create_app(Settings(), data=tmp_path)
        async with app.lifespan():
            transport = httpx.ASGITransport(own_server(app.services))
            url = "http://127.0.0.1:9001"
            async with httpx.AsyncClient(
                transport=transport, base_url=url, headers={"origin": url}
            ) as client:
                replies = [
                    await client.post("/sign-in", data={"default": "yes"}, headers=headers)
                    for headers in ({}, {header: "192.0.2.1"})
                ]
        return [reply.status_code for reply in replies]

    assert asyncio.run(sign_in()) == [303, 403]


@pytest.mark.parametrize("form", [{"default": "yes"}, KEYS], ids=["one click", "typed"])
def test_configured_default_keys_sign_in_only_from_private_networks(proxied, form):
    def status_with(*forwarded: tuple[str, str]) -> int:
        headers = [("Origin", proxied.console), *forwarded]
        return httpx.post(f"{proxied.console}/sign-in", data=form, headers=headers).status_code

    private = ("X-Forwarded-For", "10.0.0.1")
    assert status_with(private) == 303
    assert status_with(("X-Forwarded-For", "8.8.8.8")) == 403
    assert status_with(private, ("X-Forwarded-For", "8.8.8.8")) == 403
    assert status_with(private, ("CF-Connecting-IP", "8.8.8.8")) == 403
    assert status_with(("X-Forwarded-Host", "console.example.com")) == 403


def test_address_that_the_proxy_adds_in_a_second_header_line_counts(proxied):
    def sign_in(forged_address: str) -> httpx.Response:
        forwarded = [("X-Forwarded-For", forged_address), ("X-Forwarded-For", "192.0.2.99")]
        wrong = {**KEYS, "secret_key": "wrong"}
        headers = [("Origin", proxied.console), *forwarded]
        return httpx.post(f"{proxied.console}/sign-in", data=wrong, headers=headers)

    replies = [sign_in(f"10.0.0.{n}") for n in range(MAX_FAILURES + 1)]
    assert replies[-1].status_code == 429


@pytest.mark.parametrize(("address", "is_offered"), [("10.0.0.1", True), ("8.8.8.8", False)])
def test_one_click_sign_in_is_offered_only_to_private_networks(proxied, address, is_offered):
    page = httpx.get(f"{proxied.console}/sign-in", headers={"X-Forwarded-For": address})
    assert ("Open the console" in page.text) == is_offered
