"""The canonical encoding: values are decoded unchanged, equal values have equal bytes, others are refused.

Also the encoding between processes of a server.
"""

import contextlib
import enum
import types
import typing
from collections.abc import Mapping
from dataclasses import fields, make_dataclass, replace
from typing import Any

import pytest
from bleepstore import metadata
from bleepstore.metadata import (
    ObjectProperties,
    _adoption_commands,
    _file_commands,
    _inline_repair,
    _served_bucket,
    bucket_copies,
    codec,
    commands,
    event_commands,
    job_commands,
    object_annotations,
    rehearsal_commands,
    rename_commands,
    replication_commands,
    restore_commands,
    watch_commands,
    write_times,
)
from bleepstore.metadata.arrivals import ARRIVAL_HEADER, with_arrival
from bleepstore.metadata.codec import _RECORDS, Undecodable, decode, decode_command, encode
from bleepstore.metadata.commands import (
    Attributes,
    Command,
    CommitObject,
    CompleteUpload,
    Condition,
    Content,
    DeleteBucket,
    DeleteObject,
)
from bleepstore.sqlite.apply.machine import APPLY
from bleepstore.sqlite.checksums.backfill import FillChecksums
from bleepstore.sqlite.concurrency.packing import pack, unpack
from bleepstore.sqlite.shrinking import Shrink
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

pytestmark = pytest.mark.ci

patient = settings(suppress_health_check=[HealthCheck.too_slow])
"""How long an example takes depends on what else the machine does."""

COMMANDS = [
    kind
    for module in (
        _adoption_commands,
        _file_commands,
        _inline_repair,
        _served_bucket,
        bucket_copies,
        commands,
        event_commands,
        job_commands,
        object_annotations,
        rehearsal_commands,
        rename_commands,
        replication_commands,
        restore_commands,
        watch_commands,
        write_times,
    )
    for kind in vars(module).values()
    if isinstance(kind, type) and issubclass(kind, Command) and kind is not Command
]
RESULTS = [metadata.BucketRecord, metadata.Committed, metadata.UploadRecord]


def values_of(hint: Any) -> st.SearchStrategy[Any]:
    """Values for a field, by its annotation."""
    origin = typing.get_origin(hint)
    arguments = typing.get_args(hint)
    if origin in (types.UnionType, typing.Union):
        return st.one_of([values_of(argument) for argument in arguments])
    if origin is tuple and arguments[-1] is Ellipsis:
        return st.lists(values_of(arguments[0]), max_size=4).map(tuple)
    if origin is tuple:
        return st.tuples(*(values_of(argument) for argument in arguments))
    if origin is frozenset:
        return st.frozensets(values_of(arguments[0]), max_size=4)
    if origin is Mapping:
        return st.dictionaries(values_of(arguments[0]), values_of(arguments[1]), max_size=4)
    simple = {
        str: st.text(max_size=12),
        int: st.integers(-(1 << 70), 1 << 70),
        bool: st.booleans(),
        bytes: st.binary(max_size=12),
        types.NoneType: st.none(),
    }
    return simple[hint] if hint in simple else records_of(hint)


def records_of(kind: type) -> st.SearchStrategy[Any]:
    hints = typing.get_type_hints(
        kind, vars(object_annotations) | vars(commands) | vars(rename_commands) | vars(metadata)
    )
    return st.builds(kind, **{field.name: values_of(hints[field.name]) for field in fields(kind)})


any_command = st.one_of([records_of(kind) for kind in COMMANDS])
any_value = st.one_of([records_of(kind) for kind in (*COMMANDS, *RESULTS)])


def test_every_command_can_be_encoded_and_applied() -> None:
    assert set(COMMANDS) <= set(_RECORDS.values())
    assert {*COMMANDS, Shrink, FillChecksums} == set(APPLY)


@patient
@given(any_value)
def test_encoded_commands_decode_to_equal_values(value: Any) -> None:
    decoded = decode(encode(value))
    assert decoded == value
    assert type(decoded) is type(value)


