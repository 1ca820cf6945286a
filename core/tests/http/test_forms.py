"""The form of a browser's upload, received in pieces of any size."""

import asyncio
from collections.abc import AsyncIterator

import pytest
from bleepstore.errors import S3Error
from bleepstore.http.bodies.forms import MAX_FIELD_BYTES, Form
from hypothesis import given
from hypothesis import strategies as st

pytestmark = pytest.mark.anyio

BOUNDARY = "----browser"
DELIMITER = f"--{BOUNDARY}".encode()
CONTENT_TYPE = f"multipart/form-data; boundary={BOUNDARY}"


def form(
    fields: list[tuple[str, str]], file: bytes | None, filename: str = "a.txt", after: str = ""
) -> bytes:
    """Encode a form. ``after`` is the name of a field that follows the file."""
    parts = [
        f'Content-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'.encode() for name, value in fields
    ]
    if file is not None:
        head = (
            f'Content-Disposition: form-data; name="file"; filename="{filename}"\r\nContent-Type: x/y\r\n\r\n'
        )
        parts.append(head.encode() + file + b"\r\n")
    if after:
        parts.append(f'Content-Disposition: form-data; name="{after}"\r\n\r\nlate\r\n'.encode())
    lead = f"--{BOUNDARY}\r\n".encode()
    return b"".join(lead + part for part in parts) + f"--{BOUNDARY}--\r\n".encode()


async def pieces(data: bytes, size: int) -> AsyncIterator[bytes]:
    for start in range(0, len(data), size):
        yield data[start : start + size]


async def parse(data: bytes, size: int = 1 << 20, content_type: str = CONTENT_TYPE) -> tuple[Form, bytes]:
    """Parse a form that arrives in pieces of ``size`` bytes. Return it, and the content of its file."""
    reader = Form(pieces(data, size), content_type)
    await reader.read_fields()
    return reader, b"".join([piece async for piece in reader.file()])


@given(
    file=st.binary(max_size=300) | st.sampled_from([b"\r\n--" + BOUNDARY.encode(), b"--", b"\r\n\r\n"]),
    value=st.text(max_size=20).filter(lambda text: "\r" not in text and "\n" not in text),
    size=st.integers(1, 400),
)
def test_fields_and_file_do_not_depend_on_the_piece_size(file, value, size):
    if b"\r\n" + DELIMITER in b"\r\n" + file:
        file = file.replace(b"-", b"_")
    data = form([("Key", "k"), ("x-amz-meta-a", value)], file)

    parsed, content = asyncio.run(parse(data, size))

    assert parsed.fields == {"key": "k", "x-amz-meta-a": value}
    assert content == file


async def test_fields_after_the_file_are_ignored():
    parsed, content = await parse(form([("key", "k")], b"content", after="acl"))
    assert parsed.fields == {"key": "k"}
    assert content == b"content"


@pytest.mark.parametrize("name", ["a.txt", "folder/a.txt", "C:\\\\folder\\\\a.txt"])
async def test_folders_are_removed_from_the_file_name(name):
    parsed, _ = await parse(form([("key", "k")], b"x", filename=name))
    assert parsed.filename == "a.txt"


async def error_code(data: bytes, content_type: str = CONTENT_TYPE) -> str:
    with pytest.raises(S3Error) as caught:
        await parse(data, content_type=content_type)
    return caught.value.code


async def test_form_without_a_file_or_with_two_is_refused():
    assert await error_code(form([("key", "k")], None)) == "InvalidArgument"
    assert await error_code(form([("key", "k")], b"one", after="file")) == "InvalidArgument"


async def test_repeated_field_is_refused():
    assert await error_code(form([("key", "a"), ("KEY", "b")], b"x")) == "InvalidArgument"


async def test_size_of_fields_before_the_file_is_bounded():
    assert await error_code(form([("a", "x" * MAX_FIELD_BYTES)], b"x")) == "MaxPostPreDataLengthExceededError"
    many = [(f"x-amz-meta-{number}", "x" * 100) for number in range(1000)]
    assert await error_code(form(many, b"x")) == "MaxPostPreDataLengthExceededError"


async def test_large_file_is_not_counted_as_fields():
    file = b"x" * (3 * MAX_FIELD_BYTES)
    _, content = await parse(form([("key", "k")], file))
    assert content == file


