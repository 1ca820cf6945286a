"""The table of foreign names, compared with the SDK's model."""

import pytest
from bleepstore.http.object_headers import UNSUPPORTED
from bleepstore.s3.object.delete import UNSUPPORTED_CONDITIONS
from bleepstore.s3.other_servers.foreign_names import FAMILIES, HEADERS, KNOWN_HEADERS, PARAMETERS
from bleepstore.s3.router import OperationTable
from botocore.loaders import Loader
from botocore.model import ServiceModel
from built_in_operations import ROWS


@pytest.fixture(scope="module")
def members():
    """The place and the name of each member of a request."""
    model = ServiceModel(Loader().load_service_model("s3", "service-2"), "s3")
    shapes = (model.operation_model(name).input_shape for name in model.operation_names)
    places = (member.serialization for shape in shapes if shape for member in shape.members.values())
    return {(place.get("location"), place.get("name", "")) for place in places}


def test_no_parameter_of_the_model_is_taken_for_a_subresource(members):
    table = OperationTable(ROWS)
    assert {name for place, name in members if place == "querystring"} <= {*PARAMETERS, *table.subresources}


def test_headers_in_the_families_of_aws_are_those_of_the_model(members):
    of_model = {name.lower() for place, name in members if place == "header" and name.startswith(FAMILIES)}
    listed = {name for name in HEADERS if name.startswith(FAMILIES) and name.startswith("x-amz-")}
    refused = {*UNSUPPORTED, *UNSUPPORTED_CONDITIONS} - KNOWN_HEADERS
    assert of_model - refused == {name for name in listed if not name.endswith("*")} - refused
