"""The console of a server that serves a folder."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.features.browser.console_sign_in import sign_in
from tests.features.browser.webdriver import Browser
from tests.modes.folders.folder_server import folder_server, write
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

POST = """
const [path, fields] = arguments;
return (await fetch(path, {method: "POST", body: new URLSearchParams(fields)})).status;
"""


@pytest.fixture
def served(browser: Browser, tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[ServerProcess]:
    """The browser shows the bucket ``photos``. The parameter says whether the folder is read-only."""
    write(tmp_path / "share/photos/cat.txt")
    server = folder_server(tmp_path, read_only=request.param)
    try:
        server.start()
        wait_for(lambda: server.s3.list_buckets()["Buckets"], "the first scan")
        browser.look()
        sign_in(browser, server.console)
        browser.go(f"{server.console}/buckets/photos")
        browser.wait("return document.body.innerText.includes('cat.txt')")
        yield server
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


@pytest.mark.parametrize("served", [False], indirect=True)
def test_changes_in_console_reach_the_files(browser: Browser, served: ServerProcess, tmp_path: Path) -> None:
    browser.choose_file("input[type=file]", write(tmp_path / "dog.txt", b"dog"))
    browser.wait(
        "return document.body.innerText.includes('dog.txt') && document.querySelector('#transfers').hidden"
    )
    assert browser.run(POST, "/buckets/photos/new-folder", {"name": "2026"}) == 200
    assert browser.run(POST, "/buckets/photos/delete", {"key": "cat.txt"}) == 200
    assert browser.run(POST, "/buckets", {"name": "notes"}) == 200
    share = tmp_path / "share"
    assert [path.name for path in sorted(share.glob("photos/[!.]*"))] == ["2026", "dog.txt"]
    assert (share / "photos/dog.txt").read_bytes() == b"dog"
    assert (share / "notes").is_dir()
    browser.go(f"{served.console}/server")
    assert "copies only the metadata" in browser.run("return document.body.innerText")


@pytest.mark.parametrize("served", [True], indirect=True)
def test_read_only_folder_offers_no_change(browser: Browser, served: ServerProcess, tmp_path: Path) -> None:
    assert not browser.run("return document.querySelector('input[type=file], [data-action=delete]')")
    assert browser.run(POST, "/buckets/photos/delete", {"key": "cat.txt"}) == 403
    assert (tmp_path / "share/photos/cat.txt").exists()
    for page in ("server", "overview"):
        browser.go(f"{served.console}/{page}")
        assert f"{tmp_path}/share, read-only" in browser.run("return document.body.innerText")
