"""Compares the operation table with the SDK's model: each operation must have its row."""

import functools
import re
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

import bleepstore_features
import pytest
from bleepstore.access import AclRight, Scope
from bleepstore.exchange import Load, Operation
from bleepstore.s3 import authorization
from bleepstore.s3.router import OperationTable
from bleepstore.s3.table import EXCLUDED
from bleepstore.s3.table import ROWS as KERNEL_ROWS
from bleepstore.s3.unimplemented import SWITCHED_OFF, UNCONFIGURED
from botocore.loaders import Loader
from botocore.model import OperationModel, ServiceModel
from botocore.serialize import create_serializer
from built_in_operations import ROWS
from hypothesis import given
from hypothesis import strategies as st

MODEL = ServiceModel(Loader().load_service_model("s3", "service-2"), "s3")
TABLE = OperationTable(ROWS)
BY_NAME = {name: row for row in ROWS for name in (row.name, *row.aliases)}
BEYOND = {"PostObject"}
"""Operations that are in the API reference but not in the model."""
MODELLED = sorted(set(BY_NAME) - BEYOND)
SCOPES = {"/": Scope.SERVICE, "/{Bucket}": Scope.BUCKET, "/{Bucket}/{Key+}": Scope.OBJECT}
MORE_TOLERANT = {"SelectObjectContent": {"select-type=2"}}
"""Parameters that the model requires and a row does not: there is only one type of Select."""


def request_uri(operation: OperationModel) -> tuple[Scope, list[str]]:
    """Path and query of an operation in the model."""
    path, _, query = operation.http["requestUri"].partition("?")
    return SCOPES[path], [item for item in query.split("&") if item]


def required(operation: OperationModel) -> set[str]:
    """Query names and headers that requests for the operation must have."""
    shape = operation.input_shape
    members = [shape.members[name].serialization for name in shape.required_members] if shape else []
    return {m["name"].lower() if m["location"] == "header" else m["name"] for m in members if "location" in m}


# --- rows and the model -----------------------------------------------------------------------------


def test_every_operation_of_the_model_has_a_row_or_is_excluded():
    new = sorted(set(MODEL.operation_names) - set(MODELLED) - EXCLUDED)
    assert not new, f'new operations need a row: {new}. See "Upgrade botocore" in CONTRIBUTING.md'
    assert set(MODEL.operation_names) == set(MODELLED) | EXCLUDED
    assert not set(BY_NAME) & EXCLUDED


def test_aliases_are_the_deprecated_operations_of_the_model():
    aliases = {alias for row in ROWS for alias in row.aliases}
    assert aliases == {name for name in MODEL.operation_names if MODEL.operation_model(name).deprecated}


@pytest.mark.parametrize("name", MODELLED)
def test_row_agrees_with_the_model(name: str):
    row = BY_NAME[name]
    operation = MODEL.operation_model(name)
    scope, constants = request_uri(operation)
    assert row.method == operation.http["method"]
    assert row.scope == scope
    # Constant query names come first: they are the sub-resource.
    said = [item for item in constants if item not in MORE_TOLERANT.get(name, ())]
    assert list(row.query[: len(said)]) == said
    # All other properties of the row are required by the model.
    assert {*row.query[len(said) :], *row.headers} <= required(operation)


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row.name)
def test_row_loads_what_its_permission_is_about(row: Operation):
    if row.permission is authorization.READ_PART:  # the upload leads to the object
        assert row.loads is Load.UPLOAD
        return
    if row.permission.on is Scope.OBJECT:
        assert row.loads in (Load.OBJECT, Load.OBJECT_DATA)
    assert (row.loads is Load.NOTHING) == (row.permission.on is Scope.SERVICE)
    assert (row.permission.right is AclRight.SIGNED) == (row.permission.on is Scope.SERVICE)
    assert (row.source is not None) == ("x-amz-copy-source" in row.headers)
    assert (row.loads is Load.UPLOAD) == ("uploadId" in row.query)


def test_every_unconfigured_answer_belongs_to_a_row():
    assert set(UNCONFIGURED) <= {row.name for row in ROWS}


def test_permissions_that_handlers_need_beside_their_own_are_those_of_rows():
    assert BY_NAME["ListObjects"].permission == authorization.MAY_LIST
    assert BY_NAME["GetObjectTagging"].permission == authorization.READ_TAGS


def test_no_handler_asks_the_authorizers_itself():
    """A handler that calls the authorizers itself could require less than the row of its operation."""
    core = Path(authorization.__file__).parents[1]
    features = Path(bleepstore_features.__file__).parent
    patterns = [(core, "s3/**/*.py")]
    patterns += [
        (features, pattern)
        for pattern in ("*/operations.py", "*/*checks.py", "shared/author_permissions.py", "websites/*.py")
    ]
    assert all(any(folder.glob(pattern)) for folder, pattern in patterns)
    asking = {
        path.relative_to(folder).as_posix()
        for folder, pattern in patterns
        for path in folder.glob(pattern)
        if re.search(r"\bAccess\(|\.authorizers\b|\.could_allow\(", path.read_text())
    }
    assert asking == {
        "s3/authorization.py",
        "shared/author_permissions.py",  # rights that authors need in addition to those of the row
        "s3/bucket/resource_tags.py",  # chooses one of two permissions, which is then checked as usual
        "s3/listeners/visible_events.py",  # hides events from a listener that the row has allowed
    }


