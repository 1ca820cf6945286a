"""The console on Windows: files, pages, the manual, and the previews that are left out."""

import io
import re
import zipfile
from contextlib import ExitStack

import httpx
import pytest

from tests.modes.windows.store import Store
from tests.support.repository import ROOT
from tests.support.waiting import PATIENCE

CONTENT = "# zażółć\r\n\n".encode()
LEFT_OUT = "Windows has no thumbnails"


@pytest.fixture(scope="module")
def console(tmp_path_factory):
    with ExitStack() as stack:
        store = stack.enter_context(Store(tmp_path_factory.mktemp("console") / "data"))
        ready = store.start("--bucket", "notes").ready
        url = ready["console"]
        client = httpx.Client(base_url=url, headers={"Origin": url}, timeout=PATIENCE, trust_env=False)
        keys = {name: ready[name] for name in ("access_key", "secret_key")}
        assert stack.enter_context(client).post("/sign-in", data=keys).status_code == 303
        yield client


def get(console, path, **query):
    reply = console.get(path, params=query, follow_redirects=True)
    assert reply.status_code == 200, (path, reply.text)
    return reply


def upload(console, key):
    query = {"key": key, "modified": -1000}
    headers = {"Accept": "application/json"}
    assert (
        console.put("/buckets/notes/file", params=query, content=CONTENT, headers=headers).status_code == 204
    )


def test_files_are_uploaded_shown_and_downloaded(console):
    """Windows has no local time before 1970."""
    assert console.post("/buckets/notes/new-folder", data={"prefix": "", "name": "ą"}).status_code == 303
    upload(console, "ą/note.txt")
    form = {"params": {"prefix": "ą/"}, "files": {"file": ("large", bytes(3 << 20))}}
    assert console.post("/buckets/notes/upload", **form).status_code == 303
    assert "# zażółć" in get(console, "/buckets/notes", prefix="ą/", object="ą/note.txt").text
    assert get(console, "/buckets/notes/file", key="ą/note.txt").content == CONTENT
    archive = zipfile.ZipFile(io.BytesIO(get(console, "/buckets/notes/archive", prefix="ą/").content))
    assert {name: archive.read(name) for name in archive.namelist()} == {
        "note.txt": CONTENT,
        "large": bytes(3 << 20),
    }


def test_previews_of_converters_say_that_they_are_left_out(console):
    upload(console, "page.md")
    upload(console, "picture.png")
    panel = get(console, "/buckets/notes", object="page.md").text
    assert LEFT_OUT in panel
    assert "# zażółć" in panel
    grid = get(console, "/buckets/notes", view="grid").text
    assert LEFT_OUT in grid
    assert "data-thumbnail" not in grid
    reply = console.get("/buckets/notes/thumbnail", params={"key": "picture.png"})
    assert reply.status_code == 501
    assert LEFT_OUT in reply.text
    assert "Markdown" in reply.text
    assert "WSL" in reply.text


def test_pages_of_the_sidebar_open_with_their_static_files(console):
    links = set(re.findall(r'href="(/(?!static)[^"?#]*)"', get(console, "/server").text))
    assert {"/overview", "/manual/docs/README.md"} <= links
    pages = "".join(get(console, link).text for link in links)
    names = set(re.findall(r'"(/static/[^"]*)"', pages))
    types = {(name.rpartition(".")[2], get(console, name).headers["content-type"]) for name in names}
    assert types >= {("css", "text/css; charset=utf-8"), ("js", "text/javascript; charset=utf-8")}
    assert console.get("/".join([*names.pop().split("/")[:3], "Q:/console.css"])).status_code == 404


def test_manual_is_installed(console):
    for name in ("docs/start/quickstart.md", "specs/plugin-api.md"):
        assert "<h1 id=" in get(console, f"/manual/{name}").text
    picture = get(console, "/manual/docs/console.png")
    assert picture.headers["content-type"] == "image/png"
    assert picture.content == (ROOT / "docs/console.png").read_bytes()
