"""Webhooks: the request, answers that accept or refuse a message, and connections."""

import asyncio
import base64
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from typing import Any

import pytest
from bleepstore.notifications import MessageRefused, Notification
from bleepstore.secret import Secret, SecretUrl
from bleepstore.settings import Duration, TargetSettings
from bleepstore_features.notifications import webhook as webhook_module
from bleepstore_features.notifications.settings import WEBHOOK, WebhookSettings
from bleepstore_features.notifications.targets import TargetFailed, deliver_once
from bleepstore_features.notifications.webhook import Webhook

from tests.support.certificates import Authority
from tests.support.forward_proxy import PASSWORD, forward_proxy
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio
ACCEPTED = b"HTTP/1.1 204 No Content\r\n\r\n"
MESSAGE = Notification(id="1", event="s3:ObjectCreated:Put", bucket="b", key="k", body=b'{"Records": []}')


def settings(consumer: Any, path: str = "/events?key=x", user: str = "", **more: Any) -> WebhookSettings:
    return WebhookSettings(url=SecretUrl(f"http://{user}{consumer.address}{path}"), **more)


async def test_message_is_the_body_of_a_post(consumer):
    webhook = Webhook(settings(consumer, token=Secret("sesam")))
    await webhook.deliver(MESSAGE)
    await webhook.close()
    ((path, headers, body),) = consumer.requests
    assert path == "/events?key=x"
    assert body == MESSAGE.body
    assert headers["content-type"] == "application/json"
    assert headers["authorization"] == "Bearer sesam"


async def test_whole_authorization_header_or_a_user_in_the_url_is_sent(consumer):
    pair = base64.b64encode(b"bob:p@ss").decode()
    for webhook in (
        Webhook(settings(consumer, token=Secret(f"Basic {pair}"))),
        Webhook(settings(consumer, user="bob:p%40ss@")),
    ):
        await webhook.deliver(MESSAGE)
        await webhook.close()
    assert [headers["authorization"] for _, headers, _ in consumer.requests] == [f"Basic {pair}"] * 2


@pytest.mark.parametrize("status", [400, 413, 415, 422])
async def test_status_about_the_message_refuses_it(consumer, status):
    consumer.answers = [(status, b"no such field")]
    webhook = Webhook(settings(consumer))
    with pytest.raises(MessageRefused, match=f"HTTP {status} .*no such field"):
        await webhook.deliver(MESSAGE)
    await webhook.close()


@pytest.mark.parametrize("status", [302, 401, 403, 404, 405, 408, 409, 410, 429, 500, 503])
async def test_other_error_means_that_the_target_does_not_work(consumer, status):
    consumer.answers = [(status, b"")]
    webhook = Webhook(settings(consumer))
    with pytest.raises(ConnectionError, match=f"HTTP {status}"):
        await webhook.deliver(MESSAGE)
    await webhook.close()


async def test_connection_is_kept(consumer):
    webhook = Webhook(settings(consumer))
    for _ in range(3):
        await webhook.deliver(MESSAGE)
    assert consumer.connections == 1
    await webhook.close()


