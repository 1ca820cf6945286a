"""The setting ``proxy``."""

import socket
import ssl
from collections.abc import Iterator

import pytest
from bleepstore.client import Client, ClientError, HttpTransport
from bleepstore.http.outgoing_proxy import proxy_for
from bleepstore.secret import Secret, SecretUrl
from bleepstore.testing import Server

from tests.support.certificates import Authority
from tests.support.forward_proxy import USER, forward_proxy

pytestmark = pytest.mark.anyio

Origin = tuple[str, int, ssl.SSLContext | None]


@pytest.fixture(params=[False, True], ids=["asyncio", "uvloop"])
def anyio_backend(request: pytest.FixtureRequest) -> tuple[str, dict[str, bool]]:
    return "asyncio", {"use_uvloop": request.param}


@pytest.fixture(scope="module", params=["http", "https"])
def origin(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Origin]:
    """URL and port of a server, and the context that trusts it."""
    settings = {}
    context = None
    if request.param == "https":
        files = Authority.issue(tmp_path_factory.mktemp("tls"))
        settings = {"server": {"tls": {"certificate": str(files.certificate), "key": str(files.key)}}}
        context = ssl.create_default_context(cafile=files.ca)
    with Server(settings) as server:
        port = int(server.endpoint.rpartition(":")[2])
        yield f"{request.param}://127.0.0.1:{port}", port, context


def client_of(origin: Origin, proxy: str) -> Client:
    return Client(HttpTransport(origin[0], origin[2], proxy=SecretUrl(proxy)), "test", Secret("test"))


async def test_transport_streams_both_ways_through_proxy(origin: Origin) -> None:
    content = bytes(range(256)) * 16_384
    with forward_proxy() as proxy:
        client = client_of(origin, proxy.url)
        await client.create_bucket("box")
        await client.put_object("box", "a b", content)
        assert await (await client.get_object("box", "a b")).read() == content
        await client.aclose()
    expected = f"CONNECT 127.0.0.1:{origin[1]}" if origin[2] else f"GET {origin[0]}/box/a%20b"
    assert proxy.requests[-1] == expected


async def test_faults_of_proxy_are_named_without_credentials(origin: Origin) -> None:
    with forward_proxy() as proxy, socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        closed = f"127.0.0.1:{unused.getsockname()[1]}"
        for url, reason in (
            (f"http://{USER}:guess@{proxy.address}", f"http://{proxy.address} rejected the user name or"),
            (f"http://{proxy.address}", "needs a user name and password"),
            (f"http://{USER}:guess@{closed}", f"no proxy is running at http://{closed}"),
        ):
            with pytest.raises(ClientError, match=f"Unreachable: .*{reason}") as failure:
                await client_of(origin, url).list_buckets()
            assert not any(word in str(failure.value) for word in (USER, "guess"))


@pytest.mark.parametrize(
    ("url", "no_proxy", "expected"),
    [
        ("https://s3.example.com", "", "http://secure:3128"),
        ("http://s3.example.com", "", "http://plain:80"),
        ("https://s3.example.com", "other.org, .Example.com", "None"),
        ("https://example.com", "*.example.com", "None"),
        ("https://badexample.com", "example.com", "http://secure:3128"),
        ("https://example.com", "example.com:443", "None"),
        ("https://example.com:8200", "example.com:443", "http://secure:3128"),
        ("https://10.1.2.3", "10.0.0.0/8", "None"),
        ("https://110.1.2.3", "10.0.0.0/8,10.1.2.3", "http://secure:3128"),
        ("https://[::1]:8200", "::1", "None"),
        ("https://[::1]:8200", "[::1]:8200", "None"),
        ("https://example.com", "*", "None"),
    ],
)
def test_environment_selects_proxy_by_scheme_and_no_proxy(url: str, no_proxy: str, expected: str) -> None:
    variables = {"HTTPS_PROXY": "secure:3128", "http_proxy": "http://plain", "HTTP_PROXY": "http://upper"}
    assert str(proxy_for(SecretUrl("environment"), url, {**variables, "NO_PROXY": no_proxy})) == expected
    assert proxy_for(None, url, variables) is None


@pytest.mark.parametrize(
    "url", ["socks5://u:hidden@host", "http://u:hidden/x@host", "http://u:hidden@host:x"]
)
def test_invalid_proxy_is_refused_without_its_password(url: str) -> None:
    for setting, name in ((url, "proxy: "), ("environment", "proxy: HTTPS_PROXY: ")):
        with pytest.raises(ValueError, match=f"^{name}.*expected an address") as failure:
            proxy_for(SecretUrl(setting), "https://example.com", {"HTTPS_PROXY": url})
        assert "hidden" not in str(failure.value)
