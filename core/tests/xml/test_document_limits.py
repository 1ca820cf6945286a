"""Documents that would need much time or memory. The parser stops early and does not block the server."""

from collections.abc import Coroutine
from typing import Any

import pytest
from bleepstore import xml
from bleepstore.errors import S3Error
from bleepstore.xml.document_reader import MAX_TOKEN_BYTES, MAX_UNKNOWN, PIECE_BYTES
from bleepstore.xml.shapes import CompleteMultipartUpload, Delete

SIZE = 5 * 1024 * 1024


def filled(start: bytes, item: bytes, end: bytes = b"") -> bytes:
    return start + item * (SIZE // len(item)) + end


def pieces_read(reading: Coroutine[Any, Any, Any]) -> tuple[int, str]:
    """The number of parsed pieces, between which the event loop ran, and the error code."""
    turns = 0
    try:
        while True:
            reading.send(None)
            turns += 1
    except StopIteration:
        return turns, ""
    except S3Error as error:
        return turns, error.code


OBJECT = b"<Object><Key>a</Key></Object>"


@pytest.mark.parametrize(
    ("document", "most"),
    [
        (filled(b"<Delete>", OBJECT, b"</Delete>"), 1001 * len(OBJECT)),
        (filled(b"<Delete>", b"<a/>", b"</Delete>"), (MAX_UNKNOWN + 1) * 4),
        (filled(b"<Delete>" + OBJECT[:-9], b"<a/>", b"</Object></Delete>"), (MAX_UNKNOWN + 4) * 4),
        (filled(b"<Delete>", b'<a xmlns="b"><c/></a>', b"</Delete>"), (MAX_UNKNOWN + 1) * 21),
        (
            b"<Delete " + b" ".join(b'a%d=""' % n for n in range(SIZE // 16)) + b"></Delete>",
            MAX_TOKEN_BYTES + PIECE_BYTES,
        ),
        (filled(b"<Delete><!--", b"a", b"--></Delete>"), MAX_TOKEN_BYTES + PIECE_BYTES),
    ],
    ids=["objects", "unknown", "unknown in an object", "another namespace", "attributes", "comment"],
)
def test_parser_stops_at_the_first_exceeded_limit(document: bytes, most: int):
    pieces, code = pieces_read(xml.read_in_turns(Delete, document))
    assert code == "MalformedXML"
    assert pieces <= most // PIECE_BYTES + 2


def test_delete_with_more_than_thousand_objects_is_malformed():
    assert len(xml.read(Delete, b"<Delete>%b</Delete>" % (OBJECT * 1000)).objects) == 1000
    with pytest.raises(S3Error):
        xml.read(Delete, b"<Delete>%b</Delete>" % (OBJECT * 1001))


@pytest.mark.ci
def test_parsing_the_longest_list_of_parts_does_not_block_the_event_loop():
    part = b"<Part><PartNumber>1</PartNumber><ETag>0123456789abcdef0123456789abcdef</ETag></Part>"
    document = b"<CompleteMultipartUpload>%b</CompleteMultipartUpload>" % (part * 10_000)
    assert pieces_read(xml.read_in_turns(CompleteMultipartUpload, document)) == (
        -(-len(document) // PIECE_BYTES),
        "",
    )
    assert len(xml.read(CompleteMultipartUpload, document).parts) == 10_000
