"""Compares the XML documents of all implemented operations with the SDK, which the server never imports.

The SDK's parser reads the server's replies, and the server's parser reads the requests of the SDK's
serializer. The shapes are generated from the SDK's model.
"""

import datetime
import functools
import runpy
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from bleepstore import xml
from bleepstore.http.dates import http_date, iso_time
from bleepstore.s3.unimplemented import UNCONFIGURED
from bleepstore.xml import job_shapes, shapes
from bleepstore.xml.elements import NAMESPACE, Element, elements
from botocore.handlers import escape_xml_payload
from botocore.loaders import Loader
from botocore.model import ListShape, ServiceModel, Shape, StructureShape
from botocore.parsers import create_parser
from botocore.serialize import create_serializer
from built_in_operations import REPLIES, REQUESTS, ROWS
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import rounds
from tests.support.xml_verdicts import HONOURED, IGNORED, JOB_ELEMENTS, REFUSED, REFUSED_JOBS

pytestmark = pytest.mark.ci

slow = settings(max_examples=rounds(10, 50), suppress_health_check=[HealthCheck.too_slow])
MODEL = ServiceModel(Loader().load_service_model("s3", "service-2"), "s3")
IMPLEMENTED = [
    row.name
    for row in ROWS
    if row.handler not in (None, UNCONFIGURED.get(row.name)) and row.name in MODEL.operation_names
]
LOCATION = "GetBucketLocation"
"""The root element contains only text, which the SDK reads with a special handler."""
SHAPED = sorted(set(REPLIES) - {LOCATION})


# --- the model --------------------------------------------------------------------------------------


def request_shape(operation: str) -> StructureShape | None:
    """The structure that is the XML body of a request."""
    input_shape = MODEL.operation_model(operation).input_shape
    payload = input_shape and input_shape.serialization.get("payload")
    shape = input_shape.members[payload] if payload else None
    return shape if isinstance(shape, StructureShape) else None


def reply_shape(operation: str) -> StructureShape | None:
    """The structure that is the XML body of a reply."""
    output = MODEL.operation_model(operation).output_shape
    if output is None:
        return None
    payload = output.serialization.get("payload")
    shape = output.members[payload] if payload else output
    return shape if isinstance(shape, StructureShape) and (payload or body_members(shape)) else None


def body_members(shape: StructureShape) -> dict[str, Shape]:
    """The members that are elements, or attributes, of the body."""
    return {name: member for name, member in shape.members.items() if "location" not in member.serialization}


def element_name(member_name: str, member: Shape) -> str:
    """The element name of a member. A flattened list has the name of its items."""
    if isinstance(member, ListShape) and member.serialization.get("flattened"):
        inner = member.member.serialization.get("name")
        if inner is not None:
            return inner
    return member.serialization.get("name", member_name)


# --- values: shapes and equal dictionaries of the SDK -----------------------------------------------


def text(*, carriage_return: bool) -> st.SearchStrategy[str]:
    """Text that XML can represent, without carriage returns.

    The SDK sends these unescaped, so that parsers read line feeds.
    """
    excluded = {*map(chr, range(32)), "\ufffe", "\uffff"} - {"\t", "\n", "\r" if carriage_return else ""}
    return st.text(st.characters(exclude_categories=["Cs"], exclude_characters=excluded), max_size=8)


TIMES = st.integers(0, 4_000_000_000_000)


@functools.cache  # hypothesis looks at a strategy when it is first used, which takes longer than an example
def pairs(ours: type, model: StructureShape, *, reply: bool) -> st.SearchStrategy[tuple[Any, dict[str, Any]]]:
    """A shape with values, and an equal dictionary of the SDK."""
    known = {element.name: element for element in elements(ours)}
    choices: dict[str, st.SearchStrategy[tuple[str, Any, Any]]] = {}
    required: set[str] = set()
    for member_name, member in body_members(model).items():
        element = known[element_name(member_name, member).removeprefix("xsi:")]
        value = member_pairs(element, member, reply=reply)
        choices[member_name] = value.map(functools.partial(_named, element.field))
        if element.required or element.attribute:
            required.add(member_name)

    def build(chosen: dict[str, tuple[str, Any, Any]]) -> tuple[Any, dict[str, Any]]:
        return (
            ours(**{field: value for field, value, _ in chosen.values()}),
            {name: sdk for name, (_, _, sdk) in chosen.items()},
        )

    return st.fixed_dictionaries(
        {name: choices[name] for name in choices if name in required},
        optional={name: choices[name] for name in choices if name not in required},
    ).map(build)