@patient
@given(any_command)
def test_decode_command_returns_the_encoded_command(command: Command) -> None:
    assert decode_command(memoryview(encode(command))) == command


@patient
@given(any_value, any_value)
def test_values_are_equal_exactly_if_their_encodings_are(first: Any, second: Any) -> None:
    assert (first == second) is (encode(first) == encode(second))


@patient
@given(st.dictionaries(st.text(max_size=5), st.text(max_size=5), min_size=2), st.randoms())
def test_encoding_does_not_depend_on_the_order_of_a_mapping(headers: dict[str, str], chance: Any) -> None:
    items = list(headers.items())
    chance.shuffle(items)
    assert encode(Attributes(headers=dict(items))) == encode(Attributes(headers=headers))


def test_lists_are_encoded_like_tuples_and_buffers_like_bytes() -> None:
    assert encode([1, [b"2"]]) == encode((1, (bytearray(b"2"),)))


@patient
@given(st.integers(-(1 << 200), 1 << 200))
@example(-128)
@example(-129)
@example(127)
@example(128)
@example(0)
def test_integers_have_their_shortest_form(number: int) -> None:
    size = encode(number)[2]
    assert decode(encode(number)) == number
    if size > 1:
        with pytest.raises(OverflowError):
            number.to_bytes(size - 1, "big", signed=True)


def test_encoding_equals_that_of_older_versions() -> None:
    assert encode(DeleteBucket(id="é", at=-2, bucket=300)) == (
        b"\x02RS\x00\x00\x00\x0cDeleteBucket\x00\x00\x00\x03S\x00\x00\x00\x02\xc3\xa9I\x01\xfeI\x02\x01\x2c"
    )


def test_command_without_origin_is_encoded_as_by_older_versions() -> None:
    command = DeleteObject(id="1", at=2, bucket=3, key="k")
    start = b"S\x00\x00\x00\x011I\x01\x02I\x01\x03S\x00\x00\x00\x01k"
    head = b"\x02RS\x00\x00\x00\x0cDeleteObject\x00\x00\x00"
    assert encode(command) == head + b"\x04" + start
    condition = b"RS\x00\x00\x00\x09Condition\x00\x00\x00\x00"
    event = b"S\x00\x00\x00\x10s3:ObjectRemoved"
    assert encode(replace(command, origin="who ip id")) == (
        head + b"\x0b" + start + b"N" + condition + b"M\x00\x00\x00\x00NF" + event
        + b"S\x00\x00\x00\x09who ip id"
    )  # fmt: skip


@pytest.mark.parametrize(
    ("kind", "level"),
    [
        (commands.CommitObject, 1),
        (commands.CopyObject, 1),
        (commands.CompleteUpload, 1),
        (commands.DeleteObject, 1),
        (commands.PutObjectDocument, 1),
        (commands.LockVersion, 3),
    ],
)
def test_origin_and_replica_are_the_last_fields_and_raise_the_level(kind: type[Any], level: int) -> None:
    """Older versions of a cluster do not read these fields, so they must never get them."""
    last = ("origin",) if kind is commands.CopyObject else ("origin", "replica")
    added_later = ("annotations_of", "expected", "kept_in")
    names = tuple(name for name in codec.FIELDS[kind] if name not in added_later)
    assert names[-len(last) :] == last

    required = {field.name: None for field in fields(kind) if field.default is field.default_factory}
    if "properties" in required:
        required["properties"] = ObjectProperties(owner="o")
    command = kind(**required)
    assert command.level == level

    command.origin = "who ip id"
    assert command.level == commands.EVENT_LEVEL
    announced = commands.Reserve(id="", at=1, reservation="", holder="", fingerprint="", command=command)
    assert announced.level == commands.EVENT_LEVEL
    if "replica" in last:
        command.replica = True
        assert command.level == commands.REPLICATION_LEVEL


def test_expected_tags_are_the_last_field_and_raise_the_level() -> None:
    assert codec.FIELDS[commands.PutObjectDocument][-1] == "expected"
    change = {"id": "", "at": 1, "bucket": 1, "key": "k", "version": None, "name": "tags", "body": b"a=1"}
    assert commands.PutObjectDocument(**change, expected=None).level == 1
    assert commands.PutObjectDocument(**change, expected=b"").level == 14