@asynccontextmanager
async def scripted(*replies: bytes | None) -> AsyncIterator[tuple[Webhook, list[bytes]]]:
    """A target that gives these replies, and its requests. ``None`` closes the connection."""
    requests: list[bytes] = []

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                requests.append(await reader.readuntil(MESSAGE.body))
                if (reply := replies[len(requests) - 1]) is None:
                    return
                writer.write(reply)

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        url = SecretUrl(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")
        webhook = Webhook(WebhookSettings(url=url, timeout=Duration(600_000)))
        try:
            yield webhook, requests
        finally:
            await webhook.close()


async def test_message_is_repeated_only_if_the_target_closes_a_used_connection():
    async with scripted(None, ACCEPTED, None, ACCEPTED) as (webhook, requests):
        with pytest.raises(ConnectionError, match="closed the connection"):
            await webhook.deliver(MESSAGE)
        await webhook.deliver(MESSAGE)
        await webhook.deliver(MESSAGE)
    assert len(requests) == 4


async def test_interim_status_does_not_accept_the_message():
    hints = b"HTTP/1.1 103 Early Hints\r\n\r\n"
    busy = b"HTTP/1.1 503 Busy\r\ncontent-length: 0\r\n\r\n"
    async with scripted(hints + busy, hints + ACCEPTED) as (webhook, _):
        with pytest.raises(ConnectionError, match="HTTP 503 Busy"):
            await webhook.deliver(MESSAGE)
        await webhook.deliver(MESSAGE)


async def test_endless_answer_is_cut_and_bare_line_feeds_are_accepted():
    async with scripted(b"HTTP/1.1 500 Oops\n\n" + b"x" * 1000) as (webhook, _):
        with pytest.raises(ConnectionError, match=r"^HTTP 500 Oops: x{200}$"):
            await webhook.deliver(MESSAGE)


async def test_close_interrupts_a_request_without_answer():
    async with scripted(b"") as (webhook, requests), asyncio.timeout(60):
        delivery = asyncio.create_task(webhook.deliver(MESSAGE))
        await async_wait_for(lambda: requests)
        await webhook.close()
        with pytest.raises(TimeoutError):
            await delivery


async def test_silent_target_ends_in_a_timeout():
    with socket.create_server(("127.0.0.1", 0)) as silent:  # accepts connections, and never answers
        url = SecretUrl(f"http://127.0.0.1:{silent.getsockname()[1]}/")
        webhook = Webhook(WebhookSettings(url=url, timeout=Duration(50)))
        with pytest.raises(TimeoutError):
            await webhook.deliver(MESSAGE)
        await webhook.close()


async def test_reason_of_a_failure_contains_no_secret(consumer):
    consumer.answers = [(500, b"wrong: Bearer sesam, /T000/hidden, geheim")]
    options = settings(consumer, "/T000/hidden", user="bob:geheim@", token=Secret("sesam"))
    target = TargetSettings(name="jobs", type="webhook", options=options, spec=WEBHOOK)
    with pytest.raises(TargetFailed) as caught:
        await deliver_once(target, MESSAGE)
    assert str(caught.value) == "HTTP 500 Internal Server Error: wrong: Bearer ***, /***, ***"


async def failure_of(options: WebhookSettings) -> str:
    with pytest.raises(TargetFailed) as caught:
        await deliver_once(
            TargetSettings(name="jobs", type="webhook", options=options, spec=WEBHOOK), MESSAGE
        )
    return str(caught.value)


@pytest.mark.parametrize(
    ("given", "shown"),
    [
        ({"path": "/e"}, "no route /*** for e, v or a/events"),
        ({"path": "/route"}, "no route /e for e, v or a/events"),
        ({"path": "/?v"}, "no route /e for e, *** or a/events"),
        ({"path": "/", "user": "v:e@"}, "no route /*** for ***, *** or a/events"),
        ({"path": "/", "token": Secret("v")}, "no route /e for e, *** or a/events"),
    ],
)
async def test_short_secret_is_hidden_only_as_a_whole_word(consumer, given, shown):
    consumer.answers = [(503, b"no route /e for e, v or a/events")]
    assert await failure_of(settings(consumer, **given)) == f"HTTP 503 Service Unavailable: {shown}"


def use_tls(consumer: Any, authority: Authority) -> SecretUrl:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(authority.certificate, authority.key)
    consumer.server.socket = context.wrap_socket(consumer.server.socket, server_side=True)
    return SecretUrl(f"https://{consumer.address}/events")


@pytest.mark.parametrize("scheme", ["http", "https"])
async def test_proxy_is_used_only_if_it_is_set(consumer, tmp_path, monkeypatch, scheme):
    options: dict[str, Any] = {"url": SecretUrl(f"http://{consumer.address}/events")}
    if scheme == "https":
        authority = Authority.issue(tmp_path)
        options = {"url": use_tls(consumer, authority), "ca_file": authority.ca}
    with forward_proxy() as proxy:
        monkeypatch.setenv(f"{scheme}_proxy", proxy.url)
        monkeypatch.setenv("no_proxy", "")
        for proxied, setting in enumerate((None, SecretUrl(proxy.url), SecretUrl("environment"))):
            webhook = Webhook(WebhookSettings(**options, proxy=setting))
            await webhook.deliver(MESSAGE)
            await webhook.close()
            assert len(consumer.requests) == proxied + 1
            assert len(proxy.requests) == proxied
        wrong = SecretUrl(proxy.url.replace("@", "wrong@"))
        failure = await failure_of(WebhookSettings(**options, proxy=wrong))
    assert f"proxy http://{proxy.address} " in failure
    assert "name or password" in failure
    assert "HTTP 407" in failure
    assert PASSWORD not in failure


async def test_replaced_ca_file_is_read_after_a_failure(consumer, tmp_path):
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
    old = Authority.issue(tmp_path / "old")
    new = Authority.issue(tmp_path / "new")
    webhook = Webhook(WebhookSettings(url=use_tls(consumer, new), ca_file=old.ca))
    with pytest.raises(ssl.SSLError):
        await webhook.deliver(MESSAGE)
    old.ca.write_bytes(new.ca.read_bytes())
    await webhook.deliver(MESSAGE)
    await webhook.close()
    assert len(consumer.requests) == 1


async def test_authority_without_key_usage_is_explained(consumer, tmp_path, monkeypatch):
    authority = Authority.issue(tmp_path, key_usage=False)
    strict = ssl.create_default_context(cafile=authority.ca)
    strict.verify_flags |= ssl.VERIFY_X509_STRICT  # the default of Python 3.13
    monkeypatch.setattr(webhook_module, "_tls", lambda _: strict)
    failure = await failure_of(WebhookSettings(url=use_tls(consumer, authority)))
    assert "-addext keyUsage=critical,keyCertSign,cRLSign" in failure
    assert failure.endswith("use this file as ca_file")


@pytest.mark.full
async def test_refused_client_certificate_is_read_again(consumer, tmp_path):
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
    old = Authority.issue(tmp_path / "old")
    new = Authority.issue(tmp_path / "new")
    files = {"client_certificate": old.certificate, "client_key": old.key}
    webhook = Webhook(WebhookSettings(url=use_tls(consumer, old), ca_file=old.ca, **files))
    context = consumer.server.socket.context
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_verify_locations(new.ca)
    with pytest.raises((ssl.SSLError, ConnectionError)):  # a reset can overtake the alert
        await webhook.deliver(MESSAGE)
    old.certificate.write_bytes(new.certificate.read_bytes())
    old.key.write_bytes(new.key.read_bytes())
    await webhook.deliver(MESSAGE)
    await webhook.close()
    assert len(consumer.requests) == 1