# --- reachable --------------------------------------------------------------------------------------


@functools.cache
def sdk_request(name: str) -> tuple[str, Scope, dict[str, str], dict[str, str]]:
    """Method, scope, query and headers of the smallest request that the SDK sends."""
    operation = MODEL.operation_model(name)
    serializer = create_serializer("rest-xml", include_validation=False)
    shape = operation.input_shape
    parameters = {member: _value(shape.members[member]) for member in shape.required_members} if shape else {}
    request = serializer.serialize_to_request(parameters, operation)
    path, _, query = request["url_path"].partition("?")
    scope = Scope.SERVICE if path == "/" else Scope.OBJECT if path.count("/") > 1 else Scope.BUCKET
    asked = dict(parse_qsl(query, keep_blank_values=True)) | {
        k: str(v) for k, v in request["query_string"].items()
    }
    return request["method"], scope, asked, {k.lower(): v for k, v in request["headers"].items()}


def _value(shape: Any) -> Any:
    match shape.type_name:
        case "structure":
            return {name: _value(shape.members[name]) for name in shape.required_members}
        case "list":
            return [_value(shape.member)]
        case "integer" | "long":
            return 1
        case "boolean":
            return True
        case "timestamp":
            return "2026-01-02T03:04:05Z"
        case "blob":
            return b""
        case _:
            return "name"


@pytest.mark.parametrize("name", MODELLED)
def test_request_of_the_sdk_finds_its_row(name: str):
    assert TABLE.find(*sdk_request(name)) is BY_NAME[name]


def test_kernel_alone_finds_the_row_of_each_request_of_the_sdk():
    """``DELETE /bucket?lifecycle`` would delete the bucket if it had no row."""
    table = OperationTable(KERNEL_ROWS)
    for name in set(MODEL.operation_names) - EXCLUDED:
        row = table.find(*sdk_request(name))
        assert row is not None, name
        assert name in (row.name, *row.aliases)


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row.name)
def test_every_row_is_reachable(row: Operation):
    query = {name: value for name, _, value in (item.partition("=") for item in row.query)}
    assert TABLE.find(row.method, row.scope, query, dict.fromkeys(row.headers, "value")) is row


@given(st.permutations(ROWS))
def test_order_of_the_rows_does_not_matter(rows: list[Operation]):
    shuffled = OperationTable(rows)
    for name in MODELLED:
        assert shuffled.find(*sdk_request(name)) is BY_NAME[name]


# --- never another row ------------------------------------------------------------------------------

SUBRESOURCES = sorted({row.query[0] for row in ROWS if row.query and "=" not in row.query[0]})
SIMPLE = [row for row in ROWS if not row.query]


@pytest.mark.parametrize("row", SIMPLE, ids=lambda row: row.name)
def test_subresource_never_falls_through(row: Operation):
    """Wire trap 24: requests for a sub-resource never list, read, write or delete."""
    headers = dict.fromkeys(row.headers, "value")
    for name in SUBRESOURCES:
        taken = TABLE.find(row.method, row.scope, {name: ""}, headers)
        assert taken is None or taken.query[0] == name


@pytest.mark.parametrize("name", ["annotation"])
def test_writes_that_are_not_built_are_no_put_of_the_object(name: str):
    """Wire trap 50: ``?annotation`` has rows of its own."""
    row = TABLE.find("PUT", Scope.OBJECT, {name: "", "versionId": "null"}, {})
    assert row is not None
    assert row.query[0] == name


@pytest.mark.parametrize("row", SIMPLE, ids=lambda row: row.name)
@pytest.mark.parametrize(
    "query", [{"foo": "1"}, {"x-id": "DeleteObject"}, {"versionId": "null"}, {"ACL": ""}]
)
def test_unknown_query_names_are_ignored(row: Operation, query: dict[str, str]):
    """Wire traps 12 and 24: ``x-id`` and unknown names have no influence."""
    assert TABLE.find(row.method, row.scope, query, dict.fromkeys(row.headers, "value")) is row


def test_reads_and_deletes_of_an_unconfigured_bucket_have_handlers():
    """Wire trap 58: reads answer as for a bucket without the configuration."""
    for name in UNCONFIGURED:
        assert name.startswith(("Get", "List", "Delete")) or name in SWITCHED_OFF
        assert BY_NAME[name].handler is UNCONFIGURED[name]
