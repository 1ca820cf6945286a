"""The parser of forms, and the limits for requests of people who are not signed in."""

import asyncio
import socket
from urllib.parse import parse_qsl

import httpx
import pytest
from bleepstore_console import forms
from bleepstore_console.forms import FormLimits, read_form
from hypothesis import given
from hypothesis import strategies as st
from starlette.requests import Request

from tests.support.waiting import PATIENCE

ENCODED = "application/x-www-form-urlencoded"
TEN_MB = 10 * 1000 * 1000


@given(st.lists(st.sampled_from(["a", "&", "=", "+", "%", "%41", "%C3%BC", "%2", "%26", "%FF"])).map("".join))
def test_form_that_is_cut_anywhere_has_the_fields_of_the_whole(text):
    async def receive():
        return {"type": "http.request", "body": text.encode()}

    request = Request({"type": "http", "headers": [(b"content-type", ENCODED.encode())]}, receive)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(forms, "SLICE", 4)
        form = asyncio.run(read_form(request, FormLimits(fields=1000, size=10_000)))
    assert form.multi_items() == parse_qsl(text, keep_blank_values=True)


def status_after(server, head, body=b""):
    """The status of the reply to the beginning of a request."""
    url = httpx.URL(server.console)
    start = f"POST /sign-in HTTP/1.1\r\nHost: {url.netloc.decode()}\r\nOrigin: {server.console}\r\n{head}"
    with socket.create_connection((url.host, url.port), PATIENCE) as connection:
        connection.sendall(start.encode() + body)
        return int(connection.recv(100).split()[1])


@pytest.mark.parametrize(
    ("kind", "filling", "status"),
    [(ENCODED, b"&", 400), (ENCODED, b"%", 413), ("multipart/form-data; boundary=b", b"\r\n", 413)],
)
def test_large_sign_in_is_refused_after_its_first_kilobytes(server, kind, filling, status):
    head = f"Content-Type: {kind}\r\nContent-Length: {TEN_MB}\r\n\r\n"
    assert status_after(server, head, filling * 20_000) == status


def test_endless_header_is_refused(server):
    assert status_after(server, "Cookie: ", b";" * 1_000_000) == 400


def test_broken_body_is_refused(server):
    assert (
        status_after(server, f"Content-Type: {ENCODED}\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n") == 400
    )


@pytest.mark.parametrize("charset", ["punycode", "hex", "undefined"])
def test_charset_of_a_form_is_ignored(console, bucket, charset):
    body = '--b\r\nContent-Disposition: form-data; name="key"\r\n\r\nü\r\n--b--\r\n'
    headers = {"content-type": f"multipart/form-data; boundary=b; charset={charset}"}
    assert "%C3%BC?" in console.post(f"/buckets/{bucket}/share", content=body, headers=headers).text


@pytest.mark.parametrize(
    ("page", "status"),
    [("?" + "a&" * 1000, 414), ("?after=" + "a" * 5000, 414), ("/search?folder=" + "/" * 2000, 400)],
    ids=["many parameters", "long parameter", "deep folder"],
)
def test_address_that_would_make_a_huge_page_is_refused(console, bucket, page, status):
    assert console.get(f"/buckets/{bucket}{page}").status_code == status
