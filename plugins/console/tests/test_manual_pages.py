"""The manual in the console, and the favicon."""

import html
import posixpath
import re

import httpx
import pytest
from bleepstore_console.manual.manual_pages import files, rendered

from tests.support.accounts import SECOND


def test_link_of_the_sidebar_opens_the_manual_for_every_account(sign_in):
    console = sign_in(SECOND)
    link = re.search(r'href="(/manual[^"]*)"', console.get("/").text)[1]
    assert "BleepStore manual</h1>" in console.get(link).text
    assert console.get("/manual").headers["location"] == link


def test_picture_of_a_page_is_served(console):
    assert console.get("/manual/docs/console.png").headers["content-type"] == "image/png"


@pytest.mark.parametrize("name", ["docs/none.md", "manual_pages.py", "docs/%2e%2e/README.md", "docs", "%00"])
def test_other_file_is_not_found(console, name):
    assert console.get(f"/manual/{name}").status_code == 404


@pytest.mark.full
def test_links_between_pages_have_their_files_and_anchors():
    pages = {name: rendered(name).html for name in files() if name.endswith(".md")}
    broken = []
    for name, page in pages.items():
        for path, anchor in re.findall(r'<a href="([^":#]*)#?([^":]*)"', page):
            target = posixpath.normpath(f"{posixpath.dirname(name)}/{path}") if path else name
            if target not in files() or (anchor and f'id="{html.unescape(anchor)}"' not in pages[target]):
                broken.append((name, path, anchor))
    assert broken == []
    assert [name for name, page in pages.items() if re.search(r"<t[dh] style|<p>&lt;!--", page)] == []


def test_favicon_needs_no_session(server):
    reply = httpx.get(f"{server.console}/favicon.ico", trust_env=False)
    assert reply.status_code == 200
    assert reply.headers["content-type"].startswith("image/")
    assert reply.content.startswith(b"\0\0\1\0")