@pytest.mark.parametrize(
    "data",
    [
        pytest.param(b"", id="empty"),
        pytest.param(b"nonsense", id="no boundary"),
        pytest.param(b"--other\r\n\r\n", id="other boundary"),
        pytest.param(form([("key", "k")], b"content")[:-30], id="truncated"),
        pytest.param(
            DELIMITER + b"\r\nContent-Disposition: form-data\r\n\r\nx\r\n" + DELIMITER + b"--",
            id="field without a name",
        ),
        pytest.param(DELIMITER + b"\r\n" + b"A: b\r\n" * 100 + b"\r\nx", id="too many headers"),
    ],
)
async def test_body_that_is_not_a_form_is_refused(data):
    assert await error_code(data) in ("MalformedPOSTRequest", "InvalidArgument")


@pytest.mark.parametrize("content_type", ["multipart/form-data", "multipart/form-data; boundary=", "x"])
async def test_content_type_without_a_boundary_is_refused(content_type):
    assert await error_code(form([], b"x"), content_type) == "MalformedPOSTRequest"


@pytest.mark.parametrize("size", [1, 7, 1 << 20])
async def test_empty_lines_before_the_first_boundary_are_skipped_and_nothing_else(size: int) -> None:
    whole = form([("key", "k")], b"content")
    reader, content = await parse(b"\r\n\n" + whole, size)
    assert reader.fields == {"key": "k"}
    assert content == b"content"

    with pytest.raises(S3Error) as caught:
        await parse(b"\r\npreamble\r\n" + whole, size)
    assert caught.value.code == "MalformedPOSTRequest"


SMALL_FORM = form([("key", "k")], b"content")


async def error_code_and_bytes_read(data: bytes, size: int = 4096) -> tuple[str, int]:
    read = 0

    async def counted() -> AsyncIterator[bytes]:
        nonlocal read
        async for piece in pieces(data, size):
            read += len(piece)
            yield piece

    async def read_all() -> None:
        reader = Form(counted(), CONTENT_TYPE)
        await reader.read_fields()
        async for _ in reader.file():
            pass

    with pytest.raises(S3Error) as caught:
        await read_all()
    return caught.value.code, read


LONG = 50 * MAX_FIELD_BYTES
PADDED_FORMS = {
    "preamble": b"x" * LONG + b"\r\n" + SMALL_FORM,
    "preamble of hyphens": b"-" * LONG + b"\r\n" + SMALL_FORM,
    "empty lines": b"\r\n" * LONG + SMALL_FORM,
    "padding of the first boundary": SMALL_FORM.replace(DELIMITER, DELIMITER + b" " * LONG, 1),
    "padding before the file": SMALL_FORM.replace(b"k\r\n" + DELIMITER, b"k\r\n" + DELIMITER + b"\t" * LONG),
    "spaces in a header": SMALL_FORM.replace(b": ", b":" + b" " * LONG, 1),
}


@pytest.mark.parametrize("name", PADDED_FORMS)
async def test_long_padding_before_the_file_is_refused_early(name):
    code, read = await error_code_and_bytes_read(PADDED_FORMS[name])
    assert code in ("MalformedPOSTRequest", "MaxPostPreDataLengthExceededError")
    assert read < 3 * MAX_FIELD_BYTES


async def test_long_padding_after_the_file_is_refused():
    whole = form([("key", "k")], b"content", after="acl")
    padded = whole.replace(b"content\r\n" + DELIMITER, b"content\r\n" + DELIMITER + b" " * LONG)
    try:
        _, content = await parse(padded)
    except S3Error:
        return
    assert len(content) > LONG  # old versions of the parser know no padding, so it is a part of the file


async def test_long_epilogue_and_long_field_after_the_file_are_ignored():
    whole = form([("key", "k")], b"content", after="thumbnail").replace(b"late", b"x" * LONG)
    _, content = await parse(whole + b"x" * LONG)
    assert content == b"content"


@pytest.mark.parametrize("size", [1000, 1 << 20])
async def test_limit_counts_each_byte_before_the_file(size):
    overhead = form([("a", "")], b"content").index(b"content")
    value = "x" * (MAX_FIELD_BYTES - overhead)
    _, content = await parse(form([("a", value)], b"content"), size)
    assert content == b"content"

    code, _ = await error_code_and_bytes_read(form([("a", value + "x")], b"content"), size)
    assert code == "MaxPostPreDataLengthExceededError"


async def test_boundary_with_a_line_break_is_refused():
    assert await error_code(SMALL_FORM, 'multipart/form-data; boundary="a\rb"') == "MalformedPOSTRequest"
