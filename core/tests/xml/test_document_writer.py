"""The XML that the writer produces. The parser must read it back unchanged."""

import functools
from typing import Any
from xml.etree import ElementTree

import pytest
from bleepstore import xml
from bleepstore.xml import shapes
from bleepstore.xml.document_writer import HEAD
from bleepstore.xml.elements import NAMESPACE, Element, Shape, elements
from bleepstore.xml.shapes import (
    AccessControlPolicy,
    CommonPrefix,
    Grant,
    Grantee,
    ListAllMyBucketsResult,
    ListBucketResult,
    LocationConstraint,
    Object,
    Owner,
    Tag,
    Tagging,
)
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import rounds

slow = settings(max_examples=rounds(10, 50), suppress_health_check=[HealthCheck.too_slow])
SHAPES = [*Shape.__subclasses__(), *shapes.Checksum.__subclasses__()]
DOCUMENTS = sorted(
    set(SHAPES) - {element.kind for shape in SHAPES for element in elements(shape)},
    key=lambda shape: shape.__name__,
)
"""Shapes that no other shape contains."""


def root(inner: str, name: str = "ListBucketResult") -> bytes:
    return f'{HEAD}<{name} xmlns="{NAMESPACE}">{inner}</{name}>'.encode()


def test_fields_are_elements_in_their_order():
    result = ListBucketResult(name="b", prefix="", max_keys=0, is_truncated=False, key_count=-1)
    inner = (
        "<Name>b</Name><Prefix></Prefix><KeyCount>-1</KeyCount><MaxKeys>0</MaxKeys>"
        "<IsTruncated>false</IsTruncated>"
    )
    assert xml.write(result) == root(inner)


def test_none_and_empty_flattened_lists_are_left_out():
    assert xml.write(ListBucketResult()) == root("")


def test_flattened_lists_have_no_wrapper():
    result = ListBucketResult(
        contents=(Object(key="a", checksum_algorithm=("CRC32", "SHA1")), Object()),
        common_prefixes=(CommonPrefix(prefix="p/"),),
    )
    inner = (
        "<Contents><Key>a</Key><ChecksumAlgorithm>CRC32</ChecksumAlgorithm>"
        "<ChecksumAlgorithm>SHA1</ChecksumAlgorithm></Contents><Contents></Contents>"
        "<CommonPrefixes><Prefix>p/</Prefix></CommonPrefixes>"
    )
    assert xml.write(result) == root(inner)


def test_wrapped_lists_have_their_wrapper_even_if_empty():
    no_buckets = xml.write(ListAllMyBucketsResult(buckets=()))
    no_tags = xml.write(Tagging(tag_set=()))
    assert no_buckets == root("<Buckets></Buckets>", "ListAllMyBucketsResult")
    assert no_tags == root("<TagSet></TagSet>", "Tagging")


def test_id_of_an_owner_comes_first():
    """The order differs from the model, because some clients need it."""
    result = ListAllMyBucketsResult(owner=Owner(display_name="d", id="i"))
    inner = "<Owner><ID>i</ID><DisplayName>d</DisplayName></Owner>"
    assert xml.write(result) == root(inner, "ListAllMyBucketsResult")


def test_fields_that_entries_share_come_before_them():
    """Clients that parse a listing as a stream copy the name of the bucket to each object."""
    result = ListBucketResult(contents=(Object(),), is_truncated=True, name="b")
    inner = "<Name>b</Name><IsTruncated>true</IsTruncated><Contents></Contents>"
    assert xml.write(result) == root(inner)


def test_type_of_a_grantee_is_an_attribute():
    policy = AccessControlPolicy(grants=(Grant(grantee=Grantee(type='G"<', id="i")),))
    inner = (
        '<AccessControlList><Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" '
        'xsi:type="G&quot;&lt;"><ID>i</ID></Grantee></Grant></AccessControlList>'
    )
    assert xml.write(policy) == root(inner, "AccessControlPolicy")


@pytest.mark.parametrize("region", [None, ""])
def test_root_that_is_text_may_be_empty(region: str | None):
    assert xml.write(LocationConstraint(location_constraint=region)) == root("", "LocationConstraint")


@given(st.text(st.characters()))
def test_document_is_well_formed_for_any_key(key: str):
    """Wire trap 38: characters that XML cannot represent never break it (``encoding-type=url`` has them)."""
    document = xml.write(Tagging(tag_set=(Tag(key=key, value=key),)))

    tree = ElementTree.fromstring(document)
    leaf_texts = [element.text or "" for element in tree.iter() if len(element) == 0]
    expected = "".join(character if is_legal(character) else "\ufffd" for character in key)
    assert leaf_texts == [expected, expected]


def is_legal(character: str) -> bool:
    """Whether XML can represent the character: https://www.w3.org/TR/xml/#charsets."""
    return (
        character in "\t\n\r"
        or " " <= character <= "\ud7ff"
        or "\ue000" <= character <= "\ufffd"
        or character >= "\U00010000"
    )


LEGAL = st.characters(
    exclude_categories=["Cs"],
    exclude_characters=[character for character in map(chr, range(2**16)) if not is_legal(character)],
)


# --- write and read ---------------------------------------------------------------------------------


@functools.cache  # hypothesis looks at a strategy when it is first used, which takes longer than an example
def values(shape: type) -> st.SearchStrategy[Any]:
    """Any value of a shape that XML can represent."""
    fields = {element.field: field_values(shape, element) for element in elements(shape)}
    return st.builds(shape, **fields)


def field_values(shape: type, element: Element) -> st.SearchStrategy[Any]:
    single = scalars(element.kind)
    if element.many:
        several = st.lists(single, max_size=2).map(tuple)
        return several if element.required or default(shape, element) == () else several | st.none()
    # Attributes and text are always written.
    return single if element.required or element.attribute or element.text else single | st.none()


def default(shape: type, element: Element) -> Any:
    return getattr(shape, element.field)


def scalars(kind: type) -> st.SearchStrategy[Any]:
    if kind is str:
        return st.text(LEGAL, max_size=6)
    if kind is int:
        return st.integers(-(10**19), 10**19)
    if kind is bool:
        return st.booleans()
    return values(kind)


def test_line_feeds_and_tabs_of_an_attribute_are_kept() -> None:
    policy = shapes.AccessControlPolicy(grants=(shapes.Grant(grantee=shapes.Grantee(type="a\tb\nc\r")),))
    assert xml.read(shapes.AccessControlPolicy, xml.write(policy)) == policy


@pytest.mark.ci
@pytest.mark.parametrize("shape", DOCUMENTS, ids=lambda shape: shape.__name__)
@slow
@given(data=st.data())
def test_written_documents_are_read_back_equal(shape: type, data: st.DataObject):
    value = data.draw(values(shape))
    assert xml.read(shape, xml.write(value)) == value
