"""Documents that would need much time or memory. The parser stops early and does not block the server."""

import math
from collections.abc import Coroutine
from typing import Any, NamedTuple

import pytest
from bleepstore import xml
from bleepstore.errors import S3Error
from bleepstore.xml.document_reader import MAX_TOKEN_BYTES, MAX_UNKNOWN, PIECE_BYTES
from bleepstore.xml.shapes import CompleteMultipartUpload, Delete

SIZE = 5 * 1024 * 1024


def filled(start: bytes, item: bytes, end: bytes = b"") -> bytes:
    """A document in which ``item`` is repeated to fill SIZE bytes."""
    return start + item * (SIZE // len(item)) + end


class Parsing(NamedTuple):
    turns: int
    """How often the parser yielded to the event loop: once for each piece."""
    error_code: str | None


def run_parser(reading: Coroutine[Any, Any, Any]) -> Parsing:
    turns = 0
    try:
        while True:
            reading.send(None)
            turns += 1
    except StopIteration:
        return Parsing(turns, error_code=None)
    except S3Error as error:
        return Parsing(turns, error_code=error.code)


OBJECT = b"<Object><Key>a</Key></Object>"


@pytest.mark.parametrize(
    ("document", "max_bytes_read"),
    [
        pytest.param(filled(b"<Delete>", OBJECT, b"</Delete>"), 1001 * len(OBJECT), id="objects"),
        pytest.param(filled(b"<Delete>", b"<a/>", b"</Delete>"), (MAX_UNKNOWN + 1) * 4, id="unknown"),
        pytest.param(
            filled(b"<Delete><Object><Key>a</Key>", b"<a/>", b"</Object></Delete>"),
            (MAX_UNKNOWN + 4) * 4,
            id="unknown in an object",
        ),
        pytest.param(
            filled(b"<Delete>", b'<a xmlns="b"><c/></a>', b"</Delete>"),
            (MAX_UNKNOWN + 1) * 21,
            id="another namespace",
        ),
        pytest.param(
            b"<Delete " + b" ".join(b'a%d=""' % number for number in range(SIZE // 16)) + b"></Delete>",
            MAX_TOKEN_BYTES + PIECE_BYTES,
            id="attributes",
        ),
        pytest.param(
            filled(b"<Delete><!--", b"a", b"--></Delete>"), MAX_TOKEN_BYTES + PIECE_BYTES, id="comment"
        ),
    ],
)
def test_parser_stops_at_the_first_exceeded_limit(document: bytes, max_bytes_read: int):
    parsing = run_parser(xml.read_in_turns(Delete, document))
    assert parsing.error_code == "MalformedXML"
    assert parsing.turns <= max_bytes_read // PIECE_BYTES + 2


def test_delete_with_more_than_thousand_objects_is_malformed():
    largest = xml.read(Delete, b"<Delete>%b</Delete>" % (OBJECT * 1000))
    assert len(largest.objects) == 1000

    with pytest.raises(S3Error) as raised:
        xml.read(Delete, b"<Delete>%b</Delete>" % (OBJECT * 1001))
    assert raised.value.code == "MalformedXML"


@pytest.mark.ci
def test_parsing_the_longest_list_of_parts_does_not_block_the_event_loop():
    part = b"<Part><PartNumber>1</PartNumber><ETag>0123456789abcdef0123456789abcdef</ETag></Part>"
    document = b"<CompleteMultipartUpload>%b</CompleteMultipartUpload>" % (part * 10_000)

    parsing = run_parser(xml.read_in_turns(CompleteMultipartUpload, document))

    assert parsing.error_code is None
    assert parsing.turns == math.ceil(len(document) / PIECE_BYTES)
    assert len(xml.read(CompleteMultipartUpload, document).parts) == 10_000
