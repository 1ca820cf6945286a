"""Compares the table of verdicts with the model of the installed botocore."""

import copy
from collections import Counter

import botocore
import botocore.session
import pytest
from botocore.model import ServiceModel

from tests.protocol.model.verdict_kinds import Ignored, Refused, TestedIn
from tests.protocol.model.verdicts import OPERATIONS, REFUSED_OPERATIONS, VERDICTS
from tests.support.repository import ROOT

PLACES = {"header": "header", "headers": "header", "querystring": "parameter"}
REMEDY = """
Until an operation has a row in s3/table.py or s3/unimplemented.py, the server may take it for another one.
Read the model's text of each new member, and honour it or refuse it unless ignoring it is harmless.
Then change tests/protocol/model/verdicts.py. See "Upgrade botocore" in CONTRIBUTING.md."""


@pytest.fixture(scope="module")
def description():
    return botocore.session.get_session().get_service_data("s3")


def members(description):
    """The name in the SDK for place, name and operation of each header and parameter."""
    model = ServiceModel(description)
    names = {}
    for operation in model.operation_names:
        shape = model.operation_model(operation).input_shape
        for name, member in shape.members.items() if shape else ():
            if place := PLACES.get(member.serialization.get("location")):
                names[place, member.serialization.get("name", name), operation] = name
    return names


def differences(description):
    """One line for each operation and member that only the model has, or only the table."""
    operations = description["operations"]
    modelled = members(description).keys()
    judged = {(place, name, operation) for place, name, operation, _ in VERDICTS}
    return [
        *(
            f"new operation {name}: {http['method']} {http['requestUri']}"
            for name in sorted(operations.keys() - OPERATIONS)
            for http in [operations[name]["http"]]
        ),
        *(f"new {place} {name} of {operation}" for place, name, operation in sorted(modelled - judged)),
        *(f"removed operation {name}" for name in sorted(OPERATIONS - operations.keys())),
        *(f"removed {place} {name} of {operation}" for place, name, operation in sorted(judged - modelled)),
    ]


def test_each_operation_and_member_of_the_model_has_a_verdict(description):
    if lines := differences(description):
        heading = f"The model of botocore {botocore.__version__} differs from the verdicts:"
        pytest.fail("\n  ".join([heading, *lines]) + REMEDY, pytrace=False)


def test_changes_of_the_model_are_reported(description):
    changed = {**description, "operations": dict(description["operations"])}
    changed["shapes"] = shapes = dict(description["shapes"])
    changed["operations"]["PutFuture"] = {"http": {"method": "PUT", "requestUri": "/{Bucket}?future"}}
    shapes["DeleteBucketRequest"] = request = copy.deepcopy(shapes["DeleteBucketRequest"])
    request["members"]["Known"] = {"shape": "IfMatch", "location": "header", "locationName": "If-Match"}
    request["members"]["New"] = {"shape": "IfMatch", "location": "querystring", "locationName": "dry-run"}
    del request["members"]["ExpectedBucketOwner"]
    assert set(differences(changed)) - set(differences(description)) == {
        "new operation PutFuture: PUT /{Bucket}?future",
        "new header If-Match of DeleteBucket",
        "new parameter dry-run of DeleteBucket",
        "removed header x-amz-expected-bucket-owner of DeleteBucket",
    }


def test_no_member_has_two_verdicts():
    assert [member for member, count in Counter(entry[:3] for entry in VERDICTS).items() if count > 1] == []


def test_members_that_are_refused_with_their_operation_belong_to_a_refused_one():
    operations = {operation for _, _, operation, verdict in VERDICTS if verdict == Refused(None)}
    assert operations <= REFUSED_OPERATIONS.keys()


def test_named_tests_exist():
    paths = {verdict.path for *_, verdict in VERDICTS if isinstance(verdict, TestedIn)}
    assert [path for path in paths if not (ROOT / path).exists()] == []


def test_manual_names_each_refused_and_ignored_member():
    page = (ROOT / "docs/reference/operations.md").read_text(encoding="utf-8")
    names = {
        name
        for _, name, operation, verdict in VERDICTS
        if isinstance(verdict, Refused | Ignored) and operation not in REFUSED_OPERATIONS
    }
    assert {name for name in names if f"`{name}`" not in page} == set()