def _named(field: str, pair: tuple[Any, Any]) -> tuple[str, Any, Any]:
    return field, *pair


def member_pairs(element: Element, member: Shape, *, reply: bool) -> st.SearchStrategy[tuple[Any, Any]]:
    if isinstance(member, ListShape):
        # The SDK returns no list for an empty flattened list.
        min_size = 1 if element.wrapped is None else 0
        inner = st.lists(
            scalar_pairs(element.kind, member.member, reply=reply), min_size=min_size, max_size=3
        )
        return inner.map(lambda items: (tuple(ours for ours, _ in items), [sdk for _, sdk in items]))
    return scalar_pairs(element.kind, member, reply=reply)


def scalar_pairs(kind: type, member: Shape, *, reply: bool) -> st.SearchStrategy[tuple[Any, Any]]:
    if isinstance(member, StructureShape):
        return pairs(kind, member, reply=reply)
    match member.type_name:
        case "boolean":
            return st.booleans().map(lambda value: (value, value))
        case "integer" | "long":
            return st.integers(-(2**31), 2**63 - 1).map(lambda value: (value, value))
        case "timestamp":
            form = member.serialization.get("timestampFormat", "iso8601")
            return TIMES.map(reply_time if reply else functools.partial(request_time, form=form))
        case _:
            enum = getattr(member, "enum", None)
            values = st.sampled_from(enum) if enum else text(carriage_return=reply)
            return values.map(lambda value: (value, value))


def moment(seconds: int) -> datetime.datetime:
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC)


