"""The console in a real browser: what only a browser decides, and what a person sees."""

from urllib.parse import quote

import pytest

from tests.features.browser import console_picture
from tests.features.browser.console_sign_in import sign_in
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system

MARKUP = "<img src=x onerror=document.title='run'>.txt"
PIXEL = b"GIF89a\1\0\1\0\x80\0\0\0\0\0\xff\xff\xff,\0\0\0\0\1\0\1\0\0\2\2D\1\0;"


@pytest.fixture
def console(browser, server):
    """The browser, signed in to the console."""
    browser.look()
    sign_in(browser, server.console)
    return browser


@pytest.fixture
def filled(s3, make_bucket):
    """A bucket with some objects."""
    bucket = make_bucket()
    s3.put_object(Bucket=bucket, Key="notes.txt", Body=b"some notes\n" * 50, ContentType="text/plain")
    s3.put_object(Bucket=bucket, Key="pixel.gif", Body=PIXEL, ContentType="image/gif")
    s3.put_object(Bucket=bucket, Key="folder/inside.txt", Body=b"")
    return bucket


@pytest.mark.ci
def test_page_without_scripts_of_others_loads_its_own(console, server, filled):
    """The policy forbids nothing that the pages need."""
    console.go(f"{server.console}/buckets/{filled}?object=pixel.gif")
    assert console.run("return document.querySelector('.preview img').naturalWidth") == 1
    assert console.run("return getComputedStyle(document.querySelector('.frame')).display") == "grid"


def test_key_with_markup_is_text(console, server, s3, filled):
    s3.put_object(Bucket=filled, Key=MARKUP, Body=b"<script>document.title = 'run'</script>")
    console.go(f"{server.console}/buckets/{filled}?object={quote(MARKUP)}")
    assert MARKUP in console.run("return document.body.innerText")
    assert console.run("return document.querySelectorAll('img[src=x]').length") == 0
    assert console.run("return document.title") != "run"


ACT = """
    const [address, bucket] = arguments;
    const answers = [];
    for (const mode of ["no-cors", "cors"]) {
      const body = new URLSearchParams({name: bucket});
      const request = {method: "POST", mode, credentials: "include", body};
      const reply = fetch(`${address}/buckets`, request);
      answers.push(await reply.then(({type}) => type, (error) => error.name));
    }
    return answers;
"""


@pytest.mark.ci
def test_uploaded_page_cannot_act_for_the_person_who_is_signed_in(console, server, s3, make_bucket):
    bucket = make_bucket()
    body = b"<!doctype html><title>uploaded</title>"
    s3.put_object(Bucket=bucket, Key="page.html", Body=body, ContentType="text/html")
    url = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "page.html"})
    console.go(url)  # the same host, and another port: cookies are sent
    assert console.run("return document.title") == "uploaded"
    console.run(ACT, server.console, "made-by-a-page")
    assert "made-by-a-page" not in [one["Name"] for one in s3.list_buckets()["Buckets"]]


def test_form_of_another_site_cannot_act(console, server, s3, elsewhere):
    console.go(elsewhere.make())
    console.run(ACT, server.console, "made-by-a-site")
    assert "made-by-a-site" not in [one["Name"] for one in s3.list_buckets()["Buckets"]]


def test_console_works_over_plain_http_by_host_name(browser, server, s3, filled, tmp_path):
    """Browsers keep some functions from pages that have neither HTTPS nor a local address."""
    address = server.console.replace("127.0.0.1", "store.test")
    browser.look()
    sign_in(browser, address)
    browser.go(f"{address}/buckets/{filled}")
    assert browser.run("return isSecureContext") is False
    (tmp_path / "chosen.txt").write_text("content")
    browser.choose_file("input[type=file]", tmp_path / "chosen.txt")
    browser.wait(
        "return document.body.innerText.includes('chosen.txt') && document.querySelector('#transfers').hidden"
    )
    assert s3.get_object(Bucket=filled, Key="chosen.txt")["Body"].read() == b"content"


def test_picture_for_the_manual_is_small_and_shows_a_picture(browser, tmp_path):
    server = ServerProcess(tmp_path / "server", forked=False)
    try:
        server.start()
        console_picture.fill(server)
        console_picture.take(browser, server, tmp_path / "console.png")
    finally:
        server.kill()
    assert 10_000 < (tmp_path / "console.png").stat().st_size <= console_picture.MOST