@pytest.mark.parametrize("kind", [commands.CommitObject, commands.CopyObject, commands.CreateUpload])
def test_encryption_of_a_write_raises_the_level(kind: type[Any]) -> None:
    required = {field.name: None for field in fields(kind) if field.default is field.default_factory}
    attributes = Attributes(encryption=metadata.Encryption("AES256", 1, "key"))
    command = kind(**required | {"properties": ObjectProperties(owner="o", attributes=attributes)})
    assert command.level == commands.ENCRYPTION_LEVEL


def test_expected_document_raises_the_level() -> None:
    """Older versions of a cluster would replace a document that has changed."""
    command = commands.PutBucketDocument(id="", at=1, bucket=1, name="metrics", body=None)
    assert command.level == 1
    command.replaces = commands.digest(b"x")
    assert command.level == commands.EVENT_LEVEL


def test_version_1_is_read() -> None:
    """Bytes written by commit f5aed7d: a command with flat properties, and a result."""
    content = Content(size=0)
    attributes = Attributes(metadata={"who": "me"})
    condition = Condition(if_none_match=True)
    values = ("1", 2, 3, "k", content, "e", "owner", attributes, b"acl", b"tags", condition, "event", "r")
    written = b"\x01RS\x00\x00\x00\x0cCommitObject\x00\x00\x00\x0d" + b"".join(
        encode(value)[1:] for value in values
    )
    assert decode(written) == CommitObject(
        id="1",
        at=2,
        bucket=3,
        key="k",
        content=content,
        etag="e",
        properties=ObjectProperties(owner="owner", acl=b"acl", tags=b"tags", attributes=attributes),
        condition=condition,
        event="event",
        reservation="r",
    )
    committed = (
        b"\x01RS\x00\x00\x00\x09Committed\x00\x00\x00\x06I\x01\x07S\x00\x00\x00\x01eI\x01\x05I\x01\x06NN"
    )
    assert decode(committed) == metadata.Committed(seq=7, etag="e", size=5, modified=6)


def test_field_that_a_newer_version_added_is_left_out_at_its_default(monkeypatch: Any) -> None:
    """Older versions must read the commands while a cluster is upgraded node by node."""
    newer: Any = make_dataclass(
        "CommitObject", [("retention", int, 0)], bases=(CommitObject,), kw_only=True, slots=True
    )
    monkeypatch.setitem(codec.FIELDS, newer, tuple(field.name for field in fields(newer)))
    monkeypatch.setitem(codec._WRITERS, newer, codec._record_writer(newer))
    values: dict[str, Any] = {"id": "1", "at": 2, "bucket": 3, "key": "k", "content": Content(size=0)}
    values |= {"etag": "e", "properties": ObjectProperties(owner="o")}
    assert decode(encode(newer(**values))) == CommitObject(**values)
    with pytest.raises(Undecodable):
        decode(encode(newer(**values, retention=1)))


def test_trailing_fields_at_their_defaults_are_left_out() -> None:
    assert encode(Content(size=0)) == b"\x02RS\x00\x00\x00\x07Content\x00\x00\x00\x01I\x01\x00"
    assert encode(Content(size=0, data=b"")).endswith(b"\x00\x00\x00\x03I\x01\x00NB\x00\x00\x00\x00")


def test_field_without_a_default_cannot_be_missing() -> None:
    whole = encode(DeleteBucket(id="1", at=2, bucket=3))
    with pytest.raises(Undecodable):
        decode(whole[:-3].replace(b"\x00\x00\x00\x03S", b"\x00\x00\x00\x02S"))


def test_field_that_a_newer_version_added_is_refused() -> None:
    whole = encode(DeleteBucket(id="1", at=2, bucket=3))
    with pytest.raises(Undecodable):
        decode(whole.replace(b"\x00\x00\x00\x03S", b"\x00\x00\x00\x04S") + b"N")