def reply_time(milliseconds: int) -> tuple[str, datetime.datetime]:
    """Times in replies have whole seconds (``http.dates``)."""
    return iso_time(milliseconds), moment(milliseconds // 1000)


def request_time(milliseconds: int, form: str) -> tuple[str, datetime.datetime]:
    """A time as the SDK sends it, in the format of the model."""
    seconds = milliseconds // 1000
    when = moment(seconds)
    by_format = {"iso8601": when.strftime("%Y-%m-%dT%H:%M:%SZ"), "rfc822": http_date(seconds * 1000)}
    return by_format[form], when


# --- all operations ---------------------------------------------------------------------------------


def test_every_implemented_operation_with_a_document_has_a_shape():
    assert set(REQUESTS) == {name for name in IMPLEMENTED if request_shape(name)}
    assert set(REPLIES) == {name for name in IMPLEMENTED if reply_shape(name)}


def test_shapes_are_generated_from_the_model():
    generator = runpy.run_path(str(Path(__file__).parents[3] / "tools" / "xml_shapes.py"))
    for path, source in generator["modules"]():
        assert path.read_text(encoding="utf-8") == source, "run make schemas"


def missing_elements(ours: type, model: StructureShape) -> Iterator[str]:
    known = {element.name: element for element in elements(ours)}
    for member_name, member in body_members(model).items():
        element = known.get(element_name(member_name, member).removeprefix("xsi:"))
        inner = member.member if isinstance(member, ListShape) else member
        if element is None:
            yield f"{model.name}.{member_name}"
        elif isinstance(inner, StructureShape):
            yield from missing_elements(element.kind, inner)


def test_shapes_have_each_element_of_the_model():
    """If this fails, run ``make schemas``."""
    documents = [(ours, request_shape(name)) for name, ours in REQUESTS.items()]
    documents += [(REPLIES[name], reply_shape(name)) for name in SHAPED]
    missing = {name for ours, model in documents for name in missing_elements(ours, model)}
    assert missing == set()


def names_in(shape: Shape) -> Iterator[str]:
    """The elements and values in a request that need a verdict."""
    if isinstance(shape, ListShape):
        yield from names_in(shape.member)
    elif isinstance(shape, StructureShape):
        for member_name, member in body_members(shape).items():
            name = f"{shape.name}.{member_name}"
            yield name
            if name not in REFUSED and name not in IGNORED:
                yield from names_in(member)
    else:
        yield from (f"{shape.name}={value}" for value in getattr(shape, "enum", ()))


def request_names() -> set[str]:
    """S3 Select and the server for tests bring their own handlers."""
    served = {row.name for row in ROWS if row.handler} & set(MODEL.operation_names)
    documents = [request_shape(name) for name in (*served, "RestoreObject")]
    documents.append(MODEL.operation_model("SelectObjectContent").input_shape)
    return {name for document in documents if document for name in names_in(document)}


def test_each_element_and_value_of_a_request_has_one_verdict():
    """If this fails, see ``tests/support/xml_verdicts.py``."""
    assert sorted([*HONOURED, *REFUSED, *IGNORED]) == sorted(request_names())


def job_elements(shape: type) -> Iterator[tuple[str, str]]:
    for element in elements(shape):
        yield shape.__name__, element.name
        if element.kind not in (str, int, bool) and element.name not in REFUSED_JOBS:
            yield from job_elements(element.kind)


def test_each_element_of_a_job_has_a_verdict():
    """If this fails, see ``tests/support/xml_verdicts.py``."""
    decided = {(shape, name) for shape, names in JOB_ELEMENTS.items() for name in names.split()}
    assert set(job_elements(job_shapes.CreateJobRequest)) == decided


# --- replies: written by the server, parsed by the SDK ----------------------------------------------


def parsed(operation: str, body: bytes) -> dict[str, Any]:
    """Parse a body with the SDK."""
    parser = create_parser("rest-xml")
    response = {"status_code": 200, "headers": {}, "body": body, "context": {"operation_name": operation}}
    result: dict[str, Any] = parser.parse(response, MODEL.operation_model(operation).output_shape)
    del result["ResponseMetadata"]
    return result


@pytest.mark.full
@pytest.mark.parametrize("operation", SHAPED)
@slow
@given(data=st.data())
def test_reply_is_read_by_the_sdk(operation: str, data: st.DataObject):
    model = reply_shape(operation)
    assert model is not None
    ours, expected = data.draw(pairs(REPLIES[operation], model, reply=True))

    body = xml.write(ours)

    assert ElementTree.fromstring(body).tag == f"{{{NAMESPACE}}}{REPLIES[operation].__name__}"
    output = MODEL.operation_model(operation).output_shape
    payload = output.serialization.get("payload") if output else None
    assert parsed(operation, body) == ({payload: expected} if payload else expected)


# --- requests: written by the SDK, parsed by the server ---------------------------------------------


def serialized(operation: str, document: dict[str, Any]) -> bytes:
    """The body that the SDK sends."""
    model = MODEL.operation_model(operation)
    shape = model.input_shape
    parameters: dict[str, Any] = {
        name: "name" for name in shape.required_members if name in ("Bucket", "Key")
    }
    parameters[shape.serialization["payload"]] = document
    if "UploadId" in shape.members:
        parameters["UploadId"] = "upload"
    request = create_serializer("rest-xml", include_validation=False).serialize_to_request(parameters, model)
    body = request["body"]
    return body if isinstance(body, bytes) else body.encode()


@pytest.mark.full
@pytest.mark.parametrize("operation", sorted(REQUESTS))
@slow
@given(data=st.data())
def test_request_of_the_sdk_is_read(operation: str, data: st.DataObject):
    model = request_shape(operation)
    assert model is not None
    ours, document = data.draw(pairs(REQUESTS[operation], model, reply=False))
    assert xml.read(REQUESTS[operation], serialized(operation, document)) == ours


def test_line_ends_in_keys_survive_as_the_sdk_escapes_them():
    request = {"body": serialized("DeleteObjects", {"Objects": [{"Key": "a\rb\nc\r\n"}]})}
    escape_xml_payload(request)
    assert xml.read(shapes.Delete, request["body"]).objects[0].key == "a\rb\nc\r\n"
