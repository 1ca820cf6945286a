"""The spelling of header names, and the escapes in error documents."""

from typing import Any
from xml.etree import ElementTree

import pytest
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.s3.error_replies import error_document

GET = b"GET /b/k?x=1 HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"


@pytest.mark.anyio
@pytest.mark.parametrize("serve", ["fast"], indirect=True)
async def test_names_of_headers_are_written_as_s3_writes_them(serve: Any) -> None:
    """JetS3t finds neither ``date`` nor ``etag``."""

    async def answer(x: Exchange) -> Reply:
        return Reply(headers={"etag": '"e"', "last-modified": "then", "x-amz-meta-a": "1"}, body=b"hi")

    async with serve(answer) as wire:
        reply = await wire.send(GET)

    head, _, _ = reply.decode().partition("\r\n\r\n")
    names = [line.partition(":")[0] for line in head.split("\r\n")[1:]]
    assert names == [
        "Date",
        "Server",
        "x-amz-request-id",
        "x-amz-id-2",
        "ETag",
        "Last-Modified",
        "x-amz-meta-a",
        "Content-Length",
        "Connection",
    ]


def test_documents_escape_what_xml_cannot_hold() -> None:
    error = S3Error("InvalidArgument", "\x00\x0b<]]>&\ud800\uffff", ArgumentName="\r\n")
    root = ElementTree.fromstring(error_document(error, "/a&b", "ID", "HOST"))
    assert root.findtext("Message") == "\ufffd\ufffd<]]>&?\ufffd"
    assert root.findtext("ArgumentName") == "\r\n"
