"""Signing in, and the guards of every request."""

import httpx
import pytest
from bleepstore_console.signing_in.browser_secret import USER
from bleepstore_console.static_files import STATIC, digest

from tests.support.accounts import FIRST

PAGE = "/buckets/somewhere?prefix=a/b/"


@pytest.fixture
def visitor(server):
    """A browser without a session."""
    with httpx.Client(base_url=server.console, headers={"Origin": server.console}, trust_env=False) as client:
        yield client


def keys(access_key=FIRST.access_key, secret_key=FIRST.secret_key):
    return {"access_key": access_key, "secret_key": secret_key}


def test_page_without_session_asks_for_keys_and_comes_back(visitor):
    asked = visitor.get(PAGE)
    reply = visitor.post(asked.headers["location"], data=keys())
    assert asked.status_code == 303
    assert reply.status_code == 303
    assert reply.headers["location"] == PAGE


def test_form_without_session_leads_back_to_its_page(visitor, server):
    asked = visitor.post("/buckets/somewhere/delete", headers={"Referer": server.console + PAGE})
    assert visitor.post(asked.headers["location"], data=keys()).headers["location"] == PAGE


@pytest.mark.parametrize("next_page", ["//evil.test/", "https://evil.test/", "/\\evil.test", "evil"])
def test_sign_in_leads_to_no_other_site(visitor, next_page):
    reply = visitor.post("/sign-in", params={"next": next_page}, data=keys())
    assert reply.headers["location"] == "/"


def test_unknown_key_and_wrong_secret_get_the_same_sentence(visitor):
    wrong = [
        visitor.post("/sign-in", data=keys(**one))
        for one in ({"access_key": "no"}, {"access_key": "нет"}, {"secret_key": "no"})
    ]
    sentences = {reply.text.split('role="alert">')[1].split("<")[0] for reply in wrong}
    assert [reply.status_code for reply in wrong] == [403, 403, 403]
    assert len(sentences) == 1
    assert "not known" in sentences.pop()


def test_secret_key_is_neither_in_a_cookie_nor_in_a_page(visitor):
    reply = visitor.post("/sign-in", data=keys())
    cookie = reply.headers["set-cookie"]
    assert {"HttpOnly", "SameSite=strict"} <= set(cookie.split("; "))
    assert FIRST.secret_key not in cookie + visitor.get("/").text


def test_signing_out_ends_the_session_also_for_a_copied_cookie(visitor):
    visitor.post("/sign-in", data=keys())
    copied = {"Cookie": "; ".join(f"{name}={value}" for name, value in visitor.cookies.items())}
    assert visitor.get("/", headers=copied).status_code == 200
    visitor.post("/sign-out")
    assert visitor.get("/", headers=copied).status_code == 303


def test_cookie_has_the_port_of_the_browsers_address_in_its_name(visitor, server):
    own = visitor.post("/sign-in", data=keys())
    mapped = {"Host": "localhost:9101", "Origin": "http://localhost:9101"}
    assert own.headers["set-cookie"].startswith(f"bleepstore-console-{httpx.URL(server.console).port}=")
    reply = visitor.post("/sign-in", data=keys(), headers=mapped)
    assert reply.headers["set-cookie"].startswith("bleepstore-console-9101=")


def test_session_needs_the_secret_of_its_sign_in(visitor):
    visitor.post("/sign-in", data=keys(), auth=(USER, "right"))
    replies = [visitor.get("/", auth=auth) for auth in (None, (USER, "wrong"), (USER, "right"))]
    assert [reply.status_code for reply in replies] == [303, 303, 200]
    assert not any("www-authenticate" in reply.headers for reply in replies)


def test_password_of_a_proxy_is_not_a_secret_of_the_session(visitor):
    visitor.post("/sign-in", data=keys(), auth=("ada", "first"))
    assert visitor.get("/", auth=("ada", "changed")).status_code == 200


def test_only_a_page_of_the_console_is_asked_for_a_secret(visitor):
    replies = [
        visitor.put("/sign-in?ask"),
        visitor.put("/sign-in?ask", headers={"Origin": "http://127.0.0.1:9"}),
        visitor.get("/sign-in?ask"),
    ]
    assert ["www-authenticate" in reply.headers for reply in replies] == [True, False, False]


@pytest.mark.parametrize("origin", ["http://evil.test", "http://127.0.0.1:9", "http://[", "null", ""])
def test_write_from_another_page_is_refused(console, s3, origin):
    reply = console.post("/buckets", data={"name": "made-by-a-stranger"}, headers={"Origin": origin})
    assert reply.status_code == 403
    assert "made-by-a-stranger" not in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def test_host_name_that_a_stranger_could_register_is_refused(console):
    reply = console.get("/", headers={"Host": "rebound.example.com:9001"})
    assert reply.status_code == 403
    assert "console.public_url" in reply.text


def test_every_page_forbids_scripts_that_are_not_the_consoles(console):
    for path in ("/", "/sign-in", "/buckets/missing", f"{STATIC}/console.css"):
        headers = console.get(path).headers
        assert "script-src 'self'" in headers["content-security-policy"], path
        assert headers["x-content-type-options"] == "nosniff", path


def test_browser_keeps_static_files_but_no_pages(console):
    page = console.get("/")
    assert page.headers["cache-control"] == "no-store"
    assert f'"{STATIC}/console.css"' in page.text
    assert "immutable" in console.get(f"{STATIC}/console.css").headers["cache-control"]
    for missing in (f"{STATIC}/missing.css", "/static/of-another-release/console.css"):
        reply = console.get(missing)
        assert reply.status_code == 404
        assert reply.headers["cache-control"] == "no-store"


def test_address_of_static_files_changes_with_an_imported_module(tmp_path):
    module = tmp_path / "upload" / "queue.js"
    module.parent.mkdir()
    module.write_text("before")
    before = digest(tmp_path)
    module.write_text("after")
    assert digest(tmp_path) != before
