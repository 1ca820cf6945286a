"""Endpoint and region. ``tests/protocol/clients/test_console_snippets.py`` runs the snippets."""

import pytest
from bleepstore.settings import ServerSettings
from bleepstore_console.own_endpoint import GUESSED, GUESSED_LOCAL, LISTENS_LOCALLY, own_endpoint
from bleepstore_console.users.connection_lines import connection_lines
from starlette.requests import Request

from tests.support.accounts import FIRST, SECOND, Account
from tests.support.server import ServerProcess

PAGES = ("/connect", "/", "/overview", "/server")
LOCAL = "http://127.0.0.1:9000"


@pytest.fixture
def new_server(tmp_path):
    """A server with the default region. It is not started."""
    server = ServerProcess(tmp_path, region="any")
    yield server
    server.kill()


def request_for(host):
    return Request({"type": "http", "headers": [(b"host", host.encode())]})


@pytest.mark.parametrize("path", PAGES)
def test_page_without_public_url_has_the_endpoint_and_a_note(console, server, path):
    page = console.get(path).text
    assert f">{server.url}</code>" in page
    assert f">{server.region}</code>" in page
    assert "does not know the public address" in page
    assert ("set server.public_url" in page) == (path == "/connect")
    assert FIRST.secret_key not in page


def test_first_page_of_other_visitors_has_the_endpoint_and_the_link(server, sign_in, sign_in_with):
    for visitor in (sign_in(SECOND), sign_in_with({"ListBucket": "no-such-bucket"})):
        page = visitor.get("/").text
        assert server.url in page
        assert 'href="/connect"' in page.partition("</nav>")[0]
        assert "default secret key" not in visitor.get("/connect").text


def test_page_with_public_url_has_no_note(new_server, sign_in):
    new_server.settings = {"server": {"public_url": "https://s3.example.com/"}}
    console = sign_in(of=new_server.start())
    for path in PAGES:
        page = console.get(path).text
        assert ">https://s3.example.com</code>" in page
        assert "endpoint-note" not in page
    assert "AWS_CA_BUNDLE" in console.get("/connect").text


def test_server_for_any_region_shows_a_real_region(new_server, sign_in):
    console = sign_in(of=new_server.start())
    assert "AWS_DEFAULT_REGION=us-east-1" in console.get("/connect").text


@pytest.mark.parametrize("plugin", ["admin", "iam"])
def test_connect_without_a_plugin_lists_the_buckets(new_server, sign_in, plugin):
    new_server.settings = {"plugins": {"disabled": [plugin]}}
    console = sign_in(of=new_server.start())
    assert "aws s3 ls</pre>" in console.get("/connect").text
    assert new_server.url in console.get("/").text
    assert console.post("/buckets", data={"name": "photos"}, follow_redirects=True).status_code == 200


@pytest.mark.parametrize(
    ("listens_on", "url", "opened", "expected"),
    [
        ("127.0.0.1", LOCAL, "localhost:9001", ("http://localhost:9000", LISTENS_LOCALLY)),
        ("127.0.0.1", LOCAL, "console.example.com", (LOCAL, LISTENS_LOCALLY)),
        ("::1", "http://[::1]:9000", "127.0.0.1:9001", ("http://[::1]:9000", LISTENS_LOCALLY)),
        ("0.0.0.0", LOCAL, "NAS:9001", ("http://nas:9000", GUESSED)),
        ("0.0.0.0", LOCAL, "localhost:32768", ("http://localhost:9000", GUESSED_LOCAL)),
        ("0.0.0.0", LOCAL, "0.0.0.0:9001", (LOCAL, GUESSED_LOCAL)),
        ("::", "https://[::1]:9000", "[2001:db8::1]:9001", ("https://[2001:db8::1]:9000", GUESSED)),
        ("192.0.2.1", "http://192.0.2.1:9000", "127.0.0.1:9001", ("http://192.0.2.1:9000", GUESSED)),
        ("192.0.2.1", "http://192.0.2.1:9000", "nas:9001", ("http://nas:9000", GUESSED)),
    ],
)
def test_endpoint_depends_on_listener_and_browser(listens_on, url, opened, expected):
    assert own_endpoint(ServerSettings(host=listens_on, url=url), request_for(opened)) == expected


@pytest.mark.parametrize("host", ["$(id)", "a;id", "a'b", 'a"b', "`id`", "a b", "[", "[:]", "a\n", ""])
def test_endpoint_ignores_an_invalid_host_header(host):
    assert own_endpoint(ServerSettings(host="0.0.0.0", url=LOCAL), request_for(host)).url == LOCAL


def test_shell_lines_quote_endpoint_and_region():
    text = connection_lines("http://[::1]:9000/$(id)", "a;b", "key", "secret")[0].text
    assert "AWS_ENDPOINT_URL='http://[::1]:9000/$(id)'\n" in text
    assert "AWS_DEFAULT_REGION='a;b'\n" in text


def test_new_key_and_links_have_the_note_of_the_endpoint(new_server, sign_in):
    new_server.settings = {"server": {"websites": {"www.example.com": "site"}}}
    console = sign_in(of=new_server.start())
    s3 = new_server.s3
    s3.create_bucket(Bucket="site")
    s3.put_object(Bucket="site", Key="index.html", Body=b"text")
    s3.put_bucket_website(Bucket="site", WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    for page in (
        console.post("/users", data={"name": "anna", "rights": "read-only"}, follow_redirects=True),
        console.post("/buckets/site/share", data={"key": "index.html"}),
        console.get("/buckets/site/settings/website"),
    ):
        assert "does not know the public address" in page.text, page.url


def test_connect_without_known_folders_has_a_placeholder_for_the_bucket(new_server, sign_in):
    user = Account("anna", "secret-of-anna")
    users = [f"anna:{user.secret_key}:read-only:lake/raw/"]
    new_server.settings = {"plugins": {"disabled": ["admin"]}, "users": users}
    page = sign_in(user, of=new_server.start()).get("/connect").text
    assert "aws s3 ls s3://BUCKET/" in page
    assert "Replace BUCKET" in page