@pytest.mark.parametrize(
    "data",
    [
        pytest.param(b"", id="nothing"),
        pytest.param(b"\x02", id="no value"),
        pytest.param(b"\x03N", id="another version"),
        pytest.param(b"\x02NN", id="two values"),
        pytest.param(b"\x02Z\x00\x00\x00\x00", id="another tag"),
        pytest.param(b"\x02S\x00\x00\x00\x01\xff", id="no UTF-8"),
        pytest.param(b"\x02S\xff\xff\xff\xff", id="a short string"),
        pytest.param(b"\x02I\x05\x01", id="a short integer"),
        pytest.param(b"\x02M\x00\x00\x00\x01M\x00\x00\x00\x00N", id="a mapping as a name"),
        pytest.param(b"\x02RS\x00\x00\x00\x03Foo\x00\x00\x00\x00", id="another record"),
        pytest.param(b"\x02RL\x00\x00\x00\x00\x00\x00\x00\x00", id="a record without a name"),
        pytest.param(b"\x02" + b"L\x00\x00\x00\x01" * 100_000 + b"N", id="depth"),
    ],
)
def test_malformed_bytes_are_undecodable(data: bytes) -> None:
    with pytest.raises(Undecodable):
        decode(data)


def test_decode_command_refuses_other_values() -> None:
    with pytest.raises(Undecodable):
        decode_command(encode(Content(size=1)))


@patient
@given(st.binary(max_size=60))
def test_random_bytes_raise_only_undecodable(data: bytes) -> None:
    for attempt in (data, b"\x01" + data, b"\x02" + data):
        with contextlib.suppress(Undecodable):
            decode(attempt)


@patient
@given(any_command, st.data())
def test_damaged_commands_raise_only_undecodable(command: Command, data: st.DataObject) -> None:
    damaged = bytearray(encode(command))
    for _ in range(data.draw(st.integers(1, 3))):
        damaged[data.draw(st.integers(0, len(damaged) - 1))] = data.draw(st.integers(0, 255))
    end = data.draw(st.integers(0, len(damaged)))
    for attempt in (bytes(damaged), bytes(damaged[:end])):
        with contextlib.suppress(Undecodable):
            decode_command(attempt)


def test_parts_stay_tuples_of_tuples() -> None:
    runs = ((1, 2), (4, 4))
    command = CompleteUpload(
        id="1", at=2, bucket=3, key="k", upload="u", generation=4, parts=runs, size=5, etag="e", checksum=None
    )
    assert decode(encode(command)).parts == runs


# --- between processes of one server --------------------------------------------------------------------


@patient
@given(any_value)
def test_packed_values_unpack_to_equal_values(value: Any) -> None:
    unpacked = unpack(memoryview(pack(value)))
    assert unpacked == value
    assert type(unpacked) is type(value)


@pytest.mark.parametrize("result", [None, True, ("NO_SUCH_KEY", None), "why it failed"])
def test_results_other_than_records_are_packed(result: Any) -> None:
    assert unpack(pack(result)) == result


def test_mapping_proxy_and_enum_are_packed_as_plain_values() -> None:
    kind = enum.Enum("Class", {"COLD": "GLACIER"}, type=str)
    attributes = Attributes(
        headers=types.MappingProxyType({"content-type": "text/plain"}), storage_class=kind.COLD
    )
    unpacked = unpack(pack(attributes))
    assert unpacked == Attributes(headers={"content-type": "text/plain"}, storage_class="GLACIER")
    assert type(unpacked.storage_class) is str


def test_arrival_is_encoded_and_packed_as_a_header() -> None:
    attributes = with_arrival(Attributes(), 1000)
    stored = Attributes(headers={ARRIVAL_HEADER: "1000"})
    assert decode(encode(attributes)) == stored
    assert unpack(pack(attributes)) == stored


@pytest.mark.parametrize("data", [b"", b"??", pack(Attributes())[:-1]])
def test_unpacking_foreign_bytes_raises(data: bytes) -> None:
    with pytest.raises((EOFError, ValueError, TypeError)):
        unpack(data)
