"""The provider ``transit`` with invalid settings, and with replies that a healthy Vault does not send.

``tests/access/encryption/test_transit_provider.py`` tests it with Vault itself.
"""

import base64
import json
import re
import subprocess
import sys

import pytest
from bleepstore.kms import KeyUnavailable, UnknownKey
from bleepstore.secret import Secret
from bleepstore.settings import Duration
from bleepstore_upkeep.keys.transit import MAX_REPLY_BYTES, TransitProvider
from bleepstore_upkeep.keys.transit_settings import TransitSettings

from tests.support.emulators.faulty_http import Faults, cut_off, listening, reset, silent, stalled

pytestmark = pytest.mark.anyio

TOKEN = "hvs.token-of-the-test"
NOT_TRANSIT = "not as a transit"
DATA = {"type": "aes256-gcm96", "ciphertext": "vault:v1:AAAA", "plaintext": "AAAA"}


@pytest.fixture
def service():
    with listening(Faults(lambda _: (200, {}, json.dumps({"data": DATA}).encode()))) as service:
        yield service


@pytest.fixture
async def make_provider(service):
    """``make_provider(SETTING=...)``: a provider that is closed after the test."""
    defaults = {"url": service.endpoint, "token": Secret(TOKEN), "timeout": Duration(120_000)}
    providers = []

    def make_provider(**settings):
        providers.append(TransitProvider(TransitSettings(**defaults | settings)))
        return providers[-1]

    yield make_provider
    for provider in providers:
        await provider.close()


def answer(status, document, **headers):
    body = document if isinstance(document, bytes) else json.dumps(document).encode()
    return lambda request: request.answer(status, headers, body)


async def error_message(call):
    """Await a call that must raise KeyUnavailable without revealing the token."""
    with pytest.raises(KeyUnavailable) as caught:
        await call
    assert not isinstance(caught.value, UnknownKey)
    assert TOKEN not in str(caught.value)
    return str(caught.value)


async def test_request_has_path_token_namespace_and_context(service, make_provider):
    provider = make_provider(url=f"{service.endpoint}/vault/", mount="/a/b/", namespace="c/d/")

    await provider.unwrap("alias/key", b"vault:v1:AAAA", {"b": "2", "a": "1"})

    (request,) = service.seen
    assert request.method == "POST"
    assert request.target == "/vault/v1/a/b/decrypt/key"
    assert request.headers["x-vault-token"] == TOKEN
    assert request.headers["x-vault-namespace"] == "c/d"
    context = base64.b64encode(b'{"a":"1","b":"2"}').decode()  # stored keys depend on these bytes
    expected = {"ciphertext": "vault:v1:AAAA", "associated_data": context, "context": context}
    assert json.loads(request.body) == expected


@pytest.mark.parametrize("prefix", ["", "alias/", "arn:aws:kms:us-east-1:000000000000:key/"])
async def test_name_with_path_sends_no_request(service, make_provider, prefix):
    provider = make_provider()
    for name in ("..", ".", "../../sys/seal", "key/rotate", "key/", "key.", "-key", "key%2Frotate", "key\n"):
        key = prefix + name
        for call in (
            provider.describe(key),
            provider.wrap(key, bytes(32), {}),
            provider.unwrap(key, b"", {}),
        ):
            with pytest.raises(UnknownKey):
                await call
    assert service.seen == []


async def test_redirect_is_not_followed(service, make_provider):
    service.arm(answer(307, b"", location=f"{service.endpoint}/elsewhere"))
    message = await error_message(make_provider().describe("key"))
    assert "redirects" in message
    assert len(service.seen) == 1


