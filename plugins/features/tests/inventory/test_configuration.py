"""Inventory configurations: tests in addition to those of the S3 conformance kit."""

from typing import Any

import pytest
from bleepstore_features.inventory.checks import FIELDS
from botocore.loaders import Loader
from botocore.model import ServiceModel

pytestmark = pytest.mark.anyio


def test_all_optional_fields_of_the_model_are_known() -> None:
    model = ServiceModel(Loader().load_service_model("s3", "service-2"), "s3")
    assert frozenset(model.shape_for("InventoryOptionalField").enum) == FIELDS


INVENTORY = (
    "<InventoryConfiguration><Id>one</Id><IsEnabled>true</IsEnabled><Destination><S3BucketDestination>"
    "<Bucket>arn:aws:s3:::bucket</Bucket><Format>{}</Format>{}</S3BucketDestination></Destination>"
    "<IncludedObjectVersions>All</IncludedObjectVersions><Schedule><Frequency>Daily</Frequency></Schedule>"
    "</InventoryConfiguration>"
)


@pytest.mark.parametrize(
    ("format", "more", "status"),
    [
        ("CSV", "", 200),
        ("Parquet", "<AccountId>123456789012</AccountId>", 200),
        ("ORC", "", 501),
        ("XLS", "", 400),
        ("CSV", "<Encryption><SSE-KMS><KeyId>k</KeyId></SSE-KMS></Encryption>", 200),
        ("CSV", "<Encryption><SSE-S3/></Encryption>", 200),
    ],
)
async def test_inventory_formats_and_encryption(house: Any, format: str, more: str, status: int) -> None:
    body = INVENTORY.format(format, more).encode()
    assert (await house.send("PUT", "/bucket?inventory&id=one", body)).status == status
