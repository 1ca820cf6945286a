"""The settings of the console."""

import pytest
from bleepstore.config.console_address import console_address
from bleepstore.settings import ConfigError


@pytest.mark.parametrize("value", ["off", '"off"', "false", "{enabled: false}"])
def test_console_is_turned_off_in_the_file(load_text, value):
    assert not load_text(f"console: {value}").settings.console.enabled


def test_console_that_is_turned_on_in_the_file_overrides_minio_browser(load_text):
    assert load_text("console: on", environ={"MINIO_BROWSER": "off"}).settings.console.enabled


def test_unknown_word_for_the_console_is_refused(load_text):
    with pytest.raises(ConfigError) as caught:
        load_text("server: {port: 1}\nconsole: maybe")
    assert str(caught.value).startswith("c.yaml:2: console: ")
    assert "true or false" in str(caught.value)
    assert '"maybe"' in str(caught.value)


def test_variables_of_minio_configure_the_console(load_text):
    environ = {
        "MINIO_BROWSER": "on",
        "MINIO_CONSOLE_ADDRESS": ":9443",
        "MINIO_BROWSER_REDIRECT_URL": "https://example.net/minio/ui",
        "MINIO_SERVER_URL": "https://s3.example.net",
    }
    settings = load_text(environ=environ).settings
    assert settings.console.enabled
    assert settings.console.address == ":9443"
    assert settings.console.public_url == "https://example.net/minio/ui"
    assert settings.server.public_url == "https://s3.example.net"


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("", ("127.0.0.1", 9001)),
        ("server: {host: 0.0.0.0, port: 9100}", ("0.0.0.0", 9001)),
        ("server: {port: 0}", ("127.0.0.1", 0)),
        ("server: {host: localhost}\nconsole: {address: ':9100'}", ("localhost", 9100)),
        ("console: {address: '9100'}", ("127.0.0.1", 9100)),
        ("server: {host: 0.0.0.0}\nconsole: {address: '127.0.0.2:80'}", ("127.0.0.2", 80)),
        ("console: {address: '[::1]:9100'}", ("::1", 9100)),
    ],
)
def test_console_has_the_host_of_the_server_unless_configured(load_text, text, place):
    assert console_address(load_text(text).settings) == place


@pytest.mark.parametrize(
    "address", ["localhost", "::1:9001", "http://localhost:9001", ":65536", "a b:1", ":"]
)
def test_address_without_host_and_port_is_refused(load_text, address):
    with pytest.raises(ConfigError) as caught:
        load_text(f"console: {{address: '{address}'}}")
    assert str(caught.value) == f"c.yaml:1: console.address: expected HOST:PORT or :PORT, found {address!r}"


@pytest.mark.parametrize(
    "url",
    [
        *(
            "s3.example.com",
            "ftp://s3.example.com",
            "https://",
            "https://a b",
            "https://a:x",
            "https://a?b=c",
        ),
        *("https://a#b", "https://user@a", "https://a\\r\\nb", "https://a/path"),
    ],
)
def test_public_url_that_no_signed_link_can_begin_with_is_refused(load_text, url):
    with pytest.raises(
        ConfigError, match=r"^c\.yaml:1: server\.public_url: .* is not a URL such as https://"
    ):
        load_text(f'server: {{public_url: "{url}"}}')