@pytest.mark.parametrize(
    ("fault", "pattern"),
    [
        pytest.param(answer(200, b"<html>"), NOT_TRANSIT, id="HTML"),
        pytest.param(answer(404, b"<html>"), rf"\b404\b.*{NOT_TRANSIT}", id="HTML with 404"),
        pytest.param(answer(200, b"[" * 100_000), NOT_TRANSIT, id="deeply nested JSON"),
        pytest.param(answer(200, {"data": None}), NOT_TRANSIT, id="null data"),
        pytest.param(answer(200, {"data": {}}), NOT_TRANSIT, id="empty data"),
        pytest.param(answer(200, {"data": {"plaintext": "?", "ciphertext": 1}}), NOT_TRANSIT, id="bad data"),
        pytest.param(
            answer(200, {"data": DATA, "warnings": ["ignored: [associated_data]"]}),
            "ignores associated_data",
            id="ignored context",
        ),
        pytest.param(answer(200, b" " * (MAX_REPLY_BYTES + 1)), "larger than", id="too large"),
        pytest.param(
            answer(500, {"errors": [f"bad\n\ttoken {TOKEN}", 1]}),
            r"500: bad token \*\*\*",
            id="error with the token",
        ),
        pytest.param(answer(429, {"errors": "not a list"}), "returned 429", id="malformed errors"),
        pytest.param(reset, "does not answer", id="reset"),
        pytest.param(cut_off, "ended the response", id="cut off"),
    ],
)
async def test_invalid_reply_is_key_unavailable(service, make_provider, fault, pattern):
    service.arm(fault, times=2, method="POST")
    provider = make_provider()

    wrap_error = await error_message(provider.wrap("key", bytes(32), {}))
    unwrap_error = await error_message(provider.unwrap("key", b"vault:v1:AAAA", {}))

    assert re.search(pattern, wrap_error)
    assert re.search(pattern, unwrap_error)


async def test_error_that_quotes_request_does_not_reveal_data_key(service, make_provider):
    def quote_request(request):
        error = {"errors": [request.body.decode()]}
        request.answer(400, {}, json.dumps(error).encode())

    service.arm(quote_request, method="POST")
    message = await error_message(make_provider().wrap("key", bytes(32), {}))
    assert '"plaintext": "***"' in message


@pytest.mark.parametrize("fault", [silent, stalled])
async def test_call_without_answer_ends_at_timeout(service, make_provider, fault):
    service.arm(fault)
    provider = make_provider(timeout=Duration(50))
    message = await error_message(provider.describe("key"))
    assert "timed out" in message


async def test_token_file_is_read_at_each_call(service, make_provider, tmp_path):
    file = tmp_path / "token"
    provider = make_provider(token=None, token_file=file)
    assert f"{file}: No such file" in await error_message(provider.describe("key"))

    for invalid in ("", f"{TOKEN}\nx-header: 1", "ü", "x" * 100_000):
        file.write_text(invalid, encoding="utf-8")
        assert "only the token" in await error_message(provider.describe("key"))

    for token in ("first", "second"):
        file.write_text(f"{token}\n")
        await provider.describe("key")
    assert [request.headers["x-vault-token"] for request in service.seen] == ["first", "second"]


@pytest.mark.parametrize(
    ("content", "message"), [(None, "No such file"), ("text", "contains no certificate")]
)
async def test_unusable_ca_file_is_key_unavailable(service, make_provider, tmp_path, content, message):
    if content:
        (tmp_path / "ca.pem").write_text(content)
    with pytest.raises(KeyUnavailable, match=rf"encryption\.transit\.ca_file: .*ca\.pem: {message}"):
        make_provider(url=service.endpoint.replace("http", "https"), ca_file=tmp_path / "ca.pem")


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"url": "127.0.0.1:8200"}, "url: expected"),
        ({"url": f"http://user:{TOKEN}@127.0.0.1"}, "url: expected"),
        ({"url": "http://127.0.0.1:port"}, "url: expected"),
        ({"token": None}, "either token or token_file"),
        ({"token_file": "token"}, "either token or token_file"),
        ({"token": Secret(f"{TOKEN}\r\nx: y")}, "token: must be"),
        ({"mount": "../sys"}, "mount: expected"),
        ({"mount": ""}, "mount: expected"),
        ({"namespace": "a\nb"}, "namespace: expected"),
        ({"timeout": Duration(0)}, "timeout: must be"),
    ],
)
def test_invalid_setting_is_refused(settings, message):
    with pytest.raises(ValueError, match=message) as caught:
        TransitSettings(**{"url": "http://127.0.0.1", "token": Secret(TOKEN)} | settings)
    assert TOKEN not in str(caught.value)


@pytest.mark.ci
def test_plugin_does_not_import_provider():
    code = "import sys, bleepstore_upkeep.keys.plugin; print(*sys.modules)"
    modules = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout
    assert not {"bleepstore_upkeep.keys.transit", "bleepstore.client", "cryptography"} & set(modules.split())


async def test_token_file_in_utf_16_is_read(service, make_provider, tmp_path):
    (tmp_path / "token").write_text("first\r\n", encoding="utf-16")
    await make_provider(token=None, token_file=tmp_path / "token").describe("key")
    assert [request.headers["x-vault-token"] for request in service.seen] == ["first"]
